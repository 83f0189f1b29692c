#pragma once

// Implements all of a Node except scheduling. A subclass decides when the passes of the Raft loop (turns) and the
// workers' steps run: on threads in a member (node.cc), or as events in simulation.

#include <atomic>
#include <functional>
#include <mutex>
#include <span>
#include <vector>

#include "raft/applied_waiters.h"
#include "raft/driver.h"
#include "raft/failure.h"
#include "raft/mailbox.h"
#include "raft/node.h"

namespace keel::raft {

class NodeBase : public Node, protected Driver::Host {
 public:
  absl::Status Propose(Payload payload, absl::Time deadline) override;
  void ProposeMembership(MembershipChange change, Payload context, absl::Time deadline, ChangeDone done) override;
  void TransferLeadership(MemberId target, absl::Time deadline, ChangeDone done) override;
  void ReadIndex(absl::Time deadline, ReadDone done) override;
  void WaitApplied(Index index, absl::Time deadline, ReadDone done) override;
  void Deliver(std::vector<Message> messages) override { DeliverFrom(messages); }
  void ReportUnreachable(MemberId peer) override { mailbox_.PushEvent(Unreachable{peer}); }
  void ReportReachable(MemberId peer) override { mailbox_.PushEvent(Reachable{peer}); }
  void ReportPeerDied(MemberId peer) override { mailbox_.PushEvent(PeerDied{peer}); }
  void ReportSnapshotSent(MemberId follower, const absl::Status& status, EntryId last) override {
    mailbox_.PushEvent(SnapshotSent{follower, status, last});
  }
  void ReportRoom(Room room) override { mailbox_.PushEvent(RoomChanged{room}); }
  void OfferSnapshot(MemberId from, Term term, const SnapshotMeta& meta, std::function<void(bool)> decided) override;

  NodeStatus status() const override;
  Outages outages() const override;
  Term term() const override { return Term(term_.load(std::memory_order_acquire)); }
  MemberId leader() const override { return MemberId(leader_.load(std::memory_order_acquire)); }
  Index applied() const override { return Index(applied_.load(std::memory_order_acquire)); }
  Index commit() const override { return Index(commit_.load(std::memory_order_acquire)); }
  Index commit_bound() const override { return Index(commit_bound_.load(std::memory_order_acquire)); }
  absl::Duration raft_time() const override { return ticks_.load(std::memory_order_relaxed) * options_.tick; }

 protected:
  // Takes the same arguments as Node::Start.
  NodeBase(const NodeOptions& options, InitialState initial, StableStore* store, Transport* transport,
           StateMachine* state_machine, std::function<void(absl::Status)> on_fatal);

  // Like Deliver(), but takes a span. Moves from `messages`.
  void DeliverFrom(std::span<Message> messages);

  // Called after this thread has posted to the mailbox. The subclass must arrange a call of Turn().
  virtual void OnArrival(ProducerThread producer) = 0;

  // --- Passes of the Raft loop. These calls must not overlap.
  void FirstTurn(absl::Time now);
  // Moves the mailbox's contents to the next Turn()'s inbox. Returns the number of messages, proposals and reads.
  size_t CollectInputs();
  void Turn(absl::Time now, bool tick);
  // REQUIRES: the mailbox is closed.
  void LastTurn();
  // Copies the driver's state to where other threads read it.
  void Publish(bool ticked);

  // --- The workers' steps. The log writer's step is WriteAndReport().
  // Applies one group of entries or installs one snapshot. Returns how many jobs it finished. After a failure it drops
  // all jobs.
  size_t ApplyAndReport(std::span<ApplyJob> jobs);
  void FetchAndReport(const FetchWork& work);
  // Returns whether the job is short enough to run on the Raft loop's thread (StateMachine::IsQuick).
  bool IsQuick(const ApplyJob& job) const;

  void OnStatus(const CoreStatus& status) override;
  void OnRefused(const absl::Status& why) override;

  const NodeOptions options_;
  StableStore& store_;
  Transport& transport_;
  StateMachine& state_machine_;
  Failure failure_;
  Mailbox mailbox_;
  AppliedWaiters waiters_;
  Driver driver_;  // Only the Raft loop uses the driver.

 private:
  template <typename Request>
  void PushRequest(Request request);

  Inbox inbox_;  // Empty between passes of the Raft loop, and kept to reuse its memory.
  std::atomic<uint64_t> applied_;
  std::atomic<uint64_t> term_ = 0;
  std::atomic<uint64_t> leader_ = 0;
  std::atomic<uint64_t> commit_ = 0;
  std::atomic<uint64_t> commit_bound_ = 0;
  std::atomic<int64_t> ticks_ = 0;
  std::atomic<size_t> pending_proposals_ = 0;
  std::atomic<size_t> pending_proposal_bytes_ = 0;
  std::atomic<size_t> pending_reads_ = 0;     // The reads that have no read index yet.
  std::atomic<size_t> pending_requests_ = 0;  // Membership changes and transfers without an answer.
  std::atomic<uint64_t> refused_messages_ = 0;
  mutable std::mutex status_mu_;
  NodeStatus status_;  // Guarded by status_mu_.
  Outages outages_;    // Guarded by status_mu_.
};

}  // namespace keel::raft
