add_executable(keel-auth-bench main.cc)
target_link_libraries(keel-auth-bench PRIVATE keel_bench_rounds keel_warnings)
keel_fast_malloc(keel-auth-bench)
