#pragma once

// The one place that executes a Ready. The driver decides the order of sends, appends, applies and installs, holds
// proposals, reads and transfers until they can go on or expire, and chooses when to truncate the log.
//
// The driver has no threads, clock or locks. Each turn (one pass of the Raft loop) takes an Inbox and the time, and
// hands jobs (jobs.h) to the Host. The results of the jobs come back in a later Inbox.
//
// Thread-compatible. Not reentrant: a Host method must queue its results instead of calling the driver.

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
  // Runs the driver's jobs. No method may block. Jobs of one kind must run in the order in which they were queued.
  class Host {
   public:
    virtual ~Host() = default;
    virtual void QueueLogJob(LogJob job) = 0;
    virtual void QueueApplyJob(ApplyJob job) = 0;
    virtual void QueueFetch(const FetchWork& work) = 0;
    // Reports the core's new status before the driver issues any message, job or callback that results from the change.
    virtual void OnStatus(const CoreStatus& /*status*/) {}
    // Called when Core::Step refuses a message. On kDataLoss the member must stop.
    virtual void OnRefused(const absl::Status& /*why*/) {}
  };

  // These objects must outlive the driver, which calls only their non-blocking methods.
  struct Environment {
    Host* host = nullptr;
    Transport* transport = nullptr;
    const StableStore* store = nullptr;
    StateMachine* state_machine = nullptr;
    ReadWaiters* waiters = nullptr;
  };

  Driver(const NodeOptions& options, InitialState initial, const Environment& environment);
  // Makes an independent copy. REQUIRES: no read or transfer waits in `other`, because callbacks cannot be copied.
  Driver(const Driver& other, const Environment& environment);

  // Runs the first pass of the Raft loop. If this member is the only voter, it elects itself here.
  void Start(absl::Time now);
  // Runs one pass of the Raft loop, and empties `inbox`. `tick` says that one NodeOptions::tick has passed.
  void Turn(Inbox* inbox, absl::Time now, bool tick);
  // Like Turn(), but calls `input` directly on the core. Tests use this to force an election or inject a message.
  void Inject(absl::FunctionRef<void(Core&)> input, absl::Time now);
  // Replaces Turn() once the member has failed. Refuses requests, lets reads expire, and starts no job.
  void TurnAfterFailure(Inbox* inbox, absl::Time now, bool tick);
  // Fails all waiting requests with Stopping(), except reads that have their read index. This must be the last call.
  void Stop(Inbox* inbox);

  const Core& core() const { return *core_; }
  // Returns the core's status as of the end of the last Turn().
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
  // Passes waiting requests to the core, and executes each Ready until the core produces no more.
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
  Leadership announced_;  // The leadership last reported to the state machine.
  MemberId logged_feeder_ = kNobody;
  MemberId logged_loop_ = kNobody;
  TruncationPolicy truncation_;
  ReadBatcher reads_;
  // The host bounds these two queues by refusing new requests.
  std::deque<PendingProposal> proposals_;  // These wait for a leader, or until the core accepts more.
  std::vector<TransferRequest> transfers_;
  size_t proposal_bytes_ = 0;
  size_t outstanding_appends_ = 0;  // LogAppend jobs that have not completed.
  bool truncating_ = false;
  Index truncation_checked_;
  std::vector<FollowerStatus> receivers_;  // A buffer that MaybeTruncate() reuses.
};

}  // namespace keel::raft
