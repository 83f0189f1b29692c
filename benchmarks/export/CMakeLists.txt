add_executable(keel-export-bench main.cc)
target_link_libraries(keel-export-bench PRIVATE keel_bench_rounds keel_warnings)
