#pragma once

// Keeps the promise of leases: renews them while somebody asks, proposes their end when nobody does. Deadlines live on
// the leader's monotonic clock; a member that does not lead forwards to the one that does. README.md says how deadlines
// survive a change of leader.

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "base/clock.h"
#include "base/scheduler.h"
#include "proto/renewals.pb.h"
#include "raft/node.h"
#include "server/cluster/lease_calls.h"
#include "server/cluster/proposer.h"
#include "server/store/lease/expiry_hook.h"
#include "server/store/lease/lease_table.h"
#include "storage/state/state_store.h"

namespace keel::server {

using LeaseAddresses = std::map<storage::LeaseId, std::string>;

// Thread-safe.
class LeaseKeeper : public LeaseTarget {
 public:
  struct Options {
    absl::Duration election_timeout = absl::Seconds(1);
    absl::Duration check_interval = absl::Milliseconds(500);
    // One entry at a time. More of them end a storm sooner; other writes wait for an entry to be applied.
    size_t expiries_per_entry_max = 50;
    // Remaining TTLs are put into the log this often, for leases much longer than it; zero: never.
    absl::Duration checkpoint_interval = absl::Minutes(5);
    // Renewals and look-ups in progress; beyond it errors::kTooManyRequests. Look-ups are refused from half of it on.
    size_t calls_max = 100000;
    Scheduler* scheduler = &Scheduler::Real();
  };

  static std::unique_ptr<LeaseKeeper> Create(const Options& options, raft::MemberId self, const Clock* clock,
                                             storage::StateStore* store);
  // Before Start().
  virtual void SetExpiryHook(ExpiryHook* /*hook*/) {}
  // Before Start(). All three are stopped, and call nobody back any more, before this is destroyed.
  virtual void Attach(raft::Node* node, Proposer* proposer, LeaseForwarder* forwarder) = 0;
  // Starts the expiry loop. Stop() is idempotent and blocks until it has ended; calls in progress, and later ones, get
  // kUnavailable errors::kStopped.
  virtual void Start() = 0;
  virtual void Stop() = 0;

  // Smallest TTL granted, in seconds: ceil(1.5 * election timeout).
  virtual int64_t minimum_ttl() const = 0;

  // Renews for its full TTL and answers it; 0: no such lease (also when it has expired and its end is on the way; the
  // answer then waits for that end). A quorum records the renewal first. Forwards when not leader.
  // kUnavailable errors::kNoLeader, errors::kTimedOut; kUnknown errors::kLeadershipUnconfirmed.
  virtual void Renew(storage::LeaseId id, absl::Time deadline,
                     absl::AnyInvocable<void(absl::StatusOr<int64_t>)> done) = 0;

  virtual void TimeToLive(storage::LeaseId id, absl::Time deadline,
                          absl::AnyInvocable<void(absl::StatusOr<LeaseTimeToLive>)> done) = 0;

  // Returns nullopt unless this member leads and the lease exists. It asks no quorum.
  virtual std::optional<LeaseTable::Facts> Find(storage::LeaseId /*id*/) const { return std::nullopt; }

  // Remembers that a client has granted or renewed the lease through this member.
  virtual void NoteClient(storage::LeaseId /*id*/, const std::string& /*address*/) {}
  // Asks all members for the latest client of each lease. It leaves out what only a member out of reach knows.
  virtual void FindClients(const std::vector<storage::LeaseId>& /*ids*/,
                           absl::AnyInvocable<void(LeaseAddresses)> done) {
    done({});
  }

  // Fails if this member leads, and has for a long time ended no lease although one is due.
  virtual absl::Status CheckExpiry() const { return absl::OkStatus(); }

  // All ids; on the leader by remaining time, soonest first.
  virtual std::vector<storage::LeaseId> Leases() const = 0;

  // Renewals that this member has answered as the leader so far.
  virtual uint64_t renewals() const = 0;

  // --- From the apply thread, after the commit of the change; and from raft events.
  virtual void OnGranted(const storage::LeaseRecord& lease) = 0;
  virtual void OnRevoked(storage::LeaseId id) = 0;
  // The log has got an entry that may revoke or bar the lease. No member has applied it yet if this member leads.
  virtual void OnEndAppended(storage::LeaseId /*id*/, raft::Index /*index*/) {}
  // The same for the lease that a key is on.
  virtual void OnEndOfKeyAppended(const std::string& /*key*/, raft::Index /*index*/) {}
  virtual void OnStateReplaced() = 0;  // A snapshot was installed.
  // A new leader continues the deadlines that a quorum knows. Other leases get their TTL plus one election timeout.
  virtual void OnLeadership(raft::Role role, raft::Term term, raft::MemberId leader) = 0;
};

}  // namespace keel::server
