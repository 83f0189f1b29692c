# Tests ZooKeeper's protocol on real members. `run_programs` has the slow suite, with other people's clients.
find_program(KEEL_PYTHON3 python3 REQUIRED)
keel_tests_need(keeld keelctl)
set(path ${CMAKE_CURRENT_SOURCE_DIR}:${PROJECT_SOURCE_DIR}/tests/cluster/input)
foreach(subject differential format guards import sessions upgrade)
  add_test(NAME ZooKeeper.${subject} COMMAND ${KEEL_PYTHON3} -B -m unittest -v ${subject}_test)
  set_tests_properties(ZooKeeper.${subject} PROPERTIES TIMEOUT 900 COST 40 SKIP_REGULAR_EXPRESSION "OK \\(skipped="
    ENVIRONMENT "PYTHONPATH=${path};KEELD=$<TARGET_FILE:keeld>;KEELCTL=$<TARGET_FILE:keelctl>")
endforeach()
