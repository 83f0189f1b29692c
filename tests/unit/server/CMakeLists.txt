add_test(NAME Server.Architecture COMMAND ${KEEL_PYTHON3} -B ${CMAKE_CURRENT_SOURCE_DIR}/architecture_test.py)
set_tests_properties(Server.Architecture PROPERTIES TIMEOUT 120 LABELS quick)
