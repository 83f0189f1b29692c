add_executable(keel-storage-bench "${CMAKE_CURRENT_SOURCE_DIR}/main.cc" "${CMAKE_CURRENT_SOURCE_DIR}/meter.cc")
keel_compile_together(keel-storage-bench)
target_include_directories(keel-storage-bench PRIVATE ${CMAKE_SOURCE_DIR})
target_include_directories(keel-storage-bench SYSTEM PRIVATE ${KEEL_CLI11_INCLUDE})
target_link_libraries(keel-storage-bench PRIVATE keel_storage_state keel_warnings)
# The allocator that members have.
keel_fast_malloc(keel-storage-bench)
