# Tests the access checks and input validation of real keeld and keelctl processes.
find_program(KEEL_PYTHON3 python3 REQUIRED)
keel_tests_need(keeld keelctl)
foreach(subject access age dns_port encryption keelctl mounts parity s3 shares start)
  add_test(NAME Input.${subject} COMMAND ${KEEL_PYTHON3} -B -m unittest -v ${subject}_test)
  set_tests_properties(Input.${subject} PROPERTIES TIMEOUT 900 COST 60 SKIP_REGULAR_EXPRESSION "OK \\(skipped="
    ENVIRONMENT "PYTHONPATH=${CMAKE_CURRENT_SOURCE_DIR};KEELD=$<TARGET_FILE:keeld>;KEELCTL=$<TARGET_FILE:keelctl>")
endforeach()
