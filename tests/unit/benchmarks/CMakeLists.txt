keel_test(bench_test PROGRAM client LIBS keel_client keel_base)
target_sources(bench_test_cases PRIVATE ${CMAKE_SOURCE_DIR}/benchmarks/keel_bench/histogram.cc
                                        ${CMAKE_SOURCE_DIR}/benchmarks/keel_bench/key_source.cc
                                        ${CMAKE_SOURCE_DIR}/benchmarks/keel_bench/pump.cc)

add_test(NAME Bench.Compare COMMAND ${KEEL_PYTHON3} -B ${CMAKE_CURRENT_SOURCE_DIR}/compare_test.py)
set_tests_properties(Bench.Compare PROPERTIES TIMEOUT 120 ENVIRONMENT PYTHONPATH=${PROJECT_SOURCE_DIR}/benchmarks/compare)

keel_tests_need(keeld keelctl)
add_test(NAME Bench.Loads COMMAND ${KEEL_PYTHON3} -B ${CMAKE_CURRENT_SOURCE_DIR}/loads_test.py ${PROJECT_BINARY_DIR})
set_tests_properties(Bench.Loads PROPERTIES TIMEOUT 1200 COST 60 SKIP_REGULAR_EXPRESSION "OK \\(skipped=")

if(TARGET keel-bench)
  keel_tests_need(keeld keel-bench keel-measure)
  add_test(NAME Bench.KeelBench COMMAND ${KEEL_PYTHON3} -B ${CMAKE_CURRENT_SOURCE_DIR}/keel_bench_test.py
                                        $<TARGET_FILE:keeld> $<TARGET_FILE:keel-bench>
                                        $<TARGET_FILE:keel-measure>)
  set_tests_properties(Bench.KeelBench PROPERTIES TIMEOUT 600 COST 60
                                                  ENVIRONMENT PYTHONPATH=${PROJECT_SOURCE_DIR}/benchmarks/compare)
endif()
