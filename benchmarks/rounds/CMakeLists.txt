# The load and what it costs the servers are keel-bench's.
set(load histogram.cc key_source.cc pump.cc server_usage.cc workload.cc)
list(TRANSFORM load PREPEND ../keel_bench/)
keel_room(keel_bench_rounds UNITY FILES ${load} PUBLIC keel_client keel_local_cluster)
target_include_directories(keel_bench_rounds SYSTEM PUBLIC ${KEEL_CLI11_INCLUDE} PRIVATE ${KEEL_JSON_INCLUDE})
