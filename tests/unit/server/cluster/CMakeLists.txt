keel_test(membership_test PROGRAM server LIBS keel_server_member QUICK .
  APART member_changer_test.cc proposer_test.cc)
