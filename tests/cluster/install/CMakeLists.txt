# Installs the whole build into a folder and uses it as another project would. The example is compiled without
# sanitizers, so it cannot be linked with a build that has them.
if(NOT KEEL_SANITIZE)
  keel_test(install_test PROGRAM cluster
    LIBS keel_local_cluster keel_client
    DEPENDS keeld keeld_man_page keelctl keel_testing
    TOGETHER InstallTest PackageTest)
  target_compile_definitions(install_test_cases PRIVATE
    KEEL_CMAKE="${CMAKE_COMMAND}"
    KEEL_CPACK="${CMAKE_CPACK_COMMAND}"
    KEEL_CXX="${CMAKE_CXX_COMPILER}"
    KEEL_CXX_LAUNCHER="$<$<BOOL:${KEEL_CCACHE}>:${KEEL_CCACHE}>")
endif()
add_test(NAME Install.OptimisationLevels COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/levels_test.sh)
set_tests_properties(Install.OptimisationLevels PROPERTIES TIMEOUT 300)
keel_python_tests(Install new_libraries TIMEOUT 1800)
