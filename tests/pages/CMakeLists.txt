# README.md and the manuals in docs, followed by a shell.
if(TARGET keeld AND TARGET keelctl)
  keel_test(pages_test UNITY LIBS keel_local_cluster DEPENDS keeld keelctl)
  target_compile_definitions(pages_test PRIVATE
    KEEL_SOURCE_DIR="${CMAKE_SOURCE_DIR}"
    KEEL_PROGRAM_DIRS="$<TARGET_FILE_DIR:keeld>:$<TARGET_FILE_DIR:keelctl>")
endif()
