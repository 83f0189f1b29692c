#include "tests/proof/sim/member.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "server/member/reconcile.h"
#include "tests/proof/sim/log_damage.h"

namespace keel::sim {
namespace {

using raft::Entry;
using raft::Index;
using raft::MemberId;

// A rolled segment and a recycled one take about this many operations of the disk.
constexpr uint64_t kOperationsOfOneWrite = 12;

// What matters of a message, for the trace.
std::string Describe(const raft::MessageBody& body) {
  if (const auto* append = std::get_if<raft::AppendRequest>(&body)) {
    return absl::StrCat(" after ", append->prev.index.value(), "@", append->prev.term.value(), " entries ",
                        append->entries.size(), " commit ", append->commit.value());
  }
  if (const auto* ack = std::get_if<raft::AppendResponse>(&body)) {
    return absl::StrCat(
        ack->rejected ? " rejects " : " accepts ", ack->index.value(),
        ack->rejected ? absl::StrCat(" hint ", ack->hint.index.value(), "@", ack->hint.term.value()) : std::string());
  }
  if (const auto* request = std::get_if<raft::VoteRequest>(&body)) {
    return absl::StrCat(request->pre_vote ? " pre-vote" : "", request->transfer ? " transfer" : "", " last ",
                        request->last.index.value(), "@", request->last.term.value());
  }
  if (const auto* vote = std::get_if<raft::VoteResponse>(&body)) {
    return absl::StrCat(vote->pre_vote ? " pre-vote" : "", vote->granted ? " granted" : " refused");
  }
  if (const auto* feed = std::get_if<raft::Feed>(&body)) {
    return absl::StrCat(feed->epoch == 0 ? " offer" : "", " leader ", feed->leader.value(), " after ",
                        feed->prev.value(), " entries ", feed->entries.size(), " commit ", feed->commit.value());
  }
  if (const auto* beat = std::get_if<raft::Heartbeat>(&body))
    return absl::StrCat(" commit ", beat->commit.index.value());
  return "";
}

}  // namespace

Member::Member(World* world, Ledger* ledger, const SimOptions* options, MemberId id, std::unique_ptr<Machine> machine,
               MemberHost* host)
    : world_(*world),
      ledger_(*ledger),
      options_(*options),
      id_(id),
      host_(*host),
      random_(world->Stream(absl::StrCat("member ", id.value()))),
      machine_(std::move(machine)),
      disk_(random_.Next(), ledger) {
  if (options->clock_skew > 0) {
    clock_rate_ = 1 + options->clock_skew * static_cast<double>(random_.Between(-100, 100)) / 100;
  }
  if (options->broken_rule == BrokenRule::kSyncDoesNothing) disk_.SkipSyncs();
}

Member::~Member() = default;

// --- Life.

void Member::Start() {
  if (is_up() || lost_) return;
  ++life_;
  paused_until_ = stalled_until_ = 0;
  if (const absl::Status status = Open(); !status.ok()) {
    world_.Trace(node(), " cannot start: ", status.ToString());
    node_.reset();
    log_.reset();
    if (absl::IsDataLoss(status)) {
      host_.OnDamageFound(*this, status);
      lost_ = true;
      host_.OnLost(*this, status);
      return;
    }
    // What failed may work the next time; a supervisor would try again.
    ++ledger_.totals["failed starts"];
    disk_.Restart();
    world_.At(random_.Between(100 * kMillisecond, 2 * kSecond), [this, life = life_] {
      if (life_ == life && !is_up()) Start();
    });
    return;
  }
  const raft::CoreStatus status = this->status();
  world_.Trace(node(), " starts: term ", status.term.value(), " log ", status.first.value(), "..",
               status.last.index.value(), " applied ", status.applied.value(), status.abstains ? " abstains" : "");
  host_.OnStarted(*this);
  node_->ReportRoom(room_);
  node_->Start();
}

absl::Status Member::Open() {
  KEEL_RETURN_IF_ERROR(machine_->Recover());
  const raft::EntryId applied = machine_->applied();
  KEEL_ASSIGN_OR_RETURN(log_, storage::RaftLog::Open(RepairingLogOptions(options_, &disk_, starts_, applied)));
  disk_.Lose(absl::StrCat(kLogFiles, storage::kSetAsidePrefix));  // As an operator would.
  host_.OnRecovered(*this, *log_);
  absl::StatusOr<server::Reconciled> recovered = server::RecoverLog(
      log_.get(), {.index = applied.index.value(), .term = applied.term.value()}, machine_->membership());
  if (!recovered.ok()) {
    interrupted_reset_ = applied;
    return recovered.status();
  }
  server::Reconciled& reconciled = *recovered;

  // The mirrors begin anew from what is really there.
  durable_ = LogMirror();
  durable_.Reset({.term = {}, .index = log_->first_index() - 1});
  if (reconciled.reset_log) {
    durable_.Reset(reconciled.initial.snapshot);
  } else {
    durable_.Reset(log_->recovered().start);
    if (log_->last_index() >= log_->first_index()) {
      KEEL_ASSIGN_OR_RETURN(const std::vector<Entry> entries,
                            log_->Read(log_->first_index(), log_->last_index(), SIZE_MAX));
      durable_.Write(entries);
    }
  }
  written_ = durable_;
  durable_hard_state_ = reconciled.initial.hard_state;
  ++starts_;
  interrupted_.reset();
  interrupted_reset_.reset();

  node_.reset(
      new SimNode(&options_, id_, random_.Next(), std::move(reconciled.initial), this, this, this, &clock_, this));
  return absl::OkStatus();
}

void Member::Kill() {
  Stop(Machine::CrashKind::kKill, [this] { disk_.Restart(); });
}

void Member::PowerCut(SimDisk::Loss loss) {
  Stop(Machine::CrashKind::kPowerCut, [this, loss] { disk_.PowerCut(loss); });
}

void Member::Stop(Machine::CrashKind kind, const std::function<void()>& crash_disk) {
  if (!is_up()) {
    // Its machine may fail while the process is down, too.
    if (!lost_) crash_disk();
    return;
  }
  host_.OnStopping(*this);
  ++life_;
  if (!is_idle()) disk_.StopAfter(random_.Below(kOperationsOfOneWrite));
  node_->Crash();
  if (random_.Chance(0.3)) (void)machine_->Flush();  // It flushes when it likes.
  node_.reset();
  log_.reset();
  crash_disk();
  machine_->Crash(kind);
  waiting_reads_ = 0;
  auto offer = std::exchange(offer_, std::nullopt);
  if (offer) offer->done(absl::UnavailableError("the receiver ended"));
}

void Member::Fail(const absl::Status& status) {
  world_.Trace(node(), " fails: ", status.ToString());
  ++ledger_.totals["members ended by their disk"];
  Stop(Machine::CrashKind::kKill, [this] { disk_.Restart(); });
  if (absl::IsDataLoss(status)) host_.OnDamageFound(*this, status);
  if (status == raft::ForgottenEntriesError()) {
    lost_ = true;
    host_.OnLost(*this, status);
    return;
  }
  world_.At(random_.Between(100 * kMillisecond, 2 * kSecond), [this, life = life_] {
    if (life_ == life && !is_up()) Start();
  });
}

void Member::SetRoom(raft::Room room) {
  room_ = room;
  if (is_up()) node_->ReportRoom(room);
}

std::optional<Member::Directory> Member::Save() {
  absl::StatusOr<std::string> state = machine_->TakeSnapshot();
  if (!state.ok()) return std::nullopt;
  return Directory{.log = disk_.Save(), .state = *std::move(state), .starts = starts_};
}

void Member::Restore(const Directory& directory) {
  disk_.Load(*directory.log);
  starts_ = directory.starts;
  RestoreState(directory);
}

void Member::RestoreState(const Directory& directory) {
  machine_->Wipe();
  (void)machine_->Install(directory.state);
}

void Member::Wipe() {
  disk_.Wipe();
  machine_->Wipe();
}

void Member::EndFaults() {
  faults_ = false;
  clock_rate_ = 1;
  paused_until_ = stalled_until_ = 0;
  disk_.Disarm();
  disk_.SetFull(false);
  SetRoom(raft::Room::kEnough);
  for (Postponed& action : std::exchange(postponed_, {})) {
    if (action.life == life_) After(0, [held = std::move(action.held)] { RunOnce(held); });
  }
}

void Member::After(SimTime delay, std::function<void()> action) {
  world_.At(delay, [this, slot = scheduled_.Put({life_, std::move(action)})] {
    Scheduled scheduled = scheduled_.Take(slot);
    if (life_ != scheduled.life) return;
    if (is_paused()) return Postpone(std::move(scheduled.action), paused_until_);
    scheduled.action();
  });
}

void Member::Postpone(std::function<void()> action, SimTime until) {
  auto held = std::make_shared<std::function<void()>>(std::move(action));
  std::erase_if(postponed_, [](const Postponed& postponed) { return *postponed.held == nullptr; });
  postponed_.push_back({.life = life_, .held = held});
  After(until - world_.now(), [held] { RunOnce(held); });
}

void Member::RunOnce(const std::shared_ptr<std::function<void()>>& held) {
  if (const std::function<void()> action = std::exchange(*held, nullptr)) action();
}

void Member::AfterDisk(SimTime delay, std::function<void()> action) {
  // A stall ends with the faults, also for a write that has begun.
  if (stalled_until_ > world_.now()) return Postpone(std::move(action), stalled_until_ + delay);
  After(delay, std::move(action));
}

void Member::OnFatal(const absl::Status& why) {
  After(0, [this, why] { Fail(why); });
}

void Member::OnTick() {
  if (random_.Chance(options_.flush)) (void)machine_->Flush();
}

// --- Inputs.

void Member::Deliver(raft::Message&& message) {
  if (is_paused()) {
    return Postpone([this, message = std::move(message)] { Deliver(raft::Message(message)); }, paused_until_);
  }
  if (world_.tracing()) {
    world_.Trace(message.from.value(), "->", node(), " ", raft::MessageName(message), " term ", message.term.value(),
                 Describe(message.body));
  }
  const char* const name = raft::MessageName(message);
  const MemberId from = message.from;
  node_->DeliverOne(std::move(message));
  host_.OnStepped(*this, name, from, std::exchange(refusal_, absl::OkStatus()));
}

absl::Status Member::Propose(std::vector<raft::Payload> payloads) {
  for (raft::Payload& payload : payloads) KEEL_RETURN_IF_ERROR(node_->Propose(std::move(payload), Deadline()));
  return absl::OkStatus();
}

void Member::Read(ReadDone done) {
  ++waiting_reads_;
  node_->ReadIndex(Deadline(), [this, done = std::move(done)](const absl::Status& status, Index) {
    --waiting_reads_;
    done(status);
  });
}

void Member::OfferSnapshot(MemberId from, raft::Term term, const raft::SnapshotMeta& meta, std::string bytes,
                           std::function<void(absl::Status)> decided) {
  node_->OfferSnapshot(
      from, term, meta,
      [this, last = meta.last.index, offer = Offer{std::move(bytes), std::move(decided)}](bool is_news) {
        if (is_news) {
          offer_ = offer;
        } else {
          offer.done(core().status().commit >= last ? absl::OkStatus() : absl::UnavailableError("not taken"));
        }
      });
}

// --- The log.

void Member::OnLogJob(const raft::LogJob& job) {
  const auto* append = std::get_if<raft::LogAppend>(&job);
  if (append == nullptr || !append->ticket) return;
  host_.OnWrite(*this, append->batch);
  const std::vector<Entry>& entries = append->batch.entries;
  if (!entries.empty()) {
    world_.Trace(node(), " writes ", entries.front().id.index.value(), "..", entries.back().id.index.value(), " term ",
                 append->ticket->term.value());
  }
  if (!written_.Write(entries)) {
    throw Violation{"log-without-gaps", absl::StrCat("member ", node(), " wrote entries after a gap")};
  }
}

absl::Status Member::Append(const raft::StableBatch& batch) {
  if (options_.broken_rule == BrokenRule::kForgetVote && batch.hard_state && batch.hard_state->vote != raft::kNobody) {
    raft::StableBatch forgetful = batch;
    forgetful.hard_state->vote = raft::kNobody;
    return Append(forgetful);
  }
  if (absl::Status status = log_->Append(batch); !status.ok()) {
    interrupted_ = batch;  // The next start may find any part of the batch.
    return status;
  }
  if (batch.hard_state) durable_hard_state_ = *batch.hard_state;
  durable_.Write(batch.entries);
  return absl::OkStatus();
}

absl::Status Member::TruncatePrefix(Index through) {
  world_.Trace(node(), " truncates through ", through.value());
  ++ledger_.totals["truncations"];
  KEEL_RETURN_IF_ERROR(log_->TruncatePrefix(through));
  durable_.TruncatePrefix(log_->first_index() - 1);
  written_.TruncatePrefix(log_->first_index() - 1);
  return absl::OkStatus();
}

absl::Status Member::ResetTo(raft::EntryId last) {
  interrupted_reset_ = last;
  KEEL_RETURN_IF_ERROR(log_->ResetTo(last));
  interrupted_reset_.reset();
  durable_.Reset(last);
  written_.Reset(last);
  std::exchange(offer_, std::nullopt)->done(absl::OkStatus());
  return absl::OkStatus();
}

// --- The state machine.

void Member::OnApplyJob(const raft::ApplyJob& job) {
  if (const auto* work = std::get_if<raft::ApplyWork>(&job)) host_.OnHandedToApply(*this, *work);
}

absl::Status Member::Apply(std::span<const Entry> entries) {
  KEEL_RETURN_IF_ERROR(machine_->Apply(entries));
  host_.OnApplied(*this, entries);
  return absl::OkStatus();
}

absl::Status Member::Install(const raft::SnapshotMeta& meta) {
  KEEL_RETURN_IF_ERROR(machine_->Install(offer_->bytes));
  world_.Trace(node(), " installs ", meta.last.index.value());
  host_.OnInstalled(*this);
  return absl::OkStatus();
}

// --- The network.

void Member::Send(std::vector<raft::Message> messages) {
  for (const raft::Message& message : messages) {
    if (host_.Send(*this, message) || !random_.Chance(options_.report_lost)) continue;
    After(kMillisecond, [this, peer = message.to] { node_->ReportUnreachable(peer); });
  }
}

std::vector<raft::FeederHint> Member::FeederHints() {
  std::vector<raft::FeederHint> hints;
  hints.reserve(static_cast<size_t>(options_.nodes()));
  for (int other = 1; other <= options_.nodes(); ++other) {
    const MemberId id(static_cast<uint64_t>(other));
    if (id == id_) continue;
    // The nodes lie in three regions.
    hints.push_back(
        {.id = id, .round_trip_us = other % 3 == node() % 3 ? 500 : 30'000, .preference = id == preferred_ ? 1 : 0});
  }
  return hints;
}

void Member::SendSnapshot(MemberId follower, raft::Term term) {
  ++ledger_.totals["snapshots sent"];
  After(random_.Between(0, 50 * kMillisecond), [this, follower, term] {
    const raft::SnapshotMeta meta{.last = machine_->applied(), .membership = machine_->membership()};
    absl::StatusOr<std::string> bytes = machine_->TakeSnapshot();
    if (!bytes.ok()) return Fail(bytes.status());
    world_.Trace(node(), " sends snapshot ", meta.last.index.value(), " to ", follower.value());
    host_.SendSnapshot(*this, {follower, term}, meta, *std::move(bytes),
                       [this, life = life_, follower, last = meta.last](const absl::Status& status) {
                         if (life_ != life) return;
                         After(kMillisecond,
                               [this, follower, last, status] { node_->ReportSnapshotSent(follower, status, last); });
                       });
  });
}

}  // namespace keel::sim
