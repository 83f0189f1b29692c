set_source_files_properties(fast_election_test.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
keel_test(raft_test PROGRAM core LIBS keel_raft QUICK .)

file(GLOB models CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/raft/model/*.pml)
foreach(model ${models})
  get_filename_component(name ${model} NAME_WE)
  add_test(NAME Model.${name} COMMAND ${PROJECT_SOURCE_DIR}/raft/model/check ${model})
  set_tests_properties(Model.${name} PROPERTIES TIMEOUT 600 LABELS extended)
endforeach()
