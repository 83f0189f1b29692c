# Runs the shell commands of README.md and of the pages in docs.
keel_test(pages_test PROGRAM cluster LIBS keel_local_cluster DEPENDS keeld keelctl)

# The pages in docs/reference match the programs.
add_test(NAME Pages.Reference COMMAND ${KEEL_PYTHON3} -B ${PROJECT_SOURCE_DIR}/scripts/reference.py --check ${PROJECT_BINARY_DIR})
set_tests_properties(Pages.Reference PROPERTIES TIMEOUT 600)
