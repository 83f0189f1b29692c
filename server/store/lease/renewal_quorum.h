#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/synchronization/mutex.h"
#include "server/store/lease/lease_keeper.h"
#include "server/store/lease/renewal_memory.h"
#include "server/store/lease/renewal_survey.h"

namespace keel::server {

// Shares lease renewal times with the voters during one leader's term. It first collects the times that they remember
// (the survey), then records new renewals on a quorum. LeaseKeeper's thread calls the methods; responses arrive on any
// thread.
class RenewalQuorum : public std::enable_shared_from_this<RenewalQuorum> {
 public:
  struct Parts {
    const Clock* clock = nullptr;
    const raft::Node* node = nullptr;
    const storage::StateStore* store = nullptr;
    LeaseForwarder* peers = nullptr;
    RenewalMemory* memory = nullptr;  // The leader's own memory of renewals.
  };

  // REQUIRES: the leader of `term` has applied an entry of that term. `timeout` limits the survey and each call.
  RenewalQuorum(const Parts& parts, raft::Term term, absl::Time state_loaded, absl::Duration timeout);

  // Asks the voters for the renewals that they remember, and returns nullopt while answers are pending. Call it every
  // few milliseconds and after each `on_answer`, until it returns a result.
  std::optional<RenewalSurvey> PollSurvey(const std::function<void()>& on_answer);

  enum class Outcome {
    kConfirmed,  // A quorum recorded the renewals and has not voted in a later term.
    kRecorded,   // The caller must still confirm leadership, because some voters do not record renewals.
    kFailed,
  };
  // Records the renewals of `ids` on a quorum. Also sends the horizon, the time since which all renewals have been
  // recorded. REQUIRES: PollSurvey() has returned a result.
  void Record(const std::vector<storage::LeaseId>& ids, absl::AnyInvocable<void(Outcome)> done);
  // Records the horizon on a quorum if not done yet, so that even leases that are never renewed keep their remaining
  // TTL under the next leader.
  void AnnounceHorizon();

 private:
  struct Round;
  raft::CoreStatus LeaderStatus() const;
  void OnRecorded(Round* round, raft::MemberId member, const absl::Status& status);

  const Parts parts_;
  const raft::Term term_;
  const absl::Duration timeout_;
  const absl::Time started_;
  // Only the lease keeper's job uses these fields.
  absl::Time horizon_;
  raft::Index horizon_membership_;

  absl::Mutex mutex_;
  std::optional<RenewalSurvey> survey_ ABSL_GUARDED_BY(mutex_);  // Set until the survey is over.
  std::set<raft::MemberId> surveying_ ABSL_GUARDED_BY(mutex_);
  std::map<raft::MemberId, int> in_flight_ ABSL_GUARDED_BY(mutex_);
  // The membership index for which a quorum has recorded the horizon.
  std::optional<raft::Index> announced_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace keel::server
