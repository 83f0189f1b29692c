#include "server/member/repair/data_opener.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/log.h"
#include "base/status_macros.h"
#include "server/member/member_encryption.h"
#include "server/member/repair/peers_file.h"
#include "storage/data_files.h"
#include "storage/member_disk.h"
#include "storage/state/medium.h"

namespace keel::server {
namespace {

constexpr char kAloneAdvice[] =
    "No other member can repair this one: mount what is missing, or restore a backup (docs/operations.md)";

}  // namespace

storage::RaftLogOptions LogOptionsOf(const Config& config, storage::DataDir& dir, storage::RaftLogObserver* observer) {
  storage::RaftLogOptions options{.dir = dir.log_dir(), .segment_bytes = config.log_segment_bytes};
  options.hasty_segment_bytes = std::min(options.hasty_segment_bytes, options.segment_bytes);
  options.observer = observer;
  options.disk = &dir.disk();
  return options;
}

absl::StatusOr<std::unique_ptr<storage::StateStore>> OpenStore(storage::DataDir& dir) {
  return storage::StateStore::Open({.dir = dir.state_dir(), .medium = storage::FileMedium(&dir.disk())});
}

absl::StatusOr<std::unique_ptr<storage::StateStore>> DataOpener::OpenState() {
  KEEL_ASSIGN_OR_RETURN(const std::string repaired, dir_.RepairIdentity());
  damage_.is_repaired = !repaired.empty();
  KEEL_RETURN_IF_ERROR(BeginReencryption(dir_));
  KEEL_ASSIGN_OR_RETURN(const std::optional<DamageNote> note, ReadDamageNote(dir_.path()));
  if (note) KEEL_RETURN_IF_ERROR(FollowNote(*note));
  absl::StatusOr<std::unique_ptr<storage::StateStore>> store = OpenStore(dir_);
  if (!absl::IsDataLoss(store.status()) && !storage::IsDeviceError(store.status())) return store;
  const std::string what(store.status().message());
  if (IsAlone(nullptr)) return absl::DataLossError(absl::StrCat(what, ". ", kAloneAdvice));
  KEEL_RETURN_IF_ERROR(ReplaceState(what));
  return OpenStore(dir_);
}

absl::Status DataOpener::FollowNote(const DamageNote& note) {
  switch (note.kind) {
    case DamageNote::Kind::kAbstaining:
      damage_.doubt = note;
      return absl::OkStatus();
    case DamageNote::Kind::kReplaceState:
      if (!config_.force_new_cluster) return ReplaceState(note.what);
      [[fallthrough]];
    case DamageNote::Kind::kHalted:
      return RequireOverride(note, kAloneAdvice);
    case DamageNote::Kind::kForgotten:
      break;
  }
  return config_.force_new_cluster ? absl::OkStatus() : absl::FailedPreconditionError(note.what);
}

// Moves the damaged state aside. The member must not vote until repaired, because its log does not match the new, empty
// state.
absl::Status DataOpener::ReplaceState(const std::string& what) {
  KEEL_RETURN_IF_ERROR(storage::SetStateAside(dir_.state_dir()));
  return Abstain(what);
}

absl::StatusOr<std::unique_ptr<storage::RaftLog>> DataOpener::OpenLog(const storage::StateStore& store) {
  storage::RaftLogOptions options = LogOptionsOf(config_, dir_, observer_);
  options.vote_path = dir_.path() + "/" + storage::kVoteName;
  options.starts = dir_.identity()->starts;
  options.applied = {raft::Term(store.applied().term), raft::Index(store.applied().index)};
  options.on_damage = [&](const storage::LogDamage& damage) { return OnLogDamage(damage, store); };
  KEEL_ASSIGN_OR_RETURN(std::unique_ptr<storage::RaftLog> log, storage::RaftLog::Open(options));

  raft::HardState hard_state = log->recovered().hard_state;
  // An observer never votes, so its log keeps `abstains` after a repair in case it is promoted. That is not damage.
  const bool observes = store.membership().IsObserver(dir_.identity()->member_id) && !config_.force_new_cluster;
  if (hard_state.abstains && (damage_.doubt || !observes)) {
    if (!damage_.doubt) KEEL_RETURN_IF_ERROR(Abstain("the repair of earlier damage has not been completed"));
    if (!damage_.is_accepted) {
      if (!config_.force_new_cluster && config_.accept_data_loss != damage_.doubt->Token()) return log;
      KEEL_RETURN_IF_ERROR(RequireOverride(*damage_.doubt, kAloneAdvice));
    }
    hard_state.abstains = false;
    KEEL_RETURN_IF_ERROR(log->Append({.hard_state = hard_state}));
    log.reset();
    options.on_damage = nullptr;
    KEEL_ASSIGN_OR_RETURN(log, storage::RaftLog::Open(options));
  }
  damage_.doubt.reset();
  KEEL_RETURN_IF_ERROR(RemoveDamageNote(dir_.path()));
  return log;
}

absl::Status DataOpener::OnLogDamage(const storage::LogDamage& damage, const storage::StateStore& store) {
  if (damage.loss == storage::LogDamage::Loss::kNothing) {
    KEEL_LOG_WARN("setting damaged log segments aside; the state holds all their entries", {{"damage", damage.what}});
    damage_.is_repaired = true;
    return absl::OkStatus();
  }
  // Discards an earlier acceptance, because --accept-data-loss covers one loss and this is another.
  if (damage_.is_accepted) KEEL_RETURN_IF_ERROR(RemoveDamageNote(dir_.path()));
  damage_.is_accepted = false;
  if (IsAlone(&store)) {
    if (!store.bootstrapped()) return absl::DataLossError(absl::StrCat(damage.what, ". ", kAloneAdvice));
    KEEL_RETURN_IF_ERROR(RequireOverride(NoteOf(damage.what), kAloneAdvice));
  } else if (damage.loss == storage::LogDamage::Loss::kVote) {
    KEEL_RETURN_IF_ERROR(
        RequireOverride(NoteOf(damage.what + "; the file VOTE has no current copy of term and vote either"),
                        storage::kLostMemberAdvice));
  }
  return Abstain(damage.what);
}

absl::Status DataOpener::Abstain(const std::string& what) {
  absl::StrAppend(&found_, found_.empty() ? "" : "; ", what);
  damage_.doubt = NoteOf(found_);
  return WriteDamageNote(dir_, *damage_.doubt);
}

absl::Status DataOpener::RequireOverride(const DamageNote& note, const std::string& advice) {
  if (config_.accept_data_loss != note.Token()) {
    return absl::DataLossError(absl::StrCat(note.what, ". ", advice, ". ", note.OverrideAdvice()));
  }
  KEEL_LOG_WARN("going on in spite of damage, as --accept-data-loss asks; acknowledged writes may be lost",
                {{"damage", note.what}});
  damage_.is_accepted = true;
  return absl::OkStatus();
}

DamageNote DataOpener::NoteOf(std::string what) const {
  return {.start = dir_.identity()->starts, .what = std::move(what)};
}

// Returns true if the member has no peers. Also checks the PEERS file, because members may have joined since the
// state's last flush.
bool DataOpener::IsAlone(const storage::StateStore* store) const {
  if (config_.force_new_cluster) return true;
  const size_t members =
      store != nullptr && store->bootstrapped() ? store->members().size() : config_.initial_cluster.size();
  return members <= 1 && ReadPeersFile(dir_.path()).empty();
}

}  // namespace keel::server
