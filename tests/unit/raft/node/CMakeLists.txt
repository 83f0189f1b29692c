keel_test(node_test PROGRAM core LIBS keel_raft keel_storage_log QUICK .)
set_source_files_properties(node_test.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
