#include "raft/driver.h"

#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "base/log.h"
#include "raft/mutant.h"

namespace keel::raft {
namespace {

// One call of Core::Propose() gets at most this many bytes, or a single larger proposal.
constexpr size_t kProposeBytesMax = 4u << 20;

// Under load, the driver checks whether to truncate the log after this many applied entries.
constexpr uint64_t kTruncationCheckEntries = 1000;

// Settle() normally needs a few iterations. Reaching this many means that the core is in a livelock.
constexpr int kSettleRoundsMax = 100000;

template <typename... Handlers>
struct Overloaded : Handlers... {
  using Handlers::operator()...;
};
template <typename... Handlers>
Overloaded(Handlers...) -> Overloaded<Handlers...>;

std::string Hex(MemberId id) { return absl::StrCat(absl::Hex(id.value())); }

absl::Status Late(const char* what) {
  return absl::DeadlineExceededError(absl::StrCat(what, " was not looked at in time"));
}

}  // namespace

Driver::Driver(const NodeOptions& options, InitialState initial, const Environment& environment)
    : env_(environment),
      core_(std::make_unique<Core>(options.core, std::move(initial))),
      status_(core_->status()),
      truncation_(options.log_entries_kept, options.log_bytes_kept_max),
      reads_(ReadId(options.core.seed >> 1), options.election_timeout(), env_.waiters) {}

Driver::Driver(const Driver& other, const Environment& environment)
    : env_(environment),
      core_(other.core_->Clone()),
      status_(other.status_),
      announced_(other.announced_),
      logged_feeder_(other.logged_feeder_),
      logged_loop_(other.logged_loop_),
      truncation_(other.truncation_),
      reads_(other.reads_.next_id(), other.reads_.attempt_timeout(), env_.waiters),
      proposals_(other.proposals_),
      proposal_bytes_(other.proposal_bytes_),
      outstanding_appends_(other.outstanding_appends_),
      truncating_(other.truncating_),
      truncation_checked_(other.truncation_checked_) {
  KEEL_CHECK(other.reads_.size() == 0 && other.transfers_.empty());
}

void Driver::Start(absl::Time now) {
  const Membership& members = status_.membership;
  if (members.voters == std::vector<MemberId>{status_.id} && !members.is_joint()) core_->Campaign();
  Settle(now);
}

void Driver::Turn(Inbox* inbox, absl::Time now, bool tick) {
  TakeInbox(inbox, now);
  inbox->Clear();
  if (tick) {
    if (status_.observes) core_->SetFeederHints(env_.transport->FeederHints());
    core_->Tick();
    Expire(now);
    MaybeTruncate();
  }
  Settle(now);
}

void Driver::Inject(absl::FunctionRef<void(Core&)> input, absl::Time now) {
  input(*core_);
  Settle(now);
}

void Driver::TurnAfterFailure(Inbox* inbox, absl::Time now, bool tick) {
  for (Event& event : inbox->events) {
    if (auto* const offer = std::get_if<SnapshotOffer>(&event)) offer->decided(false);
    if (auto* const request = std::get_if<MembershipRequest>(&event)) request->done(Stopping());
    if (auto* const request = std::get_if<TransferRequest>(&event)) request->done(Stopping());
  }
  for (TransferRequest& transfer : std::exchange(transfers_, {})) transfer.done(Stopping());
  reads_.Add(&inbox->reads);
  inbox->Clear();
  if (tick) Expire(now);
}

void Driver::Stop(Inbox* inbox) {
  TurnAfterFailure(inbox, absl::InfinitePast(), /*tick=*/false);
  reads_.FailAll(Stopping());
}

void Driver::TakeInbox(Inbox* inbox, absl::Time now) {
  outstanding_appends_ -= inbox->appends_done;
  if (inbox->appended) core_->OnAppended(*inbox->appended);
  // Reports the applied index before handling events, because the core refuses a membership change until it knows that
  // the previous change is applied.
  if (inbox->applied > Index(0)) {
    core_->OnApplied(inbox->applied);
    if (inbox->applied >= truncation_checked_ + kTruncationCheckEntries) MaybeTruncate();
  }
  for (Event& event : inbox->events) TakeEvent(event, now);
  for (Message& message : inbox->messages) Step(std::move(message));
  for (PendingProposal& proposal : inbox->proposals) {
    if (proposal.deadline <= now) continue;
    proposal_bytes_ += proposal.payload.size();
    proposals_.push_back(std::move(proposal));
  }
  if (!inbox->reads.empty()) reads_.Add(&inbox->reads);
}

void Driver::TakeEvent(Event& event, absl::Time now) {
  const Overloaded handlers{
      [&](Fetched& fetched) { core_->OnFetched(fetched.follower, std::move(fetched.entries)); },
      [&](Unreachable& unreachable) { core_->OnUnreachable(unreachable.peer); },
      [](Reachable&) {},  // Nothing to do: Settle() sends the requests that waited for the connection.
      [&](PeerDied& died) { core_->OnPeerDied(died.peer); },
      [&](RoomChanged& changed) { core_->SetRoom(changed.room); },
      [&](MembershipRequest& request) {
        if (request.deadline <= now) return request.done(Late("a membership change"));
        request.done(core_->ProposeMembership(request.change, request.context));
      },
      [&](TransferRequest& request) {
        if (request.deadline <= now) return request.done(Late("a leadership transfer"));
        if (const absl::Status status = core_->TransferLeadership(request.target); !status.ok()) {
          return request.done(status);
        }
        transfers_.push_back(std::move(request));
      },
      [&](SnapshotSent& sent) {
        truncation_.OnSnapshotSent(sent.follower, sent.status, sent.last);
        core_->OnSnapshotSent(sent.follower, sent.status, sent.last);
      },
      // The next three events install a snapshot: first in the state machine, then the log, then the core.
      [&](SnapshotOffer& offer) { offer.decided(core_->OfferSnapshot(offer.from, offer.term, offer.meta)); },
      [&](StateInstalled& installed) { env_.host->QueueLogJob(LogReset{std::move(installed.meta)}); },
      [&](Installed& installed) {
        core_->OnSnapshotInstalled(installed.meta);
        const EntryId last = installed.meta.last;
        KEEL_LOG_INFO("installed a snapshot",
                      {{"member", Hex(status_.id)}, {"index", last.index}, {"term", last.term}});
      },
      [&](LogTruncated& truncated) {
        core_->OnLogTruncated(truncated.through);
        truncating_ = false;
      },
  };
  std::visit(handlers, event);
}

void Driver::Step(Message message) {
  if (const absl::Status status = core_->Step(std::move(message)); !status.ok()) env_.host->OnRefused(status);
}

void Driver::Expire(absl::Time now) {
  reads_.OnTick(now);
  env_.waiters->Expire(now);
  std::erase_if(proposals_, [&](const PendingProposal& proposal) {
    if (proposal.deadline > now) return false;
    proposal_bytes_ -= proposal.payload.size();
    return true;
  });
  std::erase_if(transfers_, [&](TransferRequest& transfer) {
    if (transfer.deadline > now) return false;
    transfer.done(absl::DeadlineExceededError("the transfer target was not heard of as leader in time"));
    return true;
  });
}

void Driver::Settle(absl::Time now) {
  for (int rounds = 0;; ++rounds) {
    KEEL_CHECK_LT(rounds, kSettleRoundsMax) << "TakeReady never ends";
    core_->CopyStatus(&status_);
    env_.host->OnStatus(status_);
    NoteLeadership();
    if (status_.observes) NoteFeeder();
    if (!transfers_.empty()) FinishTransfers();
    if ((!proposals_.empty() || reads_.is_waiting()) && ReachesLeader()) {
      ProposeWaiting();
      while (const std::optional<ReadId> id = reads_.StartAttempt(now)) core_->ReadIndex(*id);
    }
    if (!core_->HasReady()) return;
    Execute(core_->TakeReady());
  }
}

// Executes the parts of a Ready in the order that ready.h prescribes.
void Driver::Execute(Ready ready) {
  if (ready.append) {
    for (const Entry& entry : ready.append->entries) {
      if (entry.type == EntryType::kMembership) env_.state_machine->OnMembershipAppended(entry);
      if (entry.type == EntryType::kCommand) env_.state_machine->OnCommandAppended(entry);
    }
  }
  if (!ready.messages.empty()) env_.transport->Send(std::move(ready.messages));
  const bool log_is_synced = !ready.append && (outstanding_appends_ == 0 || KEEL_MUTANT(kDriverSendsBeforeSync));
  if (log_is_synced) {
    if (!ready.messages_after_append.empty()) env_.transport->Send(std::move(ready.messages_after_append));
  } else if (ready.append || !ready.messages_after_append.empty()) {
    LogAppend append{.after = std::move(ready.messages_after_append)};
    if (ready.append) {
      append.ticket = ready.append->ticket;
      append.batch = {.hard_state = ready.append->hard_state, .entries = std::move(ready.append->entries)};
    }
    ++outstanding_appends_;
    env_.host->QueueLogJob(std::move(append));
  }
  if (ready.apply) env_.host->QueueApplyJob(*std::move(ready.apply));
  if (ready.install) env_.host->QueueApplyJob(*std::move(ready.install));
  for (const FetchWork& fetch : ready.fetches) env_.host->QueueFetch(fetch);
  for (const SnapshotWork& snapshot : ready.snapshots) {
    truncation_.OnSnapshotStarted(snapshot.follower, status_.applied);
    env_.transport->SendSnapshot(snapshot.follower, snapshot.term);
  }
  for (const ReadResult& result : ready.reads) reads_.OnResult(result);
  if (!ready.feeds.empty()) env_.transport->Send(std::move(ready.feeds));
}

// Returns whether requests can be sent to the leader now. This member often hears from a new leader before it has
// connected to that leader, and a request forwarded without a connection would be lost.
bool Driver::ReachesLeader() const {
  return status_.leader == status_.id || (status_.leader != kNobody && env_.transport->Reaches(status_.leader));
}

void Driver::ProposeWaiting() {
  while (!proposals_.empty()) {
    std::vector<Payload> payloads;
    size_t bytes = 0;
    for (const PendingProposal& proposal : proposals_) {
      if (!payloads.empty() && bytes + proposal.payload.size() > kProposeBytesMax) break;
      bytes += proposal.payload.size();
      payloads.push_back(proposal.payload);
    }
    const size_t count = payloads.size();
    // If the core has no leader or is at its limit, the proposals wait for a later turn or for their deadline.
    if (!core_->Propose(std::move(payloads)).ok()) return;
    proposal_bytes_ -= bytes;
    proposals_.erase(proposals_.begin(), proposals_.begin() + static_cast<std::ptrdiff_t>(count));
  }
}

// Answers the leadership transfers whose outcome is known.
void Driver::FinishTransfers() {
  std::erase_if(transfers_, [&](TransferRequest& transfer) {
    if (status_.leader == transfer.target) {
      transfer.done(absl::OkStatus());
      return true;
    }
    // Keeps waiting during the transfer, and while no leader is known, because the target may still win.
    if (status_.transfer_target == transfer.target || status_.leader == kNobody) return false;
    transfer.done(absl::UnavailableError("leadership was not handed over"));
    return true;
  });
}

void Driver::NoteLeadership() {
  const Leadership now{status_.role, status_.term, status_.leader};
  if (now == announced_) return;
  const Leadership before = std::exchange(announced_, now);
  const bool has_new_leader = now.leader != kNobody && (now.leader != before.leader || now.term != before.term);
  if (now.role == Role::kLeader && before.role != Role::kLeader) {
    KEEL_LOG_INFO("became leader at term", {{"member", Hex(status_.id)}, {"term", now.term}});
  }
  if (has_new_leader) {
    KEEL_LOG_INFO("elected leader", {{"member", Hex(status_.id)}, {"leader", Hex(now.leader)}, {"term", now.term}});
  } else if (before.leader != kNobody && now.leader == kNobody) {
    KEEL_LOG_INFO("lost leader", {{"member", Hex(status_.id)}, {"leader", Hex(before.leader)}, {"term", now.term}});
  }
  env_.state_machine->OnLeadership(now.role, now.term, now.leader);
  if (has_new_leader) reads_.OnLeaderChange();
}

void Driver::NoteFeeder() {
  if (std::exchange(logged_loop_, status_.feed_loop) != status_.feed_loop && status_.feed_loop != kNobody) {
    KEEL_LOG_WARN("the configured feeders form a loop; this observer takes the log from another member",
                  {{"member", Hex(status_.id)}, {"configured-feeder", Hex(status_.feed_loop)}});
  }
  const MemberId before = std::exchange(logged_feeder_, status_.feeder);
  if (before == status_.feeder) return;
  if (before != kNobody) {
    KEEL_LOG_INFO("left a feeder",
                  {{"member", Hex(status_.id)}, {"feeder", Hex(before)}, {"reason", status_.feeder_reason}});
  }
  if (status_.feeder != kNobody) {
    KEEL_LOG_INFO("chose a feeder", {{"member", Hex(status_.id)}, {"feeder", Hex(status_.feeder)}});
  }
}

void Driver::MaybeTruncate() {
  core_->CopyStatus(&status_);
  truncation_checked_ = status_.applied;
  if (truncating_) return;
  // Chooses how far to truncate the log. Entries are kept for an observer only while it catches up after a snapshot, so
  // that it does not need another snapshot.
  core_->CopyFollowers(&receivers_);
  for (const FollowerStatus& observer : core_->fed_observers()) receivers_.push_back(observer);
  const std::optional<Index> through =
      truncation_.Choose(status_, receivers_, core_->ReplicatedEverywhere(), env_.state_machine->DurableApplied(),
                         [this](Index index) { return env_.store->BytesAfter(index); });
  if (!through) return;
  truncating_ = true;
  env_.host->QueueLogJob(LogTruncate{*through});
}

}  // namespace keel::raft
