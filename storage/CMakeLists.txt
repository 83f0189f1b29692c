# Two halves: the log knows Raft's value types, the state machine's data knows nothing of Raft.
keel_room(keel_storage_files UNITY
  DIRS . encryption snapshot
  PUBLIC keel_base keel_crc32c
  PRIVATE OpenSSL::Crypto)
keel_room(keel_storage_log UNITY
  DIRS log
  PUBLIC keel_raft keel_storage_files)
keel_room(keel_storage_state UNITY
  DIRS state
  PUBLIC keel_base keel_proto keel_storage_files
  PRIVATE RocksDB::rocksdb Boost::headers absl::btree absl::flat_hash_map absl::flat_hash_set absl::hash)
keel_inline_more(keel_storage_state)
# Ways in for other stores' data.
keel_room(keel_storage_import UNITY
  DIRS import
  PUBLIC keel_storage_state
  PRIVATE keel_storage_files)
# Reads what is left of a damaged state.
keel_room(keel_storage_salvage UNITY
  DIRS salvage
  PUBLIC keel_storage_state
  PRIVATE keel_storage_files RocksDB::rocksdb)
# The way back: a state as the database file of etcd.
keel_room(keel_storage_export UNITY
  DIRS export
  PUBLIC keel_storage_files
  PRIVATE keel_storage_state RocksDB::rocksdb)
