#pragma once

// Checks of a RocksDB's files. Each returns kDataLoss, with the file's name, for a damaged or missing file.

#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "rocksdb/db.h"
#include "storage/disk.h"

namespace keel::storage {

// Like FromRocks(), but also reports a missing or unrecognised file as damage. Use it for files that the member wrote.
absl::Status FromOwnFiles(const rocksdb::Status& status, std::string_view what);

// Fails if the manifest or the CURRENT file in `dir` is lost. Call it before opening the database, or RocksDB would
// delete the tables as leftovers.
absl::Status CheckManifestExists(const std::string& dir);

// The two checks below may run while `db` is in use.
absl::Status CheckFilesExist(rocksdb::DB* db);
// Reads the manifest and every block of every table, bypassing the page cache where the file system allows that.
absl::Status ScrubDatabase(rocksdb::DB* db, const ScrubPace& pace);

}  // namespace keel::storage
