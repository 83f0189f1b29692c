# Checks that links between Markdown files, and citations of them in source files, are not broken.
add_test(NAME Docs.References COMMAND ${KEEL_PYTHON3} -B ${CMAKE_CURRENT_SOURCE_DIR}/references.py ${PROJECT_SOURCE_DIR})
add_test(NAME Docs.ReferenceChecker COMMAND ${KEEL_PYTHON3} -B ${CMAKE_CURRENT_SOURCE_DIR}/references_test.py)
set_tests_properties(Docs.References Docs.ReferenceChecker PROPERTIES TIMEOUT 120 LABELS quick)
