#pragma once

// Opens a member's state and log at a start, and decides what becomes of damage (docs/damage.md). A member with peers
// sets the damaged part aside and abstains. A member that has no peers, or has lost the record of its vote, changes
// nothing and refuses to start, unless the operator has accepted the loss.

#include <memory>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "server/member/config.h"
#include "server/member/repair/damage_note.h"
#include "storage/data_dir.h"
#include "storage/log/raft_log.h"
#include "storage/state/state_store.h"

namespace keel::server {

// Describes the damage found at startup and how it was handled.
struct StartDamage {
  std::optional<DamageNote> doubt;  // If set, the member must not vote until this damage is repaired.
  bool is_repaired = false;         // Damage was repaired at startup without help from a peer.
  bool is_accepted = false;         // The operator has accepted the damage with --accept-data-loss.
};

class DataOpener {
 public:
  // The arguments must outlive the opener; `observer` may be null. REQUIRES: `dir` has an identity.
  DataOpener(const Config* config, storage::DataDir* dir, storage::RaftLogObserver* observer)
      : config_(*config), dir_(*dir), observer_(observer) {}

  // Call OpenState() before OpenLog(). Their errors tell the operator what to do.
  absl::StatusOr<std::unique_ptr<storage::StateStore>> OpenState();
  absl::StatusOr<std::unique_ptr<storage::RaftLog>> OpenLog(const storage::StateStore& store);

  const StartDamage& damage() const { return damage_; }

 private:
  DamageNote NoteOf(std::string what) const;
  absl::Status FollowNote(const DamageNote& note);
  absl::Status OnLogDamage(const storage::LogDamage& damage, const storage::StateStore& store);
  absl::Status ReplaceState(const std::string& what);
  absl::Status Abstain(const std::string& what);
  // Returns an error unless the operator has accepted this loss.
  absl::Status RequireOverride(const DamageNote& note, const std::string& advice);
  // Returns true if the member has no peers to repair it. `store` is null if the state cannot be read.
  bool IsAlone(const storage::StateStore* store) const;

  const Config& config_;
  storage::DataDir& dir_;
  storage::RaftLogObserver* const observer_;
  StartDamage damage_;
  std::string found_;  // The damage that this start has found so far.
};

// These serve to open the log and the state without any repair, so damage causes an error.
storage::RaftLogOptions LogOptionsOf(const Config& config, storage::DataDir& dir, storage::RaftLogObserver* observer);
absl::StatusOr<std::unique_ptr<storage::StateStore>> OpenStore(storage::DataDir& dir);

}  // namespace keel::server
