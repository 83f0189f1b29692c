# Installs the whole build into a folder and uses it as another project would. The example is compiled without
# sanitizers, so it cannot be linked with a build that has them.
if(TARGET keeld AND TARGET keelctl AND NOT KEEL_SANITIZE)
  keel_test(install_test UNITY LIBS keel_local_cluster keel_client DEPENDS keeld keelctl TIMEOUT 900
            TOGETHER InstallTest PackageTest)
  target_compile_definitions(install_test PRIVATE
    KEEL_BUILD_DIR="${CMAKE_BINARY_DIR}"
    KEEL_SOURCE_DIR="${CMAKE_SOURCE_DIR}"
    KEEL_CMAKE="${CMAKE_COMMAND}"
    KEEL_CPACK="${CMAKE_CPACK_COMMAND}"
    KEEL_CXX="${CMAKE_CXX_COMPILER}"
    KEELCTL_PATH="$<TARGET_FILE:keelctl>")
endif()
