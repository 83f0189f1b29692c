#pragma once

// The one place that executes a Ready. The driver decides the order of sends, appends, applies and installs, holds
// proposals, reads and transfers until they can go on or expire, and chooses when to truncate the log.
//
// It has no threads, clock or locks: a turn takes an Inbox and the time, and hands jobs (jobs.h) to its Host. The
// results of the jobs come back in a later Inbox.
//
// Thread-compatible. Not reentrant: the host must queue whatever one of its calls leads to.

#include <deque>
#include <memory>
#include <optional>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/time/time.h"
#include "raft/core.h"
#include "raft/inbox.h"
#include "raft/jobs.h"
#include "raft/read_batcher.h"
#include "raft/transport.h"
#include "raft/truncation_policy.h"

namespace keel::raft {

// The answer to every request once the member stops or has failed.
inline absl::Status Stopping() { return absl::UnavailableError("the member is stopping"); }

class Driver {
 public:
  // No method may block. Jobs of one kind run in the order of the calls.
  class Host {
   public:
    virtual ~Host() = default;
    virtual void QueueLogJob(LogJob job) = 0;
    virtual void QueueApplyJob(ApplyJob job) = 0;
    virtual void QueueFetch(const FetchWork& work) = 0;
    // The core's status, before any message, job or callback that follows from it.
    virtual void OnStatus(const CoreStatus& /*status*/) {}
    // Core::Step has refused a message. kDataLoss: the member must end.
    virtual void OnRefused(const absl::Status& /*why*/) {}
  };

  // All outlive the driver, which calls only methods that do not block.
  struct Environment {
    Host* host = nullptr;
    Transport* transport = nullptr;
    const StableStore* store = nullptr;
    StateMachine* state_machine = nullptr;
    ReadWaiters* waiters = nullptr;
  };

  Driver(const NodeOptions& options, InitialState initial, const Environment& environment);
  // An independent copy. REQUIRES: no read or transfer waits in `other`, because callbacks cannot be copied.
  Driver(const Driver& other, const Environment& environment);

  // The first turn. The only voter of a group elects itself.
  void Start(absl::Time now);
  // Takes everything out of `inbox`. `tick`: one NodeOptions::tick has passed.
  void Turn(Inbox* inbox, absl::Time now, bool tick);
  // A turn whose input goes straight to the core, for scripts and searches that force an election or inject a message.
  void Inject(absl::FunctionRef<void(Core&)> input, absl::Time now);
  // The turn of a member that has failed: requests are refused, reads only expire, and no job is handed out.
  void TurnAfterFailure(Inbox* inbox, absl::Time now, bool tick);
  // The last turn: every request and every read without a read index gets Stopping().
  void Stop(Inbox* inbox);

  const Core& core() const { return *core_; }
  // As of the end of the last turn.
  const CoreStatus& status() const { return status_; }
  size_t waiting_proposals() const { return proposals_.size(); }
  size_t waiting_proposal_bytes() const { return proposal_bytes_; }
  bool is_appending() const { return outstanding_appends_ > 0; }
  size_t waiting_reads() const { return reads_.size(); }

 private:
  struct Leadership {
    Role role = Role::kFollower;
    Term term;
    MemberId leader = kNobody;
    bool operator==(const Leadership&) const = default;
  };

  void TakeInbox(Inbox* inbox, absl::Time now);
  void TakeEvent(Event& event, absl::Time now);
  void Step(Message message);
  void Expire(absl::Time now);
  // Gives the core what waits and executes what the core wants, until the core wants nothing.
  void Settle(absl::Time now);
  void Execute(Ready ready);
  bool ReachesLeader() const;
  void ProposeWaiting();
  void FinishTransfers();
  void NoteLeadership();
  void NoteFeeder();
  void MaybeTruncate();

  const Environment env_;
  const std::unique_ptr<Core> core_;
  CoreStatus status_;
  Leadership announced_;  // To the state machine.
  MemberId logged_feeder_ = kNobody;
  MemberId logged_loop_ = kNobody;
  TruncationPolicy truncation_;
  ReadBatcher reads_;
  // The host bounds these two queues by refusing new requests.
  std::deque<PendingProposal> proposals_;  // Waiting for a leader or for room.
  std::vector<TransferRequest> transfers_;
  size_t proposal_bytes_ = 0;
  size_t outstanding_appends_ = 0;  // LogAppend jobs that have not completed.
  bool truncating_ = false;
  Index truncation_checked_;
  std::vector<FollowerStatus> receivers_;  // Of MaybeTruncate(), kept for its memory.
};

}  // namespace keel::raft
