#pragma once

// RocksDB 9 and older return an opened database through a raw pointer, and RocksDB 11 only through a unique_ptr.

#include <rocksdb/db.h>
#include <rocksdb/version.h>

#include <memory>
#include <string>
#include <vector>

namespace keel::storage {

enum class RocksAccess { kReadWrite, kReadOnly };

inline rocksdb::Status OpenRocksDb(RocksAccess access, const rocksdb::DBOptions& options, const std::string& dir,
                                   const std::vector<rocksdb::ColumnFamilyDescriptor>& families,
                                   std::vector<rocksdb::ColumnFamilyHandle*>* handles,
                                   std::unique_ptr<rocksdb::DB>* db) {
  const auto open = [&](auto* result) {
    return access == RocksAccess::kReadOnly ? rocksdb::DB::OpenForReadOnly(options, dir, families, handles, result)
                                            : rocksdb::DB::Open(options, dir, families, handles, result);
  };
#if ROCKSDB_MAJOR >= 10
  return open(db);
#else
  rocksdb::DB* raw = nullptr;
  rocksdb::Status status = open(&raw);
  db->reset(raw);
  return status;
#endif
}

}  // namespace keel::storage
