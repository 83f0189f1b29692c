# The folders of one program share its namespaces, so their classes and test suites need distinct names. "sim" links its
# own build of raft/, and each of the last three programs replaces functions of the C library for the whole process.
foreach(program core storage sim server client cluster member-crash moved-member)
  keel_test_program(${program})
endforeach()
if(NOT KEEL_SANITIZE)
  keel_test_program(wall-clock)
endif()

keel_test_folders(. support)
keel_test_folders(unit base certificate raft raft/node release server client benchmarks scripts docs)
keel_test_folders(unit/storage log state import)
keel_test_folders(unit/server transport/net transport/rpc transport/http cluster cluster/peer cluster/integrity
                  store store/auth store/watch recipes upkeep frontend/etcd frontend/etcd/gateway frontend/console
                  frontend/ops member)
keel_test_folders(unit/tools keeld keelctl document)
keel_test_folders(cluster end_to_end archive auth console input install monitoring namespaces observers pages services
                  config joining library move wall_clock)
keel_test_folders(proof scenarios explorer mutants sim sim/full sim/joining sim/main crash member_crash faults fuzz)
keel_test_folders(compat consul differential contract interop upgrade export zookeeper)
