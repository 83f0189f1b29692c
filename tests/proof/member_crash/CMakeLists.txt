# The system calls of this binary are its own (file_trace.cc), so nothing else is tested in it.
keel_test(member_crash_test PROGRAM member-crash
  LIBS keel_member_fixture keel_server_member keel_client keel_local_cluster ${CMAKE_DL_LIBS})
