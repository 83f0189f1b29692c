# The files that declare commands and flags are a unit of their own: CLI11 is then compiled once.
file(GLOB_RECURSE parsers CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} *_command.cc *_commands.cc *_flags.cc)
list(APPEND parsers cli.cc command_line.cc completion.cc help_page.cc access/permission_text.cc suggestion.cc txn_script.cc)
set(rooms keel_proto keel_certificate keel_server_member keel_storage_export CURL::libcurl OpenSSL::SSL keel_document
          Iconv::Iconv ZLIB::ZLIB snappy)
set(groups access backup cluster config context import locks migrate namespaces service undo)
keel_room(keel_ctl UNITY DIRS . ${groups} EXCEPT ${parsers} PUBLIC keel_base keel_client keel_checkup keel_release PRIVATE ${rooms})
add_library(keel_ctl_parsers OBJECT ${parsers})
target_link_libraries(keel_ctl_parsers PRIVATE keel_client keel_checkup keel_release ${rooms} keel_warnings)
keel_compile_together(keel_ctl_parsers)
file(GLOB agent CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} agent/*.cc)
list(REMOVE_ITEM agent ${parsers})
add_library(keel_ctl_agent OBJECT ${agent})
target_link_libraries(keel_ctl_agent PRIVATE keel_client ${rooms} keel_warnings)
keel_compile_together(keel_ctl_agent)
target_sources(keel_ctl PRIVATE $<TARGET_OBJECTS:keel_ctl_parsers> $<TARGET_OBJECTS:keel_ctl_agent>)
if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/main/keelctl_main.cc)
  add_executable(keelctl main/keelctl_main.cc)
  keel_compile_together(keelctl)
  keel_static_runtime(keelctl GRPC)
  target_link_libraries(keelctl PRIVATE keel_ctl keel_warnings)
  set_target_properties(keelctl PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR})
  # The manual page and the shells' completions say what the program that was just built says.
  add_custom_command(TARGET keelctl POST_BUILD
    COMMAND keelctl man > keelctl.1
    COMMAND keelctl completion bash > keelctl.bash
    COMMAND keelctl completion zsh > _keelctl
    COMMAND keelctl completion fish > keelctl.fish
    WORKING_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR}
    VERBATIM)
  install(FILES ${CMAKE_CURRENT_BINARY_DIR}/keelctl.1 TYPE MAN RENAME man1/keelctl.1)
  install(FILES ${CMAKE_CURRENT_BINARY_DIR}/keelctl.bash TYPE DATA RENAME bash-completion/completions/keelctl)
  install(FILES ${CMAKE_CURRENT_BINARY_DIR}/_keelctl TYPE DATA RENAME zsh/site-functions/_keelctl)
  install(FILES ${CMAKE_CURRENT_BINARY_DIR}/keelctl.fish TYPE DATA RENAME fish/vendor_completions.d/keelctl.fish)
endif()
