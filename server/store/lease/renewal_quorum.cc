#include "server/store/lease/renewal_quorum.h"

#include <algorithm>
#include <utility>

#include "raft/mutant.h"
#include "raft/quorum.h"

namespace keel::server {
namespace {

// Once a quorum has answered, the survey waits this long for the other voters. They may remember renewals that a
// restarted voter has lost.
constexpr absl::Duration kSurveyPatience = absl::Milliseconds(40);
// The most unanswered calls to one voter. A voter that lags by more is left out of the round.
constexpr int kRecordsInFlightMax = 16;

std::set<raft::MemberId> AllVoters(const raft::Membership& membership) {
  std::set<raft::MemberId> voters(membership.voters.begin(), membership.voters.end());
  voters.insert(membership.outgoing_voters.begin(), membership.outgoing_voters.end());
  return voters;
}

}  // namespace

struct RenewalQuorum::Round {
  raft::Membership membership;
  raft::Index membership_index;
  std::map<raft::MemberId, bool> answers;
  bool confirms = true;
  absl::AnyInvocable<void(Outcome)> done;  // Null once called.
};

RenewalQuorum::RenewalQuorum(const Parts& parts, raft::Term term, absl::Time state_loaded, absl::Duration timeout)
    : parts_(parts),
      term_(term),
      timeout_(timeout),
      started_(parts.clock->Now()),
      survey_(std::in_place, LeaderStatus(), state_loaded) {}

// Returns Raft's status, with the index of an applied membership taken from the state, where all members agree on it.
// Raft knows that index only if it has seen the entry since the last restart.
raft::CoreStatus RenewalQuorum::LeaderStatus() const {
  raft::CoreStatus status = parts_.node->status().core;
  if (status.membership_index <= status.applied)
    status.membership_index = raft::Index(parts_.store->membership().index);
  return status;
}

std::optional<RenewalSurvey> RenewalQuorum::PollSurvey(const std::function<void()>& on_answer) {
  const absl::Time now = parts_.clock->Now();
  std::set<raft::MemberId> missing;
  raft::MemberId self;
  {
    absl::MutexLock lock(&mutex_);
    self = survey_->leader().id;
    missing = AllVoters(survey_->leader().membership);
    if (missing == std::set{self}) missing.clear();  // A sole voter records no renewals, so there is nobody to ask.
    std::erase_if(missing,
                  [this](raft::MemberId id) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) { return survey_->HasAnswered(id); });
    if (missing.empty() || now - started_ >= (survey_->HasQuorum() ? kSurveyPatience : timeout_)) {
      horizon_ = std::min(survey_->horizon(), now);
      horizon_membership_ = survey_->leader().membership_index;
      return std::exchange(survey_, std::nullopt);
    }
    std::erase_if(missing, [this](raft::MemberId id)
                               ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) { return !surveying_.insert(id).second; });
  }
  peer::RecallRenewalsRequest request;
  request.set_cluster_id(parts_.store->cluster_id());
  request.set_term(term_.value());
  for (const raft::MemberId id : missing) {
    auto answered = [this, keep = shared_from_this(), id,
                     on_answer](absl::StatusOr<peer::RecallRenewalsResponse> response) {
      if (absl::IsUnimplemented(response.status())) response.emplace();
      {
        absl::MutexLock lock(&mutex_);
        surveying_.erase(id);
        if (!response.ok() || !survey_.has_value()) return;
        survey_->Add(id, *response, parts_.clock->Now());
      }
      on_answer();
    };
    request.set_to(id.value());
    if (id == self) {
      answered(parts_.memory->Recall(request));
    } else {
      parts_.peers->RecallRenewals(id, request, started_ + timeout_, std::move(answered));
    }
  }
  return std::nullopt;
}

void RenewalQuorum::Record(const std::vector<storage::LeaseId>& ids, absl::AnyInvocable<void(Outcome)> done) {
  raft::CoreStatus status = LeaderStatus();
  const std::set<raft::MemberId> voters = AllVoters(status.membership);
  // A sole voter records nothing. Another member can lead only after a membership change, which invalidates earlier
  // records.
  if (voters.size() == voters.count(status.id)) {
    const bool leads = status.role == raft::Role::kLeader && status.term == term_;
    return done(leads ? Outcome::kConfirmed : Outcome::kRecorded);
  }
  const absl::Time now = parts_.clock->Now();
  if (std::exchange(horizon_membership_, status.membership_index) != status.membership_index) horizon_ = now;

  peer::RecordRenewalsRequest request;
  request.set_cluster_id(parts_.store->cluster_id());
  request.mutable_horizon()->set_term(term_.value());
  request.mutable_horizon()->set_membership_index(status.membership_index.value());
  request.mutable_horizon()->set_age(AgeOf(horizon_, now));
  request.set_commit(parts_.node->commit_bound().value());
  for (const storage::LeaseId id : ids) request.add_lease_ids(id.value());

  const auto round = std::make_shared<Round>(Round{.membership = std::move(status.membership),
                                                   .membership_index = status.membership_index,
                                                   .done = std::move(done)});
  if (KEEL_MUTANT(kRenewWithoutQuorum)) round->membership = {.voters = {status.id}};
  for (const raft::MemberId id : voters) {
    request.set_to(id.value());
    bool lags = false;
    {
      absl::MutexLock lock(&mutex_);
      lags = ++in_flight_[id] > kRecordsInFlightMax;
    }
    if (id == status.id) {
      OnRecorded(round.get(), id, parts_.memory->Record(request));
    } else if (lags) {
      OnRecorded(round.get(), id, absl::ResourceExhaustedError("too many calls are unanswered"));
    } else {
      parts_.peers->RecordRenewals(id, request, now + timeout_,
                                   [quorum = shared_from_this(), round, id](const absl::Status& result) {
                                     quorum->OnRecorded(round.get(), id, result);
                                   });
    }
  }
}

void RenewalQuorum::OnRecorded(Round* round, raft::MemberId member, const absl::Status& status) {
  absl::ReleasableMutexLock lock(&mutex_);
  --in_flight_[member];
  if (round->done == nullptr) return;
  // A member of version 0.1 records no renewals, but counts for the quorum. That is safe, because the next leader
  // treats it like a restarted member, which may have forgotten renewals.
  const bool keeps_no_record = absl::IsUnimplemented(status);
  if (keeps_no_record) round->confirms = false;
  round->answers[member] = status.ok() || keeps_no_record;
  const raft::VoteOutcome tally = raft::TallyVotes(round->membership, [round](raft::MemberId id) {
    const auto answer = round->answers.find(id);
    return answer == round->answers.end() ? std::nullopt : std::optional(answer->second);
  });
  if (tally == raft::VoteOutcome::kPending) return;
  Outcome outcome = Outcome::kFailed;
  if (tally == raft::VoteOutcome::kWon) {
    announced_ = round->membership_index;
    outcome = round->confirms ? Outcome::kConfirmed : Outcome::kRecorded;
  }
  auto done = std::exchange(round->done, nullptr);
  lock.Release();
  done(outcome);
}

void RenewalQuorum::AnnounceHorizon() {
  const raft::Index membership = LeaderStatus().membership_index;
  {
    absl::MutexLock lock(&mutex_);
    if (announced_ == membership) return;
  }
  Record({}, [](Outcome) {});
}

}  // namespace keel::server
