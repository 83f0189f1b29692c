keel_test(bench_test UNITY LIBS keel_client keel_base)
target_sources(bench_test PRIVATE ${CMAKE_SOURCE_DIR}/benchmarks/keel_bench/histogram.cc
                                  ${CMAKE_SOURCE_DIR}/benchmarks/keel_bench/key_source.cc
                                  ${CMAKE_SOURCE_DIR}/benchmarks/keel_bench/pump.cc)
