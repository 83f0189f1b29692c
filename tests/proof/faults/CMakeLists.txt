# The fault lab is a Go program, which its tests build. Without Go, its modules or the right to create namespaces they
# are skipped with a printed reason.
set(run ${CMAKE_CURRENT_SOURCE_DIR}/run ${PROJECT_BINARY_DIR})
add_test(NAME Faults.checker COMMAND ${run} checker)
add_test(NAME Faults.cleanup COMMAND ${run} cleanup -seed 1)
# With the last fault and the final checks, a run of 280 s takes about five minutes.
add_test(NAME Faults.lab COMMAND ${run} lab -seed 1 -duration 280s)
add_test(NAME Faults.observers
  COMMAND ${run} lab -seed 1 -observers 3 -rounds 1 -faults observer-feeder-*,observer-kill,observer-promote,cut-leader)
add_executable(keel_library_holder library/holder.cc)
target_link_libraries(keel_library_holder PRIVATE keel_client keel_warnings)
add_test(NAME Faults.locks COMMAND ${run} lab -locks -seed 1 -rounds 1 -faults restore-cut,pause-leader)
add_test(NAME Faults.locks_planted COMMAND ${run} lab -locks -seed 1 -rounds 1 -faults planted-revoke)
set_tests_properties(Faults.locks_planted PROPERTIES PASS_REGULAR_EXPRESSION "VIOLATION two lock holders")
# The lab stops by itself before this timeout, which leaves time for a slow build.
set_tests_properties(Faults.checker Faults.cleanup Faults.lab Faults.observers Faults.locks Faults.locks_planted PROPERTIES
  TIMEOUT 2700 SKIP_RETURN_CODE 77)
# A high COST makes ctest start this long test early.
set_tests_properties(Faults.lab PROPERTIES COST 300)
keel_tests_need(keeld keelctl keel_library_holder)
