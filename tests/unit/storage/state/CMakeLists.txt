keel_test(state_test PROGRAM storage
  LIBS keel_storage_state RocksDB::rocksdb
  QUICK .
  SLOW CompressionTest ReclaimTest CompactionModelTest CrashTest IndexFileTest.NoDamage KeyIndexSizeTest ManifestTailTest Seeds/ SmallDiskTest
  APART history_test.cc manifest_tail_test.cc plain_model.cc small_disk_test.cc)
