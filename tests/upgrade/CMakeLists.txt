# Released programs and the one that was just built, as members of one cluster.
if(TARGET keeld AND TARGET keelctl)
  keel_test(upgrade_test UNITY LIBS keel_local_cluster keel_client keel_server_api DEPENDS keeld keelctl TIMEOUT 180)
  keel_use_process_fixture(upgrade_test)
  target_sources(upgrade_test PRIVATE ${CMAKE_SOURCE_DIR}/tests/end_to_end/member_change_fixture.cc)
  target_compile_definitions(upgrade_test PRIVATE KEEL_SOURCE_DIR="${CMAKE_SOURCE_DIR}")
endif()
