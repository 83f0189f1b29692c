#pragma once

// Converts a Keel backup, offline, into a snapshot file that etcd's tools restore.

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "keel/maintenance.h"

namespace keel::ctl {

struct EtcdExportOptions {
  std::string backup;  // The backup's path, s3://BUCKET/KEY, or "-" for standard input.
  std::string file;
  bool skip_hash_check = false;
  std::vector<std::string> identity_files;  // They decrypt the backup.
  std::vector<std::string> recipients;      // The result is encrypted to them.
};

// Counts what etcd's format has no place for.
struct LeftOutOfEtcd {
  size_t tokens = 0;
  std::vector<std::string> namespaces;  // Their prefixes.
};

// Converts `options.backup` to etcd's format, writes `options.file` as Maintenance::SaveSnapshot() does, and returns
// its size. It needs temporary space of the backup's size, or twice that if the backup comes from a pipe.
//   kInvalidArgument  the input is not a Keel backup, or is the same file as the output
//   kDataLoss         the backup is damaged
absl::StatusOr<uint64_t> ExportToEtcd(const EtcdExportOptions& options, const Maintenance::SnapshotProgress& progress,
                                      LeftOutOfEtcd* left_out);

}  // namespace keel::ctl
