add_library(keeld_flags STATIC config_file.cc flags.cc flag_table.cc ignored_settings.cc setting_text.cc)
keel_compile_together(keeld_flags)
target_link_libraries(keeld_flags PUBLIC keel_server_member PRIVATE keel_storage_files keel_yaml Boost::headers keel_warnings)

add_executable(keeld allocator_settings.cc keeld_main.cc readiness.cc)
keel_compile_together(keeld)
keel_static_runtime(keeld)
target_link_libraries(keeld PRIVATE keeld_flags keel_server_member keel_warnings)
keel_fast_malloc(keeld)
install(TARGETS keeld RUNTIME)

# The manual page says what the flags of this very program mean.
add_executable(keeld_man man/man_main.cc)
keel_compile_together(keeld_man)
target_link_libraries(keeld_man PRIVATE keeld_flags keel_warnings)
add_custom_command(OUTPUT keeld.8 COMMAND keeld_man > keeld.8 VERBATIM)
add_custom_target(keeld_man_page ALL DEPENDS keeld.8)
install(FILES ${CMAKE_CURRENT_BINARY_DIR}/keeld.8 TYPE MAN RENAME man8/keeld.8)
