#pragma once

// The one way to the data, for every front end and recipe. Errors are those of base/errors.h.

#include <memory>
#include <optional>
#include <utility>
#include <vector>
#include "base/scheduler.h"
#include "server/store/auth/auth_options.h"
#include "server/store/checked_view.h"
#include "server/store/checked_watch.h"
#include "server/store/guard/client_limits.h"
#include "server/store/guard/request_guard.h"
#include "server/store/guard/stream_monitor.h"
#include "server/store/handlers.h"
#include "server/store/lease/expiry_hook.h"
#include "server/store/read/revision_times.h"
#include "server/store/state_facts.h"

namespace keel::server {

// Thread-safe. No verb blocks. Its life cycle is Start(), Stop(), the end of the node and the front ends, and Join().
class Store {
 public:
  struct Options {
    // A stream that requires a leader ends after three of these without one.
    absl::Duration election_timeout = absl::Seconds(1);
    int read_threads = 2;  // Execute range reads, so that neither raft nor apply waits for a disk.
    ReplyBudget::Options replies = {};
    AuthOptions auth = {};
    ClientLimits limits = {};
    Scheduler* scheduler = &Scheduler::Real();    // Runs reads, and the recipes.
    std::optional<uint64_t> seed = std::nullopt;  // Chooses lease ids; nullopt: by chance.
  };

  // `member` outlives the store. Its node may be missing until Start().
  Store(const Member* member, const Options& options);
  ~Store();

  // --- Requests. Each is admitted, checked, limited and audited.

  // Carries out a read, a transaction, or any other request of handlers.h.
  template <typename Request, typename Response>
  void Execute(const Caller& caller, const Request& request, Response* response, Done done) {
    auto work = [this, &request, response](const Caller& checked, Done end) {
      Handle(parts_, checked, request, response, std::move(end));
    };
    Guard(caller, TermsOf(NeedsOf(request), request, response), work, std::move(done));
  }

  void Execute(const Caller& caller, FamilyRequest request, absl::AnyInvocable<void(absl::StatusOr<FamilyReply>)> done);

  // Does the same for a request that the store does not know, such as a recipe's. `work` takes the steps below.
  void Guard(const Caller& caller, RequestTerms terms, RequestWork work, Done done) {
    RunGuarded(parts_, caller, std::move(terms), std::move(work), std::move(done));
  }

  // --- Streams. The requests that they carry go through Execute().

  // Admits a stream. It counts against its caller's share, and the store may end it, until the handle is destroyed.
  absl::StatusOr<std::shared_ptr<void>> AdmitStream(const Caller& caller, CallClass call_class,
                                                    std::weak_ptr<OpenStream> stream);
  std::unique_ptr<CheckedWatch> OpenWatch(const Caller& caller, CheckedWatch::Hooks hooks);

  // --- Steps of guarded work, and of the member's own. Each is checked against the caller's rights of that moment.

  // Sends a command through the log, within the request timeout.
  void Propose(const Caller& caller, command::Command command, Proposer::Done done);
  absl::Status Authorize(const Caller& caller, const Needs& needs) const;
  // Returns the keys below `prefix` as this member has them now, for its own work.
  CheckedView Look(const std::string& prefix) const;
  // Confines `view` to `prefix` and to what the caller may read. Both pointers outlive the result.
  CheckedView Confine(const storage::ReadView* view, const std::string& prefix, const Caller* caller) const;
  StateFacts facts() const;
  // Returns this member's state, of which the caller must reveal no more than `needs` names. It is not for layers.
  absl::StatusOr<const storage::StateStore*> Read(const Caller& caller, const Needs& needs) const;
  // Calls `attempt` on a reader thread, within the request timeout. It must check what it reveals. If the
  // reply's share of memory refuses to grow, `attempt` must return, and may be called again with a larger share.
  void View(Caller caller, Consistency consistency, ViewAttempt attempt, Done done) const;
  // Waits, within the request timeout, until Read() shows all that was committed before this call.
  void Barrier(Done done) const;
  // Waits, for as long as the caller does, until Read() shows all that this member knew before its last start.
  void AwaitStarted(const Caller& caller, Done done) const;

  // --- For recipes and front ends.

  // Call it before the lease keeper starts. The hook outlives the keeper's stop.
  void SetExpiryHook(ExpiryHook* hook);
  // Gives a grant an id, if it has none, and at least the minimum TTL.
  void CompleteGrant(etcdserverpb::LeaseGrantRequest* grant) const;
  void FillHeader(int64_t revision, etcdserverpb::ResponseHeader* header) const;
  // Returns false while the state may be far behind, after a start or without a leader.
  bool IsFollowing() const;
  uint64_t leader() const;  // Zero if none is known.
  bool IsLeader() const;
  absl::Duration TimeWithoutLeader() const;  // Zero while a leader is known.
  // Returns nullopt unless this member leads and the lease exists.
  std::optional<LeaseTable::Facts> FindLease(storage::LeaseId id) const;
  // See LeaseKeeper::FindClients().
  void FindLeaseClients(const std::vector<storage::LeaseId>& ids, absl::AnyInvocable<void(LeaseAddresses)> done) const;
  // Checks that the cluster version allows command::LeaseBar.
  void RequireLeaseBars(Done done) const;
  const RevisionTimes& revision_times() const;
  const Clock& clock() const { return clock_; }
  Scheduler* scheduler() const;

  // --- For its owner.

  void Start();
  // New requests get errors::kStopped; so do open streams, within a second. Requests in progress end with their
  // proposal or read. Idempotent; blocks.
  void Stop();
  // Waits for the reads that are under way, before the state is closed.
  void Join();

  ReplyBudget::Stats reply_stats() const;
  std::vector<api::NamespaceStatus> namespaces() const { return NamespaceStatuses(parts_); }

 private:
  struct Impl;
  const std::unique_ptr<Impl> impl_;
  const StoreParts& parts_;
  const Clock& clock_;
};

}  // namespace keel::server
