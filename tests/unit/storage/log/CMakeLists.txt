keel_test(log_test PROGRAM storage
  LIBS keel_storage_log keel_storage_files
  QUICK .
  SLOW QuotaTest RaftLogTest.Random SnapshotStreamTest.NoFlippedBit)
set_source_files_properties(disk_reserve_test.cc raft_log_test.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
