#pragma once

// Checks of a RocksDB's files. Each returns kDataLoss, with the file's name, for a damaged or missing file.

#include <cstdint>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "rocksdb/db.h"
#include "storage/disk.h"

namespace keel::storage {

inline constexpr char kManifestPrefix[] = "MANIFEST-";

// Returns the number that follows `prefix` in a file's name, or zero if the name has another form.
uint64_t NumberInName(absl::string_view name, absl::string_view prefix);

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
