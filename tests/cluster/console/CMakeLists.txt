# Prefer the system's Python, which finds Debian's Selenium. The browser tests skip without Selenium or Chromium.
find_program(KEEL_SYSTEM_PYTHON3 python3 HINTS /usr/bin REQUIRED)
foreach(suite http views failures operations releases)
  add_test(NAME Console.${suite} COMMAND ${KEEL_SYSTEM_PYTHON3} -B ${CMAKE_CURRENT_SOURCE_DIR}/${suite}_test.py -v)
  set_tests_properties(Console.${suite} PROPERTIES TIMEOUT 600 SKIP_RETURN_CODE 77
    ENVIRONMENT "KEELD=$<TARGET_FILE:keeld>;KEELCTL=$<TARGET_FILE:keelctl>")
endforeach()
keel_tests_need(keeld keelctl)
