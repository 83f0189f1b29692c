# Tests `keelctl undo` and `keelctl migrate` with real processes of Keel, etcd and kube-apiserver.
find_program(KEEL_PYTHON3 python3 REQUIRED)
keel_tests_need(keeld keelctl)
set(path ${CMAKE_CURRENT_SOURCE_DIR}:${CMAKE_CURRENT_SOURCE_DIR}/../input)
foreach(subject kubernetes migrate undo)
  add_test(NAME Move.${subject} COMMAND ${KEEL_PYTHON3} -B -m unittest -v ${subject}_test)
  set_tests_properties(Move.${subject} PROPERTIES TIMEOUT 900 COST 60 SKIP_REGULAR_EXPRESSION "OK \\(skipped="
    ENVIRONMENT "PYTHONPATH=${path};KEELD=$<TARGET_FILE:keeld>;KEELCTL=$<TARGET_FILE:keelctl>")
endforeach()
