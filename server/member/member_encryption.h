#pragma once

// The steps that encryption at rest adds to a member's start (docs/encryption.md).

#include <memory>

#include "absl/status/statusor.h"
#include "server/member/config.h"
#include "storage/data_dir.h"
#include "storage/encryption/keyring.h"

namespace keel::server {

// Checks that the keys open the data directory, and applies them to it. It changes nothing on disk. It must
// come before anything reads the log or the state, which would look damaged without their key.
absl::StatusOr<std::unique_ptr<storage::KeyScope>> UnlockDataDir(const Config& config, storage::Keyring keys);

// Marks the directory as encrypted if it is to be, and rewrites the outdated files that the Reencryptor cannot replace
// while the member runs. REQUIRES: `dir` has an identity, and neither its log nor its state is open.
absl::Status BeginReencryption(storage::DataDir& dir);

// Logs which key is in use, and warns of settings that leave data readable.
void ReportEncryption(const Config& config, const storage::Keyring& keys, Metrics* metrics);

}  // namespace keel::server
