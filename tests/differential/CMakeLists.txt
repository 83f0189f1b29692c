keel_room(keel_differential_library UNITY
  PUBLIC keel_proto_grpc keel_local_cluster)
keel_test(differential_test UNITY DIRS test LIBS keel_differential_library)
if(TARGET keeld)
  add_executable(keel-differential main/keel_differential.cc)
  add_dependencies(keel-differential keeld)
  target_include_directories(keel-differential PRIVATE ${KEEL_CLI11_INCLUDE})
  target_compile_definitions(keel-differential PRIVATE
    KEELD_PATH="$<TARGET_FILE:keeld>"
    SEQUENCES_PATH="${CMAKE_CURRENT_SOURCE_DIR}/sequences")
  target_link_libraries(keel-differential PRIVATE keel_differential_library keel_warnings)
  # Without an etcd it fails and says so: scripts/setup installs one.
  add_test(NAME Differential.AnswersAreEtcds COMMAND keel-differential --duration 40)
  set_tests_properties(Differential.AnswersAreEtcds PROPERTIES TIMEOUT 240 LABELS differential)
endif()
set_source_files_properties(method.cc watch_player.cc test/shrinker_test.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
