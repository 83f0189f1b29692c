#pragma once

// Works out what each step of a release would change. writes.h turns the result into transactions.

#include <optional>
#include <string>
#include <vector>

#include "records/release/stored_config.h"

namespace keel::release {

// Every proposal, unless it begins a return in waves, also ends or replaces the stage.
struct Proposal {
  // Returns the instances that the author has chosen to get the files first.
  std::optional<records::StageSelector> FirstAudience() const;

  Changes changes = {};
  std::optional<Files> schemas = std::nullopt;                    // nullopt keeps those in force.
  std::optional<records::StageSelector> selector = std::nullopt;  // nullopt releases to all instances.
  std::string message = {};                                       // It is used if the author gives none.
  // The keys edited since the staging or the last release, whose edits the proposal would overwrite.
  std::vector<std::string> overwritten = {};
  std::string origin = {};  // See Entry::origin.
  bool is_rollback = false;
  std::optional<Rollout> rollout = std::nullopt;  // It moves the stage on from `selector`. See pacing.h.
};

// Parses the share of a stage, such as "10" or "2.5%".
absl::StatusOr<double> ParsePercent(const std::string& text);

// REQUIRES: the files have passed CheckFile().
Proposal ProposeContents(const StoredConfig& stored, const Contents& wanted,
                         std::optional<records::StageSelector> selector);
// Proposes the staged changes for all instances. It and ProposeRollback() detect `overwritten` keys by reading the old
// revision or, if that is compacted, by comparing mod revisions.
absl::StatusOr<Proposal> ProposePromotion(const Commit& commit, const StoredConfig& stored);
absl::StatusOr<Proposal> ProposeAbort(const StoredConfig& stored);

// The rollbacks return kFailedPrecondition while a release is staged.

// Proposes to undo the last release, touching only the keys that it changed. Fails like ReadPreviousConfig().
absl::StatusOr<Proposal> ProposeRollback(const Commit& commit, const StoredConfig& stored);
// Proposes the files and schemas of an earlier release. It refuses an aborted one, unless `force` is set.
absl::StatusOr<Proposal> ProposeRollbackTo(const Commit& commit, const StoredConfig& stored, int64_t number,
                                           bool force);
absl::StatusOr<Proposal> ProposeRollbackToRevision(const Commit& commit, const StoredConfig& stored, int64_t revision);

}  // namespace keel::release
