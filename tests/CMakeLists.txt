# The folders of one program share its namespaces, so their classes and test suites need distinct names. "sim" links its
# own build of raft/, and each of the last three programs replaces functions of the C library for the whole process.
foreach(program core storage sim server client cluster member-crash moved-member)
  keel_test_program(${program})
endforeach()
if(NOT KEEL_SANITIZE)
  keel_test_program(wall-clock)
endif()

# Each line names a module and its folders.
keel_test_folders(base support base certificate)
keel_test_folders(raft raft node scenarios explorer mutants)
keel_test_folders(storage log crash state import export)
keel_test_folders(server rpc apply watch peer integrity api http gateway tls server member_crash console auth archive
                  namespaces services monitoring)
keel_test_folders(client client)
keel_test_folders(tools tools document scripts)
keel_test_folders(benchmarks bench)
keel_test_folders(sim sim sim_full sim/main)
keel_test_folders(cluster end_to_end observers upgrade wall_clock faults)
keel_test_folders(compatibility differential input contract interop)
keel_test_folders(packaging install)
keel_test_folders(docs docs pages)
keel_test_folders(fuzz fuzz)
