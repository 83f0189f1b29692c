# Tests --join, zones, --certs-dir and the packaging for containers on real processes. The system's Python finds Debian's YAML.
find_program(KEEL_SYSTEM_PYTHON3 python3 HINTS /usr/bin REQUIRED)
keel_tests_need(keeld keelctl)
set(modules ${CMAKE_CURRENT_SOURCE_DIR}:${CMAKE_CURRENT_SOURCE_DIR}/../input)
foreach(subject chart dns joining secure)
  add_test(NAME Joining.${subject} COMMAND ${KEEL_SYSTEM_PYTHON3} -B -m unittest -v ${subject}_test)
  set_tests_properties(Joining.${subject} PROPERTIES TIMEOUT 1500 COST 150 SKIP_REGULAR_EXPRESSION "OK \\(skipped="
    ENVIRONMENT "PYTHONPATH=${modules};KEELD=$<TARGET_FILE:keeld>;KEELCTL=$<TARGET_FILE:keelctl>")
endforeach()
