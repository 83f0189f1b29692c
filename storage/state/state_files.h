#pragma once

// The file system that RocksDB uses for the state. It heeds the VolumePin, and waits on a full disk.
//
// RocksDB recognises a full disk only by ENOSPC, and stops writing after that error. This file system treats an
// exhausted quota (EDQUOT) as a full disk too, and repeats the write once Disk::MakeRoom() has freed space, so that a
// flush does not fail. A compaction must not take the last free space, so it fails at once and is retried later.

#include <memory>
#include <set>
#include <string>

#include "absl/base/thread_annotations.h"
#include "absl/synchronization/mutex.h"
#include "rocksdb/file_system.h"
#include "storage/disk.h"
#include "storage/state/encrypted_files.h"

namespace keel::storage {

// Thread-safe.
class StateFiles final : public rocksdb::FileSystemWrapper {
 public:
  // `disk` must outlive this object.
  explicit StateFiles(Disk* disk) : FileSystemWrapper(EncryptedFiles()), disk_(*disk) {}

  // Notes that a compaction is about to create the table `path`, so that its writes fail at once on a full disk.
  void ExpectCompacted(const std::string& path);

  const char* Name() const override { return "KeelStateFiles"; }
  const char* NickName() const override { return Name(); }

  rocksdb::IOStatus NewWritableFile(const std::string& path, const rocksdb::FileOptions& options,
                                    std::unique_ptr<rocksdb::FSWritableFile>* file,
                                    rocksdb::IODebugContext* context) override;
  rocksdb::IOStatus NewRandomAccessFile(const std::string& path, const rocksdb::FileOptions& options,
                                        std::unique_ptr<rocksdb::FSRandomAccessFile>* file,
                                        rocksdb::IODebugContext* context) override;
  rocksdb::IOStatus CreateDir(const std::string& path, const rocksdb::IOOptions& options,
                              rocksdb::IODebugContext* context) override;
  rocksdb::IOStatus CreateDirIfMissing(const std::string& path, const rocksdb::IOOptions& options,
                                       rocksdb::IODebugContext* context) override;
  rocksdb::IOStatus RenameFile(const std::string& from, const std::string& to, const rocksdb::IOOptions& options,
                               rocksdb::IODebugContext* context) override;
  rocksdb::IOStatus DeleteFile(const std::string& path, const rocksdb::IOOptions& options,
                               rocksdb::IODebugContext* context) override;
  rocksdb::IOStatus LinkFile(const std::string& from, const std::string& to, const rocksdb::IOOptions& options,
                             rocksdb::IODebugContext* context) override;
  rocksdb::IOStatus GetFreeSpace(const std::string& path, const rocksdb::IOOptions& options, uint64_t* bytes,
                                 rocksdb::IODebugContext* context) override;

 private:
  Disk& disk_;
  absl::Mutex mu_;
  std::set<std::string> compacted_ ABSL_GUARDED_BY(mu_);  // The tables that a compaction is about to create.
};

}  // namespace keel::storage
