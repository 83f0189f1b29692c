#pragma once

// Restores a member's directory whose state is damaged. Other states may fill its holes, and the operator has to
// accept whatever else is lost. storage/salvage/README.md has the rules.

#include <string>
#include <vector>

#include "absl/status/status.h"
#include "server/member/restore/restore.h"
#include "storage/salvage/salvage.h"

namespace keel::server {

// Puts what is left of `generation` into `dir`, and fills in `loss`.
absl::Status SalvageGeneration(const RestoreOptions& options, const std::string& generation, const std::string& dir,
                               storage::SalvageLoss* loss);

// Returns true if `generation` opens as an earlier state than it is. `dir` has what it has opened as, or does not
// exist.
absl::StatusOr<bool> HasCutManifest(const RestoreOptions& options, const std::string& generation,
                                    const std::string& dir);

// Fails if a source of `options.fill_from` has later writes than `store`, which has replayed its logs.
absl::Status CheckNoSourceIsAhead(const RestoreOptions& options, const storage::SalvageLoss& loss,
                                  const storage::StateStore& store);

// Takes the keys out of the missing and the older ones that a log has written again in `store`.
absl::Status ForgetRewrittenKeys(const storage::StateStore& store, storage::SalvageLoss* loss);

// Fails unless `options` accept the loss of a salvage, and what the replay of the logs has added to it.
absl::Status CheckLossIsAccepted(const RestoreOptions& options, const storage::SalvageLoss& loss,
                                 const Restored& restored);

// Returns a sentence for each kind of loss. They do not name the keys.
std::vector<std::string> DescribeLoss(const storage::SalvageLoss& loss);

}  // namespace keel::server
