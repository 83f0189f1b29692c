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

// A leader's calls to the RenewalMemory of the voters, for one term: first the survey, then rounds that record
// renewals. The methods are called by the lease keeper's thread; answers arrive on any thread.
class RenewalQuorum : public std::enable_shared_from_this<RenewalQuorum> {
 public:
  struct Parts {
    const Clock* clock = nullptr;
    const raft::Node* node = nullptr;
    const storage::StateStore* store = nullptr;
    LeaseForwarder* peers = nullptr;
    RenewalMemory* memory = nullptr;  // The leader's own.
  };

  // REQUIRES: the leader of `term` has applied an entry of that term. `timeout` limits the survey and each call.
  RenewalQuorum(const Parts& parts, raft::Term term, absl::Time state_loaded, absl::Duration timeout);

  // Asks the voters that have not answered. To be repeated every few milliseconds, and after `on_answer`, until it
  // returns the survey.
  std::optional<RenewalSurvey> PollSurvey(const std::function<void()>& on_answer);

  enum class Outcome {
    kConfirmed,  // Recorded on a quorum that has not voted in a later term.
    kRecorded,   // Leadership has yet to be confirmed: the quorum includes members that keep no record.
    kFailed,
  };
  // Records the renewals of `ids`, and the horizon, on a quorum. REQUIRES: the survey is over.
  void Record(const std::vector<storage::LeaseId>& ids, absl::AnyInvocable<void(Outcome)> done);
  // Records the horizon unless a quorum has it, so that leases that are never renewed keep their time too.
  void AnnounceHorizon();

 private:
  struct Round;
  raft::CoreStatus LeaderStatus() const;
  void OnRecorded(Round* round, raft::MemberId member, const absl::Status& status);

  const Parts parts_;
  const raft::Term term_;
  const absl::Duration timeout_;
  const absl::Time started_;
  // The keeper's thread's.
  absl::Time horizon_;
  raft::Index horizon_membership_;

  absl::Mutex mutex_;
  std::optional<RenewalSurvey> survey_ ABSL_GUARDED_BY(mutex_);  // Until it is over.
  std::set<raft::MemberId> surveying_ ABSL_GUARDED_BY(mutex_);
  std::map<raft::MemberId, int> in_flight_ ABSL_GUARDED_BY(mutex_);
  std::optional<raft::Index> announced_ ABSL_GUARDED_BY(mutex_);  // The membership whose horizon a quorum has.
};

}  // namespace keel::server
