add_executable(keel-services main.cc ../keel_bench/server_usage.cc)
keel_compile_together(keel-services)
target_include_directories(keel-services PRIVATE ${CMAKE_SOURCE_DIR})
target_link_libraries(keel-services PRIVATE keel_client keel_local_cluster keel_base keel_warnings)
