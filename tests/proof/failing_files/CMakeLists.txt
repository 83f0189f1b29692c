# This program replaces file functions of the C library, so nothing else is tested in it.
keel_test(failing_files_test PROGRAM failing-files LIBS keel_server_member ${CMAKE_DL_LIBS} TIMEOUT 1500)
