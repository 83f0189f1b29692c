#include "raft/node_base.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/log.h"
#include "raft/divergence.h"

namespace keel::raft {
namespace {

// At most this many membership changes and leadership transfers may be pending.
constexpr size_t kRequestsMax = 1024;

void RaiseTo(std::atomic<uint64_t>* published, Index index) {
  uint64_t now = published->load(std::memory_order_relaxed);
  while (now < index.value() && !published->compare_exchange_weak(now, index.value(), std::memory_order_release)) {
  }
}

}  // namespace

NodeBase::NodeBase(const NodeOptions& options, InitialState initial, StableStore* store, Transport* transport,
                   StateMachine* state_machine, std::function<void(absl::Status)> on_fatal)
    : options_(options),
      store_(*store),
      transport_(*transport),
      state_machine_(*state_machine),
      failure_(std::move(on_fatal)),
      mailbox_({.items_max = options.mailbox_max, .bytes_max = options.mailbox_bytes_max},
               [this](ProducerThread producer) { OnArrival(producer); }),
      waiters_(initial.applied),
      driver_(options, std::move(initial), {this, transport, store, state_machine, &waiters_}),
      applied_(driver_.status().applied.value()) {
  NodeBase::OnStatus(driver_.status());
  Publish(/*ticked=*/true);
}

template <typename Request>
void NodeBase::PushRequest(Request request) {
  request.done = [this, done = std::move(request.done)](absl::Status status) mutable {
    pending_requests_.fetch_sub(1, std::memory_order_relaxed);
    done(std::move(status));
  };
  if (pending_requests_.fetch_add(1, std::memory_order_relaxed) >= kRequestsMax) {
    return request.done(absl::ResourceExhaustedError("too many membership changes are waiting"));
  }
  Event event = std::move(request);
  // NOLINTNEXTLINE(bugprone-use-after-move): the mailbox leaves a refused input untouched.
  if (!mailbox_.PushEvent(std::move(event))) std::get<Request>(event).done(Stopping());
}

absl::Status NodeBase::Propose(Payload payload, absl::Time deadline) {
  if (failure_.failed()) return Stopping();
  // `applied` and `commit` are loaded separately, so `applied` can be the larger. That counts as no lag.
  const uint64_t applied = this->applied().value();
  const uint64_t commit = commit_.load(std::memory_order_relaxed);
  if (commit > applied && commit - applied > options_.apply_lag_max) {
    return absl::ResourceExhaustedError("too many committed entries wait to be applied");
  }
  if (pending_proposals_.load(std::memory_order_relaxed) >= options_.mailbox_max ||
      pending_proposal_bytes_.load(std::memory_order_relaxed) >= options_.mailbox_bytes_max) {
    return absl::ResourceExhaustedError("too many proposals wait for a leader");
  }
  switch (mailbox_.PushProposal({.payload = std::move(payload), .deadline = deadline})) {
    case Mailbox::PushResult::kOk:
      return absl::OkStatus();
    case Mailbox::PushResult::kFull:
      return absl::ResourceExhaustedError("too many proposals are waiting");
    case Mailbox::PushResult::kClosed:
      break;
  }
  return Stopping();
}

void NodeBase::ReadIndex(absl::Time deadline, ReadDone done) {
  PendingRead read{.deadline = deadline, .done = std::move(done)};
  if (pending_reads_.load(std::memory_order_relaxed) >= options_.mailbox_max) {
    return read.done(absl::ResourceExhaustedError("too many reads wait for a leader"), Index(0));
  }
  const Mailbox::PushResult result = mailbox_.PushRead(std::move(read));
  if (result == Mailbox::PushResult::kOk) return;
  const bool full = result == Mailbox::PushResult::kFull;
  // NOLINTNEXTLINE(bugprone-use-after-move): the mailbox leaves a refused input untouched.
  read.done(full ? absl::ResourceExhaustedError("too many reads are waiting") : Stopping(), Index(0));
}

void NodeBase::WaitApplied(Index index, absl::Time deadline, ReadDone done) {
  std::vector<PendingRead> read;
  read.push_back({.deadline = deadline, .done = std::move(done)});
  waiters_.Add(index, std::move(read));
}

void NodeBase::ProposeMembership(MembershipChange change, Payload context, absl::Time deadline, ChangeDone done) {
  PushRequest(MembershipRequest{std::move(change), std::move(context), deadline, std::move(done)});
}

void NodeBase::TransferLeadership(MemberId target, absl::Time deadline, ChangeDone done) {
  PushRequest(TransferRequest{target, deadline, std::move(done)});
}

void NodeBase::DeliverFrom(std::span<Message> messages) {
  for (Message& message : messages) {
    auto* const forwarded = std::get_if<ForwardProposal>(&message.body);
    if (forwarded == nullptr) continue;
    const size_t refused =
        std::erase_if(forwarded->payloads, [this](const Payload& command) { return !state_machine_.Accepts(command); });
    if (refused == 0) continue;
    refused_messages_.fetch_add(refused, std::memory_order_relaxed);
    KEEL_LOG_WARN("refused commands that nobody could execute",
                  {{"member", absl::StrCat(absl::Hex(options_.core.id.value()))},
                   {"peer", absl::StrCat(absl::Hex(message.from.value()))},
                   {"commands", refused}});
  }
  // A full mailbox drops messages, as a network might.
  mailbox_.MoveMessages(messages);
}

void NodeBase::OfferSnapshot(MemberId from, Term term, const SnapshotMeta& meta, std::function<void(bool)> decided) {
  Event offer = SnapshotOffer{from, term, meta, std::move(decided)};
  // NOLINTNEXTLINE(bugprone-use-after-move): the mailbox leaves a refused input untouched.
  if (!mailbox_.PushEvent(std::move(offer))) std::get<SnapshotOffer>(offer).decided(false);
}

NodeStatus NodeBase::status() const {
  // Reads the applied index first, so that it never exceeds the commit index.
  const Index applied = this->applied();
  const Index commit = this->commit();
  std::lock_guard<std::mutex> lock(status_mu_);
  NodeStatus status = status_;
  // Uses the live indexes if they are newer, because the Raft loop publishes its status only at the end of a pass.
  status.core.applied = std::max(status.core.applied, applied);
  status.core.commit = std::max(status.core.commit, commit);
  return status;
}

Outages NodeBase::outages() const {
  std::lock_guard<std::mutex> lock(status_mu_);
  return outages_;
}

void NodeBase::FirstTurn(absl::Time now) {
  driver_.Start(now);
  Publish(/*ticked=*/false);
  std::lock_guard<std::mutex> lock(status_mu_);
  outages_ = Outages(options_.election_timeout(), now);
}

size_t NodeBase::CollectInputs() {
  mailbox_.Take(&inbox_);
  return inbox_.messages.size() + inbox_.proposals.size() + inbox_.reads.size();
}

void NodeBase::Turn(absl::Time now, bool tick) {
  if (failure_.failed()) return driver_.TurnAfterFailure(&inbox_, now, tick);
  if (tick) ticks_.fetch_add(1, std::memory_order_relaxed);
  driver_.Turn(&inbox_, now, tick);
  Publish(tick);
  if (tick && leader() != kNobody) {
    std::lock_guard<std::mutex> lock(status_mu_);
    outages_.NoteLeader(now);
  }
}

void NodeBase::LastTurn() {
  CollectInputs();
  driver_.Stop(&inbox_);
}

void NodeBase::Publish(bool ticked) {
  pending_proposals_.store(driver_.waiting_proposals(), std::memory_order_relaxed);
  pending_proposal_bytes_.store(driver_.waiting_proposal_bytes(), std::memory_order_relaxed);
  pending_reads_.store(driver_.waiting_reads(), std::memory_order_relaxed);
  std::lock_guard<std::mutex> lock(status_mu_);
  driver_.core().CopyStatus(&status_.core);
  // The followers' status is copied only once per tick, which is recent enough.
  if (ticked || status_.core.role != Role::kLeader) driver_.core().CopyFollowers(&status_.followers);
  status_.pending_proposals = driver_.waiting_proposals();
  status_.refused_messages = refused_messages_.load(std::memory_order_relaxed);
}

void NodeBase::OnStatus(const CoreStatus& status) {
  term_.store(status.term.value(), std::memory_order_release);
  leader_.store(status.leader.value(), std::memory_order_release);
  RaiseTo(&commit_bound_, status.commit_bound);
  RaiseTo(&commit_, status.commit);
}

void NodeBase::OnRefused(const absl::Status& why) {
  refused_messages_.fetch_add(1, std::memory_order_relaxed);
  KEEL_LOG_DEBUG("refused a message", {{"member", absl::StrCat(absl::Hex(options_.core.id.value()))}, {"error", why}});
  if (absl::IsPermissionDenied(why)) {
    KEEL_LOG_WARN("refused to take part in an election",
                  {{"member", absl::StrCat(absl::Hex(options_.core.id.value()))}, {"error", why}});
  }
  if (absl::IsDataLoss(why) || why == DivergedError()) failure_.Report(why);
}

size_t NodeBase::ApplyAndReport(std::span<ApplyJob> jobs) {
  if (failure_.failed()) return jobs.size();
  // Raises the commit index before installing a snapshot, so that no reader sees the new state with an older index.
  if (const auto* meta = std::get_if<SnapshotMeta>(&jobs.front())) RaiseTo(&commit_, meta->last.index);
  absl::StatusOr<ApplyProgress> progress =
      RunApplyJobs(jobs, {options_.apply_batch_bytes_max, options_.apply_batch_entries_max}, store_, &state_machine_);
  if (!progress.ok()) {
    failure_.Report(progress.status());
    return jobs.size();
  }
  if (progress->event) {
    mailbox_.PushEvent(*std::move(progress->event));
  } else {
    mailbox_.PostApplied(progress->applied);
  }
  applied_.store(progress->applied.value(), std::memory_order_release);
  waiters_.Advance(progress->applied);
  return progress->jobs;
}

void NodeBase::FetchAndReport(const FetchWork& work) {
  if (failure_.failed()) return;
  absl::StatusOr<Fetched> fetched = RunFetch(work, store_);
  if (!fetched.ok()) return failure_.Report(fetched.status());
  mailbox_.PushEvent(*std::move(fetched));
}

bool NodeBase::IsQuick(const ApplyJob& job) const {
  const auto* work = std::get_if<ApplyWork>(&job);
  return work != nullptr && !work->entries.empty() &&
         std::all_of(work->entries.begin(), work->entries.end(),
                     [this](const Entry& entry) { return state_machine_.IsQuick(entry); });
}

}  // namespace keel::raft
