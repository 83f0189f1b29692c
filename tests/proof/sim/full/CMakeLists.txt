# Whole members in one thread; keel-sim runs the seeds.
file(GLOB cases CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} *_test.cc)
keel_room(keel_sim_full UNITY
  EXCEPT ${cases}
  PUBLIC keel_sim keel_server_layers keel_storage_log)

keel_test(sim_full_test PROGRAM sim FILES ${cases} LIBS keel_sim_full)
set_source_files_properties(watch_checker.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
