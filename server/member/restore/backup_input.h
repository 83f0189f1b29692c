#pragma once

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "server/upkeep/archive/location.h"
#include "storage/mapped_file.h"

namespace keel::server {

struct BackupSource {
  std::string path;                         // A path, s3://BUCKET/KEY, or "-" for standard input.
  std::vector<std::string> identity_files;  // If there are any, the backup must be encrypted to one of them.
  archive::ByteProgress progress;           // It may be null. The total is 0 while it is unknown.

  // Returns true if the backup has to be downloaded or decrypted.
  bool is_streamed() const;
};

// Passes the plain backup to `sink`. Only a success shows that an encrypted one was complete.
absl::Status ReadBackup(const BackupSource& source, archive::ChunkSink sink);

// An unnamed temporary file, for a backup that is read in several passes. It is made at its first use, in `dir` or, if
// that does not exist yet, in a directory above it.
class BackupCopy {
 public:
  BackupCopy(std::string name, std::string dir) : name_(std::move(name)), dir_(std::move(dir)) {}
  ~BackupCopy();
  BackupCopy(const BackupCopy&) = delete;
  BackupCopy& operator=(const BackupCopy&) = delete;

  absl::Status Append(std::string_view bytes);
  absl::StatusOr<std::unique_ptr<storage::MappedFile>> Map();

 private:
  absl::Status Create();

  const std::string name_;
  std::string dir_;
  int fd_ = -1;
};

// Maps the plain backup. Anything but a plain regular file goes through a BackupCopy in `spool_dir`.
absl::StatusOr<std::unique_ptr<storage::MappedFile>> OpenBackup(const BackupSource& source,
                                                                const std::string& spool_dir);
inline absl::StatusOr<std::unique_ptr<storage::MappedFile>> OpenBackup(const std::string& path,
                                                                       const std::string& spool_dir) {
  return OpenBackup(BackupSource{.path = path}, spool_dir);
}

// Returns the name that messages use for `path`.
std::string BackupName(const std::string& path);

}  // namespace keel::server
