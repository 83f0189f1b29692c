find_program(KEEL_PYTHON3 python3 REQUIRED)
add_test(NAME Scripts.Checks COMMAND ${KEEL_PYTHON3} -B ${CMAKE_CURRENT_SOURCE_DIR}/checks_test.py)
set_tests_properties(Scripts.Checks PROPERTIES TIMEOUT 120 LABELS quick
                                               ENVIRONMENT PYTHONPATH=${PROJECT_SOURCE_DIR}/scripts)
