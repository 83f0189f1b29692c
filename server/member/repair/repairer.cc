#include "server/member/repair/repairer.h"

#include <algorithm>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "base/log.h"
#include "raft/divergence.h"
#include "server/member/repair/peers_file.h"
#include "server/member/repair/repair_rules.h"
#include "server/member/server.h"
#include "server/store/guard/rollback_gate.h"
#include "server/store/lifecycle.h"
#include "server/store/metrics.h"
#include "storage/member_disk.h"

namespace keel::server {
namespace {

constexpr absl::Duration kRepairPoll = absl::Milliseconds(100);
constexpr absl::Duration kFilesPoll = absl::Seconds(2);
constexpr int kRestPerScrub = 10;
// The election timeouts between attempts to transfer leadership. Each attempt may block writes for one timeout.
constexpr int kTimeoutsBetweenAttempts = 2;
constexpr absl::Duration kTimeForTurn = absl::Seconds(3);  // Members that ask at once need a few surveys to agree.

constexpr char kLogIsGoneText[] =
    "found damage: the log is gone, and this process may hold the only copy of the latest writes; do not kill it until "
    "it has saved them in its state, which waits for disk space and rights. It is then repaired once the others can do "
    "without it";

const char* DamageText(bool lacks_state, bool is_last_copy) {
  if (lacks_state) {
    return "the state of this member is missing; unless a peer can replace it, mount it, or copy the keys out with "
           "`keelctl get` while this process has it open";
  }
  if (is_last_copy) {
    return "found damage in the state of the only voter; unless an observer repairs it or you have a backup, copy the "
           "keys out with "
           "`keelctl get --consistency=s` before you restart it, because the state may not open again";
  }
  return "found damage in this member's data; it is not ready, and is repaired once the others can do without it";
}

}  // namespace

Repairer::Repairer(Options options, const Bootstrapped* data)
    : options_(std::move(options)),
      data_(*data),
      awaits_repair_(data->damage.doubt.has_value()),
      recorded_peers_(data->seen),
      has_new_state_(data->damage.has_new_state || !data->store->bootstrapped()) {
  if (data->damage.is_repaired) repaired_at_ = absl::ToUnixSeconds(absl::Now());
  if (!data->damage.doubt) return;
  KEEL_LOG_ERROR("this member's data is damaged; it abstains from elections until a leader has repaired it",
                 {{"damage", data->damage.doubt->what}});
}

void Repairer::Start(const Member* member, Store* store, PeerNetwork* peers) {
  member_ = member;
  store_ = store;
  peers_ = peers;
  AddMetrics();
  job_.Start(kRepairPoll);
}

void Repairer::Stop() {
  job_.Stop();
  if (peers_ == nullptr) return;
  RecordPeers();
  peers_ = nullptr;
  // The damage may have been found since the job's last step.
  if (has_noted_damage_ || is_forgotten_ || lacks_state_ || data_.damage.keeps_damaged_state) return;
  if (const absl::Status noted = NoteDamage(); !noted.ok())
    KEEL_LOG_ERROR("cannot note the damage of the state; run `keelctl scrub` after the next start", {{"error", noted}});
}

void Repairer::AddMetrics() {
  Metrics& metrics = *member_->metrics;
  metrics.AddSeries({.name = "keel_member_damaged",
                     .help = "1 from the moment this member finds damage in its data until it has been repaired.",
                     .value = [this] { return Health().ok() && !data_.damage.keeps_damaged_state ? 0.0 : 1.0; }});
  metrics.AddSeries({.name = "keel_member_files_unusable",
                     .help = "1 while this running member cannot open its files, as for lack of rights.",
                     .value = [this] { return has_unusable_files_ ? 1.0 : 0.0; }});
  metrics.AddSeries({.name = "keel_member_abstains",
                     .help = "1 while this member neither votes nor campaigns, because it may have lost log entries.",
                     .value = [this] { return member_->node->status().core.abstains ? 1.0 : 0.0; }});
  metrics.AddSeries({.name = "keel_repair_last_timestamp_seconds",
                     .help = "When this member completed a repair of its data; 0: not since its start.",
                     .value = [this] { return static_cast<double>(repaired_at_); }});
  metrics.AddSeries({.name = "keel_repair_set_aside_bytes",
                     .help = "Bytes of damaged files that wait in the data directory for an operator to remove them.",
                     .value = [this] { return static_cast<double>(SetAsideBytes(data_.data_dir->path())); }});
}

void Repairer::OnFailure(const absl::Status& why) {
  if (why == raft::ForgottenEntriesError()) return OnForgotten(why);
  if (raft::IsDiverged(why)) return has_diverged_.store(true);
  if (!Damage().ok()) return has_failed_.store(true);
  // An exit would lose the writes that only this process still holds. The stop before a restart saves them.
  if (data_.log->IsErased()) {
    KEEL_LOG_ERROR("this member stops serving", {{"reason", std::string(why.message())}});
    return Restart();
  }
  if (!absl::IsDataLoss(why)) return options_.end(why);
  // The data is bad although its checksums are valid. Every peer may have the same data, so no repair is tried.
  options_.end(absl::DataLossError(absl::StrCat(why.message(), ". ", storage::kLostMemberAdvice)));
}

void Repairer::OnForgotten(const absl::Status& why) {
  is_forgotten_ = true;
  if (const absl::Status noted = NoteForgotten(*data_.data_dir, *data_.join_file, std::string(why.message()));
      !noted.ok())
    KEEL_LOG_ERROR("cannot mark the data directory as outdated; do not start this member again", {{"error", noted}});
  const std::string advice = absl::StrCat(why.message(), ". If the member has moved, only disable it on this host");
  options_.end(options_.joins_anew ? RestartRequest() : absl::Status(why.code(), advice));
}

void Repairer::RefuseLeaderOf(raft::Term term, const absl::Status& why) const {
  KEEL_LOG_WARN("this member stops serving", {{"reason", std::string(why.message())}});
  const absl::Status saved =
      data_.join_file->Update([term](joining::Record& record) { record.set_refused_term(term.value()); });
  saved.ok() ? Restart() : options_.end(saved);
}

bool Repairer::KeepsWrites() {
  if (data_.log->KeepsAppends()) return true;
  has_missed_log_ = true;
  return false;
}

absl::Status Repairer::Damage() const {
  absl::Status damage = data_.store->damage();
  damage.Update(data_.log->damage());
  return damage;
}

// The errors name no files, because anybody may ask for a member's health.
// `keelctl endpoint health` knows these errors by their last words.
absl::Status Repairer::Health() const {
  if (awaits_repair_)
    return absl::DataLossError("the member has lost data and abstains until a leader has repaired it; see its log");
  if (lacks_files_) return absl::DataLossError("files of the member are missing; see its log");
  return Damage().ok() ? absl::OkStatus() : absl::DataLossError("the member's data is damaged; see its log");
}

absl::Duration Repairer::Step() {
  RecordPeers();
  const raft::NodeStatus status = member_->node->status();
  if (has_diverged_) {
    RefuseLeaderOf(status.core.term, raft::DivergedError());
    return Job::kUntilWoken;
  }
  if (awaits_repair_) WatchAbstention(status.core);
  if (!awaits_repair_ && member_->HasCaughtUp()) WatchOwnAlarm();
  WatchFiles();
  const absl::Status damage = Damage();
  awaits_turn_ = (!damage.ok() || lacks_files_) && Repair(damage.ok() ? absence_ : damage, status);
  return has_ended_ ? Job::kUntilWoken : kRepairPoll;
}

// A deleted file still takes writes and syncs, but the next start would not find them. It may only be hidden by a
// mount, so the member is sound again as soon as it is back.
void Repairer::WatchFiles() {
  const absl::Time now = member_->clock->Now();
  if (has_missed_log_.exchange(false) && !lacks_log_ && !lacks_state_) next_look_ = now;
  // Whatever has found damage may have found just that a file is gone.
  if (now < next_look_ && (has_logged_damage_ || Damage().ok())) return;
  next_look_ = now + kFilesPoll;
  const absl::Status state = data_.store->CheckFilesExist();
  const absl::Status log = data_.log->CheckFilesExist();
  const bool lacks_state = absl::IsDataLoss(state);
  const bool lacks_log = absl::IsDataLoss(log);
  absl::Status refusal = lacks_state ? absl::OkStatus() : state;
  if (!lacks_log) refusal.Update(log);
  if (!has_unusable_files_.exchange(!refusal.ok()) && !refusal.ok())
    KEEL_LOG_WARN("this member cannot open its own files; mend that before its next start", {{"error", refusal}});
  if (!lacks_state && data_.store->damage().ok()) has_donor_ = false;
  lacks_files_ = lacks_state ? lacks_state_.load() : lacks_log && lacks_log_;
  lacks_state_ = lacks_state;
  lacks_log_ = lacks_log;
  absence_ = lacks_state ? state : log;
  member_->rollback->set_lacks_files(lacks_log || lacks_state || is_halted_);
  // The repair may have to wait for long, and only the state can keep the writes until then. The next look tries again.
  if (lacks_files_ && !lacks_state) {
    if (!std::exchange(has_logged_damage_, true))
      KEEL_LOG_ERROR(kLogIsGoneText, {{"damage", std::string(log.message())}});
    SaveState().IgnoreError();
  }
  if (!lacks_files_ && Damage().ok()) has_logged_damage_ = has_followed_ = false;
}

absl::Status Repairer::SaveState() const {
  return data_.data_dir->disk().Insist([this] { return data_.store->Flush(); });
}

void Repairer::SaveLastCopy() const {
  if (!absl::IsDataLoss(data_.log->CheckFilesExist()) ||
      data_.store->durable_applied().index >= data_.store->applied().index)
    return;
  const auto is_hidden = [this] { return data_.volume_pin->IsHidden("state"); };
  // A log that is merely hidden keeps its writes, and a state that has lost files cannot.
  if (is_hidden() ? !data_.log->IsErased() : absl::IsDataLoss(data_.store->CheckFilesExist())) return;
  KEEL_LOG_WARN(
      "the log is gone, so this member stops only after it has saved its state; if that waits, free disk space, mend "
      "the rights or bring its volume back, because a second signal loses the writes that only this process holds");
  while (is_hidden()) absl::SleepFor(kRepairPoll);
  if (const absl::Status saved = SaveState(); !saved.ok())
    KEEL_LOG_ERROR("cannot save the state, so this member loses its latest writes", {{"error", saved}});
}

void Repairer::RecordPeers() {
  std::vector<PeerStart> peers = peers_->SeenStarts();
  // A write that fails, as on a full disk, is repeated at the next poll.
  if (peers != recorded_peers_ && WritePeersFile(data_.data_dir->path(), peers).ok())
    recorded_peers_ = std::move(peers);
}

void Repairer::WatchAbstention(const raft::CoreStatus& status) {
  if (status.abstains || !member_->HasCaughtUp()) return;
  RemoveDamageNote(data_.data_dir->path()).IgnoreError();  // If this fails, the next start removes the note.
  has_noted_damage_ = false;
  LogRepair(data_.data_dir->path(), data_.damage.doubt->what);
  repaired_at_ = absl::ToUnixSeconds(absl::Now());
  awaits_repair_ = false;
}

// Handles the CORRUPT alarm that the leader raises if this member's state differs from the majority's
// (integrity_checker.h). Marks the state as damaged, or disarms the alarm if the state has been replaced.
void Repairer::WatchOwnAlarm() {
  if (data_.store->AlarmRaisedBy(member_->member_id, etcdserverpb::CORRUPT) != storage::RaisedBy::kMember) {
    has_new_state_ = false;
    return;
  }
  if (!has_new_state_) {
    return data_.store->NoteIfDamage(absl::DataLossError("the state of this member differs from the majority's"))
        .IgnoreError();
  }
  const absl::Time now = member_->clock->Now();
  if (now < next_attempt_) return;
  next_attempt_ = now + member_->limits.request_timeout;
  command::Command command;
  command.mutable_alarm()->set_action(etcdserverpb::AlarmRequest::DEACTIVATE);
  command.mutable_alarm()->set_memberid(member_->member_id);
  command.mutable_alarm()->set_alarm(etcdserverpb::CORRUPT);
  store_->Propose(Caller::Internal(), std::move(command), [](const absl::StatusOr<ApplyResult>&) {});
}

bool Repairer::IsStateBack() {
  const absl::Time began = member_->clock->Now();
  // The first scrub waits, because it would hold up the repair from a donor.
  if (next_scrub_ == absl::InfinitePast()) next_scrub_ = began + 2 * kFilesPoll;
  if (began < next_scrub_ || !MayBeOver(data_.store->damage().message())) return false;
  const absl::Status scrubbed = data_.store->Scrub(
      [this](size_t) { return job_.Sleep(absl::ZeroDuration()) ? absl::OkStatus() : absl::CancelledError(); });
  const absl::Time now = member_->clock->Now();
  next_scrub_ = now + std::max(kFilesPoll, kRestPerScrub * (now - began));
  return scrubbed.ok();
}

bool Repairer::Repair(const absl::Status& damage, const raft::NodeStatus& status) {
  const auto is_connected = [this](raft::MemberId id) { return peers_->connected_since(id) != absl::InfiniteFuture(); };
  const bool has_failed = has_failed_;
  has_followed_ = has_followed_ || (status.core.leader != raft::kNobody && status.core.leader != status.core.id);
  const bool has_newcomer = std::ranges::any_of(data_.store->members(), &storage::MemberRecord::awaits_vote);
  const bool has_damaged_state = !lacks_state_ && !data_.store->damage().ok();
  const bool is_accepted =
      (has_damaged_state ? data_.damage.keeps_damaged_state : data_.damage.is_accepted) && !has_failed;
  // A start does not read the whole state, so it needs the note. One that cannot be written is tried again.
  if (has_damaged_state && !has_noted_damage_ && !is_accepted) has_noted_damage_ = NoteDamage().ok();
  is_state_back_ = has_damaged_state && (is_state_back_ || (!has_donor_ && IsStateBack()));
  const RepairNeeds needs{.lacks_donor = (lacks_state_ || has_damaged_state) && !has_donor_ && !is_state_back_,
                          .needs_quorum = lacks_log_ || has_newcomer,
                          .holds_newcomer_back = lacks_state_ && has_donor_ && has_newcomer};
  const RepairStep step = NextRepairStep(status.core, has_failed, is_connected, has_followed_, needs);
  // A restart would close the deleted files of the state, and a damaged state may not open again.
  const bool is_last_copy =
      step == RepairStep::kHalt && (lacks_state_ ? !has_failed : has_damaged_state && !is_state_back_ && !has_donor_);
  if (!std::exchange(has_logged_damage_, true))
    KEEL_LOG_ERROR(DamageText(lacks_state_, is_last_copy), {{"damage", std::string(damage.message())}});
  if (is_last_copy) {
    is_halted_ = has_damaged_state && !is_accepted;
    if (is_halted_) member_->rollback->set_lacks_files(true);
    // The replay has stopped at an entry that needs a damaged value, so the state will never be newer than it is.
    if (has_failed) member_->start_gate->Open();
    return false;
  }
  const absl::Time now = member_->clock->Now();
  // The former leader may be damaged too. It can leave only if it does not get the leadership back before its turn.
  const bool leads = status.core.role == raft::Role::kLeader;
  if (!std::exchange(has_led_, leads) && leads && has_followed_) {
    next_attempt_ = now + kTimeoutsBetweenAttempts * options_.election_timeout + kTimeForTurn;
  }
  // Waiting after a leadership transfer also lets the new leader learn which followers are being repaired.
  if (step == RepairStep::kWait || (now < next_attempt_ && !has_failed)) return false;
  if (step == RepairStep::kHandOver) {
    const raft::MemberId successor = ChooseSuccessor(status, is_connected);
    if (successor == raft::kNobody) return false;
    next_attempt_ = now + kTimeoutsBetweenAttempts * options_.election_timeout;
    member_->node->TransferLeadership(successor, next_attempt_, [](const absl::Status&) {});
    return false;
  }
  if (step == RepairStep::kTakeTurn) return true;
  // Keeps running if the operator has accepted the damage, so that the intact data can be read.
  if (step == RepairStep::kHalt && is_accepted) return false;
  has_ended_ = true;
  Restart();
  return false;
}

// Log damage needs no note, since a start reads the whole log.
absl::Status Repairer::NoteDamage() const {
  const absl::Status damage = data_.store->damage();
  const DamageNote note{
      .kind = DamageNote::Kind::kReplaceState, .start = data_.identity.starts, .what = std::string(damage.message())};
  return damage.ok() ? absl::OkStatus() : WriteDamageNote(*data_.data_dir, note);
}

void Repairer::Restart() const {
  const absl::Status noted = NoteDamage();
  options_.end(noted.ok() ? RestartRequest() : noted);
}

}  // namespace keel::server
