# Tests the library's locks, coroutines and hooks on keel::testing, as an application would, and `keelctl lock`.
keel_test(library_test PROGRAM client LIBS keel_testing keel_proto_grpc DEPENDS keeld TIMEOUT 180)

find_program(KEEL_PYTHON3 python3 REQUIRED)
keel_tests_need(keelctl)
foreach(subject api lock_command)
  add_test(NAME Library.${subject} COMMAND ${KEEL_PYTHON3} -B -m unittest -v ${subject}_test)
  set_tests_properties(Library.${subject} PROPERTIES TIMEOUT 300 ENVIRONMENT
    "PYTHONPATH=${CMAKE_CURRENT_SOURCE_DIR}:${CMAKE_CURRENT_SOURCE_DIR}/../input;KEELD=$<TARGET_FILE:keeld>;KEELCTL=$<TARGET_FILE:keelctl>")
endforeach()
