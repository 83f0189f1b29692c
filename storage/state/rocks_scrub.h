#pragma once

// Checks of a RocksDB's files. Each returns kDataLoss, with the file's name, for a damaged or missing file.

#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "rocksdb/db.h"
#include "storage/disk.h"

namespace keel::storage {

// Like FromRocks(), for the opening of files that a member has written itself: that one is missing, or seems to be of
// an unknown kind, is damage too.
absl::Status FromOwnFiles(const rocksdb::Status& status, std::string_view what);

// Runs before the database in `dir` is opened. RocksDB would take tables without a CURRENT for leftovers, and remove
// them.
absl::Status CheckManifestExists(const std::string& dir);

// The two checks below may overlap any work of `db`.
absl::Status CheckFilesExist(rocksdb::DB* db);
// Reads the manifest and every block of every table, past the system's cache where the file system allows that.
absl::Status ScrubDatabase(rocksdb::DB* db, const ScrubPace& pace);

}  // namespace keel::storage
