# The world and its pieces; tests/proof/sim/full builds on them. A start's reconciliation of log and state is the server's own.
# The sources of raft/ are compiled into the same unit, so that the compiler inlines across both: about 5 % more seeds.
# The linker then takes nothing from keel_raft.
keel_room(keel_sim UNITY
  DIRS . ../../../raft
  FILES ../../../server/member/reconcile.cc
  PUBLIC keel_raft keel_storage_log
  PRIVATE absl::btree absl::flat_hash_map)
set(inline_more -O3 --param=inline-unit-growth=200 --param=max-inline-insns-auto=60)
target_compile_options(keel_sim PRIVATE "$<$<AND:$<CONFIG:Release>,$<CXX_COMPILER_ID:GNU>>:${inline_more}>")
keel_test(keel_sim_test PROGRAM sim DIR test LIBS keel_sim TIMEOUT 300)
set_source_files_properties(isolation.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
