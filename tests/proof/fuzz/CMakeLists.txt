# The fuzz targets, with one of two drivers: keel-fuzz for ctest, keel-libfuzzer in the preset "fuzz". See README.md.
set(root ${PROJECT_SOURCE_DIR})
file(GLOB target_sources CONFIGURE_DEPENDS targets/*.cc)
file(GLOB sources CONFIGURE_DEPENDS *.cc)

if(KEEL_LIBFUZZER)
  # Compile only the parsers' files, because their modules need the whole server, which is slow to instrument. The
  # linker drops the functions that no target reaches.
  set(parsers
    server/upkeep/auto_compactor.cc server/member/config.cc server/member/layer_facts.cc server/member/member_archive.cc server/member/reconcile.cc server/member/tls_config.cc
    server/member/joining/join_flags.cc server/member/joining/shorthands.cc
    server/upkeep/archive/format.cc server/frontend/etcd/trace/trace_context.cc
    server/frontend/etcd/gateway/call_headers.cc server/frontend/etcd/gateway/json_codec.cc
    server/layers/discovery/dns/message.cc server/layers/discovery/dns/names.cc server/layers/discovery/dns/resolve.cc
    server/layers/discovery/consul/definitions.cc server/layers/discovery/consul/filter.cc server/layers/discovery/consul/shapes.cc
    server/layers/discovery/eureka/instances.cc server/layers/discovery/eureka/xml.cc
    server/frontend/rest/json_fields.cc server/frontend/rest/json_text.cc server/layers/discovery/checks/probe.cc
    server/layers/discovery/services/service_records.cc
    tools/keelctl/command_line.cc tools/keelctl/kv_flags.cc tools/keelctl/text.cc tools/keelctl/txn_script.cc
    tools/keelctl/typed_lines.cc tools/keelctl/import/zookeeper_files.cc server/layers/zookeeper/port/reads.cc
    server/layers/zookeeper/sasl/digest_md5.cc server/layers/zookeeper/sasl/jaas.cc server/layers/zookeeper/sasl/principal_names.cc
    tools/keelctl/import/zookeeper_config.cc tools/keeld/config_file.cc tools/keeld/flag_table.cc tools/keeld/setting_text.cc)
  list(TRANSFORM parsers PREPEND ${root}/)
  file(GLOB models CONFIGURE_DEPENDS ${root}/server/layers/*/model/*.cc)
  list(APPEND parsers ${models})
  add_library(keel_fuzz_parsers STATIC ${parsers})
  keel_compile_together(keel_fuzz_parsers)
  set_target_properties(keel_fuzz_parsers PROPERTIES UNITY_BUILD_MODE GROUP)
  foreach(file IN LISTS parsers)
    cmake_path(GET file PARENT_PATH folder)
    cmake_path(RELATIVE_PATH folder BASE_DIRECTORY ${root})
    string(MAKE_C_IDENTIFIER ${folder} folder)
    set_source_files_properties(${file} PROPERTIES UNITY_GROUP ${folder})
  endforeach()
  target_include_directories(keel_fuzz_parsers PUBLIC ${root}/client/include)
  target_link_libraries(keel_fuzz_parsers PUBLIC keel_certificate keel_records keel_server_store keel_storage_log OpenSSL::SSL CURL::libcurl PkgConfig::RE2
                        resolv PkgConfig::NGHTTP2 ZLIB::ZLIB absl::flat_hash_map absl::flat_hash_set keel_document keel_archive_io snappy)
  # Do not instrument generated protobuf code, because the protobuf library is not instrumented either.
  target_compile_options(keel_proto PRIVATE -fno-sanitize=all)

  set(driver keel-libfuzzer)
  add_executable(keel-libfuzzer main/libfuzzer_hooks.cc)
  keel_compile_together(keel-libfuzzer)
  target_link_libraries(keel-libfuzzer PRIVATE keel_fuzz_parsers)
  # Link with bfd, because mold reports undefined symbols even in dropped functions.
  target_link_options(keel-libfuzzer PRIVATE -fsanitize=fuzzer -fuse-ld=bfd -Wl,--gc-sections,-z,start-stop-gc)
else()
  set(driver keel-fuzz)
  add_executable(keel-fuzz main/seeded_main.cc)
  target_link_libraries(keel-fuzz PRIVATE keel_ctl keel_server_member keeld_flags PkgConfig::RE2)
  keel_test_code(keel-fuzz)
  keel_tests_need(keel-fuzz)
  list(TRANSFORM target_sources REPLACE "^.*/(.*)\\.cc$" "\\1" OUTPUT_VARIABLE targets)
  add_test(NAME Fuzz.AllTargets COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/run $<TARGET_FILE:keel-fuzz> ${targets})
  set_tests_properties(Fuzz.AllTargets PROPERTIES COST 400 TIMEOUT 1800 LABELS seeded)

  # This target exists only to give scripts/lint a compile command for libfuzzer_hooks.cc.
  add_library(keel_libfuzzer_hooks OBJECT EXCLUDE_FROM_ALL main/libfuzzer_hooks.cc)
  target_link_libraries(keel_libfuzzer_hooks PRIVATE keel_base)
endif()

target_sources(${driver} PRIVATE ${sources} ${target_sources} ${root}/tests/proof/sim/disk.cc)
target_link_libraries(${driver} PRIVATE keel_storage_import resolv EXPAT::EXPAT GTest::gtest keel_test_support keel_warnings)
# Redirect recv() and sendmsg() to memory_connection.cc.
target_link_options(${driver} PRIVATE -Wl,--wrap=recv,--wrap=sendmsg)
