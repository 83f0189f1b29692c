# Raft and the log once more, with every planted bug in it and none switched on, and the nets over that.
set(root ${CMAKE_SOURCE_DIR})
file(GLOB sources CONFIGURE_DEPENDS ${root}/raft/*.cc ${root}/storage/log/*.cc ${root}/tests/proof/scenarios/*.cc
     ${root}/tests/proof/explorer/*.cc ${root}/tests/proof/sim/*.cc ${root}/server/member/reconcile.cc ${root}/tests/unit/raft/*_test.cc *.cc
     ${root}/server/store/lifecycle.cc ${root}/server/store/lease/renewal_quorum.cc ${root}/server/cluster/founding/founder.cc
     ${root}/server/cluster/peer/peer_identity.cc)
list(FILTER sources EXCLUDE REGEX "scenario_test\\.cc$|topology_test\\.cc$")

# These replace two whole units of the server.
file(GLOB zookeeper CONFIGURE_DEPENDS ${root}/server/layers/zookeeper/model/*.cc ${root}/server/layers/zookeeper/port/*.cc)
list(FILTER zookeeper EXCLUDE REGEX "/(port|subject_name)\\.cc$")

# These directed tests catch the mutants outside Raft's core.
set(directed raft/node/reads storage/log/log_damage server/cluster/founder server/cluster/peer/peer_identity
    server/store/lifecycle server/store/renewal_quorum server/layers/zookeeper/conversation)
list(TRANSFORM directed REPLACE ".+" "${root}/tests/unit/\\0_test.cc")
add_library(keel_mutant_cases OBJECT ${directed})
keel_test_code(keel_mutant_cases)

add_executable(keel-mutants ${sources} ${zookeeper} $<TARGET_OBJECTS:keel_mutant_cases>)
target_include_directories(keel-mutants PRIVATE ${root})
keel_test_code(keel-mutants)
set_target_properties(keel-mutants PROPERTIES UNITY_BUILD_BATCH_SIZE 32)
set_source_files_properties(${root}/tests/unit/raft/fast_election_test.cc ${root}/tests/proof/scenarios/interpreter.cc
  ${root}/tests/proof/scenarios/oracle.cc ${root}/tests/proof/scenarios/text.cc ${root}/tests/proof/sim/isolation.cc
  ${root}/server/cluster/founding/founder.cc ${root}/server/cluster/peer/peer_identity.cc
  PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
target_compile_definitions(keel-mutants PRIVATE KEEL_MUTANTS=1)
# The rest of a whole member comes from the ordinary libraries; the linker takes from them only what is missing.
target_link_libraries(keel-mutants PRIVATE keel_sim_full keel_base keel_proto keel_storage_files absl::any_invocable absl::btree
                      absl::flat_hash_map absl::flat_hash_set GTest::gmock GTest::gtest keel_test_support keel_warnings)
add_test(NAME keel-mutants COMMAND keel-mutants)
set_tests_properties(keel-mutants PROPERTIES TIMEOUT 600)
keel_tests_need(keel-mutants)
