keel_test(log_test PROGRAM storage
  LIBS keel_storage_log keel_storage_files
  QUICK .
  SLOW RaftLogTest.Random SnapshotStreamTest.NoFlippedBit
  APART disk_reserve_test.cc raft_log_test.cc
  EXTENDED DiskReserve MemberDiskTest QuotaTest)
