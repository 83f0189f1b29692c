keel_test(membership_test PROGRAM server LIBS keel_server_member QUICK .)
set_source_files_properties(member_changer_test.cc proposer_test.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
