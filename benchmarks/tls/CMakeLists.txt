add_executable(keel-tls connections.cc main.cc)
keel_compile_together(keel-tls)
target_link_libraries(keel-tls PRIVATE keel_bench_rounds keel_certificate OpenSSL::SSL keel_warnings)
keel_fast_malloc(keel-tls)
