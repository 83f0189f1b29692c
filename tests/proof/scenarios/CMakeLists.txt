file(GLOB cases CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} *_test.cc)
keel_room(keel_scenarios UNITY
  EXCEPT ${cases}
  PUBLIC keel_raft keel_storage_log)

keel_test(scenario_test PROGRAM core FILES ${cases} LIBS keel_scenarios QUICK .)
set_source_files_properties(interpreter.cc oracle.cc text.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
