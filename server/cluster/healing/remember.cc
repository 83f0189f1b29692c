#include "server/cluster/healing/remember.h"

#include <algorithm>
#include <optional>
#include <utility>
#include "absl/algorithm/container.h"
#include "server/cluster/healing/findings.h"
#include "server/cluster/healing/known_urls.h"
#include "server/cluster/healing/other_cluster.h"
#include "server/cluster/healing/rivals.h"
#include "server/cluster/peer/ancestry.h"

namespace keel::server {
namespace {

using joining::Standing;

void RememberRecovery(const Situation& now, joining::Record* record) {
  if (HasUnfinishedRecovery(now) && IsOnlyVoter(now.own)) return;
  record->set_recovers(true);
  *record->mutable_recovery() = EndOfData(now.own);
  // A crash may have kept the last recovery from the layout, so that one is kept too.
  auto& former = *record->mutable_former_foundings();
  if (now.own.founding_id() == 0 || absl::c_linear_search(former, now.own.founding_id())) return;
  if (former.size() > 1) former.erase(former.begin());
  former.Add(now.own.founding_id());
}

// Only a doubtful heir may yet turn out to have a void recovery, so it is remembered in the place of the marks that
// last.
void RememberWinner(const Standing& own, const Survey& survey, const Decision& decision, joining::Record* record) {
  if (decision.is_superseded || decision.yields) {
    if (std::optional<joining::DoubtfulHeir> heir = FindDoubtfulHeir(own, survey); heir.has_value()) {
      *record->mutable_doubtful_heir() = *std::move(heir);
      return;
    }
  }
  if (decision.is_superseded) record->set_is_superseded(true);
  if (decision.witness.has_value()) {
    record->set_witness(decision.witness->name);
    record->set_witnessed_index(std::max(record->witnessed_index(), decision.witness->index));
  }
  if (decision.yields) record->set_has_yielded(true);
}

void RememberStart(const Situation& now, const Decision& decision, joining::Record* record) {
  record->set_was_forced(now.flags.forces);
  record->set_is_drill(now.flags.drills);
  record->set_last_name(now.own.name());
  if (!now.flags.joins) record->clear_is_new();
  record->clear_leaves();
  record->clear_may_have_successor();
  record->clear_refused_term();
  record->clear_is_superseded();
  record->clear_doubtful_heir();
  record->clear_is_outdated();
  record->clear_is_copy();
  record->clear_witness();
  record->clear_witnessed_index();
  record->clear_has_yielded();
  record->clear_stopped_for();
  record->clear_stopped_at();
  *record->mutable_ancestry() = now.own.ancestry();
  CutAncestry(decision.drops_fork ? 0 : now.own.last_index(), record->mutable_ancestry());
  if (decision.step == Decision::Step::kRecover) return RememberRecovery(now, record);
  if (!HasUnfinishedRecovery(now)) return;
  record->clear_recovery();
  auto& former = *record->mutable_former_foundings();
  former.erase(std::remove(former.begin(), former.end(), now.own.founding_id()), former.end());
}

}  // namespace

void Remember(const Situation& situation, const Survey& survey, const Decision& decision, joining::Record* record) {
  using enum Decision::Step;
  const Standing& own = situation.own;
  const bool has_token = !own.recovery_token().empty() && own.recovery_token() == situation.flags.recover;
  // A token that has been overruled must not fire later, when the member that spoke against it is away.
  if (has_token && decision.step == kRun && (own.waits() || situation.waited >= kPatienceTimeouts)) EndOutage(record);
  RememberWinner(own, survey, decision, record);
  RememberOtherCluster(situation, survey, record);
  // The start that follows must find the same peers, which the member may know only as callers.
  if (!own.waits() && decision.step != kRun) RememberPeers(survey, record);
  // An overruled flag must not fire later either.
  if (situation.flags.forces && decision.step == kRefuse && HasState(own)) record->set_was_forced(true);
  if (decision.step == kMarkCopy) record->set_is_copy(true);
  if (decision.step == kLeave) {
    if (record->is_superseded() || record->has_doubtful_heir() || own.is_outdated())
      record->set_may_have_successor(true);
    record->set_leaves(true);
    if (HasAdmittedState(own)) *record->mutable_former_data() = EndOfData(own);
    record->clear_former_peer_urls();
    for (const Standing& other : survey.answers) {
      if (other.cluster_id() == own.cluster_id()) record->mutable_former_peer_urls()->MergeFrom(other.peer_urls());
    }
  }
  if (own.waits() && (decision.step == kRun || decision.step == kRepair || decision.step == kRecover))
    RememberStart(situation, decision, record);
}

bool HasNewsToRemember(const Situation& situation, const Survey& survey, const Decision& decision,
                       const joining::Record& record) {
  joining::Record edited = record;
  Remember(situation, survey, decision, &edited);
  edited.set_witnessed_index(record.witnessed_index());
  return edited.SerializeAsString() != record.SerializeAsString();
}

joining::Record RecordAfterLeaving(const joining::Record& record) {
  joining::Record kept;
  kept.set_has_left(true);
  kept.set_may_have_successor(record.may_have_successor());
  *kept.mutable_former_peer_urls() = record.former_peer_urls();
  if (record.has_former_data()) *kept.mutable_former_data() = record.former_data();
  return kept;
}

}  // namespace keel::server
