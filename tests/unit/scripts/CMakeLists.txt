add_test(NAME Scripts.Checks COMMAND ${KEEL_PYTHON3} -B ${CMAKE_CURRENT_SOURCE_DIR}/checks_test.py)
set_tests_properties(Scripts.Checks PROPERTIES TIMEOUT 120 LABELS quick
                                               ENVIRONMENT PYTHONPATH=${PROJECT_SOURCE_DIR}/scripts)
add_test(NAME Scripts.Setup COMMAND ${KEEL_PYTHON3} -B ${CMAKE_CURRENT_SOURCE_DIR}/setup_test.py)
set_tests_properties(Scripts.Setup PROPERTIES TIMEOUT 120 LABELS quick)
