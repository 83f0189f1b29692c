# The folders of one program share its namespaces, so their classes and test suites need distinct names. Each of the last
# four programs replaces functions of the C library for the whole process.
foreach(program core storage sim server client cluster member-crash failing-files moved-member)
  keel_test_program(${program})
endforeach()
if(NOT KEEL_SANITIZE)
  keel_test_program(wall-clock)
endif()

find_program(KEEL_PYTHON3 python3 REQUIRED)
# The extended tests use Debian's Python modules, such as YAML and Selenium, and those need the system's Python.
find_program(KEEL_SYSTEM_PYTHON3 python3 HINTS /usr/bin REQUIRED)

keel_test_folders(. support)
keel_test_folders(unit base certificate raft raft/node release server client scripts docs EXTENDED benchmarks)
keel_test_folders(unit/storage log state import salvage)
keel_test_folders(unit/server transport/net transport/rpc transport/http cluster cluster/peer cluster/integrity
                  store store/auth store/watch recipes upkeep frontend/etcd frontend/etcd/gateway frontend/console
                  frontend/ops layers/zookeeper member)
keel_test_folders(unit/tools keeld keelctl document)
keel_test_folders(cluster end_to_end archive auth console input monitoring namespaces observers pages services
                  config joining layers library move new_layer wall_clock EXTENDED install)
keel_test_folders(proof scenarios sim sim/full sim/joining sim/main crash member_crash failing_files EXTENDED explorer mutants faults fuzz)
keel_test_folders(compat consul differential contract upgrade export zookeeper EXTENDED interop)
