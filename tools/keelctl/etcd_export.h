#pragma once

// A backup of Keel's as the snapshot file that etcd's tools restore, offline.

#include <cstdint>
#include <string>

#include "absl/status/statusor.h"
#include "keel/maintenance.h"

namespace keel::ctl {

struct EtcdExportOptions {
  std::string backup;  // "-": standard input.
  std::string file;
  bool skip_hash_check = false;
};

// Writes the file as Maintenance::SaveSnapshot() does, and returns its size. Unpacks the backup in the system's
// directory for temporary files, which needs as much space as the backup, and twice as much for a pipe.
//   kInvalidArgument  the backup is none of Keel's, or is the file to write
//   kDataLoss         the backup is damaged
absl::StatusOr<uint64_t> ExportToEtcd(const EtcdExportOptions& options, const Maintenance::SnapshotProgress& progress);

}  // namespace keel::ctl
