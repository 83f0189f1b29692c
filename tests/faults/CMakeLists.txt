# The fault lab is a Go program, which its tests build. Without Go, its modules or the right to create namespaces they
# are skipped with a printed reason.
if(NOT TARGET keeld OR NOT TARGET keelctl)
  return()
endif()
set(run ${CMAKE_CURRENT_SOURCE_DIR}/run ${PROJECT_BINARY_DIR})
add_test(NAME Faults.checker COMMAND ${run} checker)
add_test(NAME Faults.cleanup COMMAND ${run} cleanup)
# The last fault and the final checks complete the five minutes.
add_test(NAME Faults.lab COMMAND ${run} lab -duration 280s)
add_test(NAME Faults.observers
  COMMAND ${run} lab -observers 3 -rounds 1 -faults observer-feeder-*,observer-kill,observer-promote,cut-leader)
# The lab stops by itself before this timeout. The Go client of tests/interop is built first and fills Go's cache.
set_tests_properties(Faults.checker Faults.cleanup Faults.lab Faults.observers PROPERTIES
  TIMEOUT 1200 LABELS faults SKIP_RETURN_CODE 77 DEPENDS Interop.go.build)
# The longest test starts early.
set_tests_properties(Faults.lab PROPERTIES COST 300)
