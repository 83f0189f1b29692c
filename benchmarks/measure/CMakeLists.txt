# The subcommands are compiled as one translation unit, because CLI11 and the client's headers dominate compile time.
set(patterns measure rounds archive auth client_bench failover list_bench locks services streams testing tls)
list(TRANSFORM patterns REPLACE ".+" "${PROJECT_SOURCE_DIR}/benchmarks/\\0/*.cc")
file(GLOB sources CONFIGURE_DEPENDS ${patterns})
add_executable(keel-measure ${sources} ../../tools/keelctl/http_get.cc ../../tools/keelctl/tls_setup.cc)
keel_compile_together(keel-measure)
target_include_directories(keel-measure SYSTEM PRIVATE ${KEEL_CLI11_INCLUDE} ${KEEL_JSON_INCLUDE})
target_link_libraries(keel-measure PRIVATE keel_bench_load keel_certificate keel_checkup keel_local_cluster
                                           keel_proto keel_testing CURL::libcurl OpenSSL::SSL keel_warnings)
keel_fast_malloc(keel-measure)
add_dependencies(keel-measure keelctl)  # The subcommand "archive" runs keelctl.
