# A keeld whose only layer is the one in this folder. The linker takes this folder's list of layers in place of the product's.
get_target_property(sources keeld SOURCES)
list(FILTER sources INCLUDE REGEX "^[a-z_]+\\.cc$")
list(TRANSFORM sources PREPEND ${PROJECT_SOURCE_DIR}/tools/keeld/)
add_executable(keeld-with-notes notes_layer.cc ${sources})
keel_compile_together(keeld-with-notes)
target_link_libraries(keeld-with-notes PRIVATE keeld_flags keel_warnings)
keel_tests_need(keeld-with-notes)

keel_python_tests(NewLayer notes)
set_property(TEST NewLayer.notes APPEND PROPERTY ENVIRONMENT KEELD_WITH_NOTES=$<TARGET_FILE:keeld-with-notes>)
