#pragma once

// Opens a member's state and log at a start, and decides what becomes of damage (docs/damage.md). A member with peers
// sets the damaged part aside and abstains. A member without peers, or without its vote, changes nothing and refuses to
// start, unless the operator has accepted the loss.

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

// The damage that a start has dealt with.
struct StartDamage {
  std::optional<DamageNote> doubt;  // The reason why the member abstains.
  bool is_repaired = false;         // The start has repaired something from the member's own files.
  bool is_accepted = false;         // --accept-data-loss has named it.
};

class DataOpener {
 public:
  // All outlive the opener; `observer` may be null. REQUIRES: `dir` has an identity.
  DataOpener(const Config* config, storage::DataDir* dir, storage::RaftLogObserver* observer)
      : config_(*config), dir_(*dir), observer_(observer) {}

  // Call them in this order. Their errors say what to do.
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
  // `store` is null when the state cannot be read.
  bool IsAlone(const storage::StateStore* store) const;

  const Config& config_;
  storage::DataDir& dir_;
  storage::RaftLogObserver* const observer_;
  StartDamage damage_;
  std::string found_;  // The damage that this start has found so far.
};

// These open the parts of a data directory as they are. Damage is an error.
storage::RaftLogOptions LogOptionsOf(const Config& config, storage::DataDir& dir, storage::RaftLogObserver* observer);
absl::StatusOr<std::unique_ptr<storage::StateStore>> OpenStore(storage::DataDir& dir);

}  // namespace keel::server
