#pragma once

// Opens the log of a stopped member for reading, and tells to which cluster it belongs.

#include <memory>
#include <optional>
#include <string>
#include <vector>
#include "absl/status/statusor.h"
#include "proto/joining.pb.h"
#include "storage/data_dir.h"
#include "storage/encryption/keyring.h"
#include "storage/log_claim.h"

namespace keel::server {

struct FormerLog {
  std::string given;  // This is a data directory or a --wal-dir.
  std::string dir;
  // Only a data directory has these.
  std::optional<storage::MemberIdentity> identity = {};
  std::optional<uint64_t> founding_id = {};
  joining::Ancestry ancestry = {};
};

// These logs are of one founding and of one side of any fork, so equal indexes and terms mean equal entries.
using FormerCluster = std::vector<FormerLog>;

// Groups the logs by founding, in the order of `paths`. Fails if a path holds no log, or one that `keys` do not open,
// or if the logs of a founding have forked.
absl::StatusOr<std::vector<FormerCluster>> FindFormerLogs(const std::vector<std::string>& paths,
                                                          const storage::Keyring& keys);

// Keeps a member from starting on the log. Fails if one runs on it, or if it is not that of the directory `owner`.
absl::StatusOr<std::unique_ptr<storage::LogClaim>> ClaimFormerLog(const FormerLog& log, uint64_t owner);

// Returns an error that names the log as the operator has.
absl::Status UnusableLog(const FormerLog& log, const std::string& why);

}  // namespace keel::server
