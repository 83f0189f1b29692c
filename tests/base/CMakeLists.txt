keel_test(base_test UNITY LIBS keel_base)
target_compile_definitions(base_test PRIVATE KEEL_SOURCE_DIR="${CMAKE_SOURCE_DIR}")
