file(GLOB keel_bench_sources CONFIGURE_DEPENDS "${CMAKE_CURRENT_SOURCE_DIR}/*.cc")
add_executable(keel-bench ${keel_bench_sources})
keel_compile_together(keel-bench)
target_include_directories(keel-bench PRIVATE ${CMAKE_SOURCE_DIR})
target_include_directories(keel-bench SYSTEM PRIVATE ${KEEL_CLI11_INCLUDE} ${KEEL_JSON_INCLUDE})
# The generator takes CPU from the members that it measures, and its one thread limits the rate.
keel_static_runtime(keel-bench GRPC)
target_link_libraries(keel-bench PRIVATE keel_client keel_base keel_warnings)
keel_fast_malloc(keel-bench)
