keel_room(keel_differential_library UNITY
  PUBLIC keel_proto_grpc keel_local_cluster)
keel_test_code(keel_differential_library)
keel_test(differential_test PROGRAM cluster DIR test LIBS keel_differential_library)
add_executable(keel-differential main/keel_differential.cc)
add_dependencies(keel-differential keeld)
target_include_directories(keel-differential PRIVATE ${KEEL_CLI11_INCLUDE})
target_link_libraries(keel-differential PRIVATE keel_differential_library)
keel_test_code(keel-differential)
keel_tests_need(keel-differential)
# Without an etcd it fails and says so: scripts/setup installs one.
add_test(NAME Differential.AnswersAreEtcds COMMAND keel-differential --duration 40)
set_tests_properties(Differential.AnswersAreEtcds PROPERTIES TIMEOUT 240)
set_source_files_properties(method.cc watch_player.cc test/shrinker_test.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
