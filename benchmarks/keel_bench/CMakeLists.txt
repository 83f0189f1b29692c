# keel-measure shares the load and the accounting of what it costs the servers.
set(program_sources allocator_settings.cc child_process.cc main.cc split_workload.cc)
keel_room(keel_bench_load UNITY EXCEPT ${program_sources} PUBLIC keel_client)

add_executable(keel-bench ${program_sources})
keel_compile_together(keel-bench)
target_include_directories(keel-bench PRIVATE ${CMAKE_SOURCE_DIR})
target_include_directories(keel-bench SYSTEM PRIVATE ${KEEL_CLI11_INCLUDE} ${KEEL_JSON_INCLUDE})
# The generator takes CPU from the members that it measures, and its one thread limits the rate.
keel_static_runtime(keel-bench GRPC)
target_link_libraries(keel-bench PRIVATE keel_bench_load keel_warnings)
keel_fast_malloc(keel-bench)
