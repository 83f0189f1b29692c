# Tests configuration releases with real members, keelctl, and programs that know nothing of Keel.
find_program(KEEL_PYTHON3 python3 REQUIRED)
keel_tests_need(keeld keelctl)
foreach(subject full_disk history http_api programs upgrade)
  add_test(NAME Config.${subject} COMMAND ${KEEL_PYTHON3} -B -m unittest -v ${subject}_test)
  set_tests_properties(Config.${subject} PROPERTIES TIMEOUT 600 SKIP_REGULAR_EXPRESSION "OK \\(skipped="
    ENVIRONMENT "PYTHONPATH=${CMAKE_CURRENT_SOURCE_DIR}:${CMAKE_CURRENT_SOURCE_DIR}/../input;KEELD=$<TARGET_FILE:keeld>;KEELCTL=$<TARGET_FILE:keelctl>")
endforeach()
