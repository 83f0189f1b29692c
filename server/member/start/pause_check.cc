#include "server/member/start/pause_check.h"

#include <algorithm>
#include <utility>
#include "server/cluster/peer/ancestry.h"

namespace keel::server {
namespace {

constexpr int kPausesMax = 256;

void ErasePauses(joining::Record* record, absl::FunctionRef<bool(const joining::Pause&)> test) {
  auto& pauses = *record->mutable_pauses();
  pauses.erase(std::remove_if(pauses.begin(), pauses.end(), test), pauses.end());
}

}  // namespace

bool IsPaused(const joining::Record& record) {
  return !record.pauses().empty() && record.pauses().rbegin()->until() == 0;
}

void BeginPause(absl::Time from, uint64_t held_index, joining::Record* record) {
  if (IsPaused(*record)) return;
  if (auto& pauses = *record->mutable_pauses(); pauses.size() >= kPausesMax) {
    // A longer pause hides no write. The first one stays as it is, because it may be of another kind.
    pauses[2].set_from(std::min(pauses[1].from(), pauses[2].from()));
    pauses[2].set_held_index(pauses[1].held_index());
    pauses.DeleteSubrange(1, 1);
  }
  joining::Pause& pause = *record->add_pauses();
  pause.set_from(absl::ToUnixMicros(from));
  pause.set_held_index(held_index);
}

void BeginFirstPause(const joining::Standing* sponsor, joining::Record* record) {
  ForgetPauses(record);
  BeginPause(absl::UnixEpoch(), sponsor != nullptr ? sponsor->applied_index() : 0, record);
  if (sponsor == nullptr) return;
  record->mutable_pauses(0)->set_ends_by_joining(true);
  *record->mutable_pauses(0)->mutable_ancestry() = sponsor->ancestry();
}

void EndPause(absl::Time until, const archive::Position& resumed, joining::Record* record) {
  if (!IsPaused(*record)) return;
  joining::Pause& pause = *record->mutable_pauses()->rbegin();
  pause.set_until(absl::ToUnixMicros(until));
  pause.set_index(resumed.index);
  pause.set_term(resumed.term);
  pause.set_revision(resumed.revision);
}

void ForgetPauses(joining::Record* record) {
  record->clear_pauses();
  record->clear_passed_over();
}

void ForgetPausesBefore(const joining::Rollback& rollback, joining::Record* record) {
  if (rollback.is_unasked()) return;
  ErasePauses(record, [&rollback](const joining::Pause& pause) { return pause.held_index() < rollback.index(); });
  if (record->passed_over().held_index() < rollback.index()) record->clear_passed_over();
}

PauseCheck::PauseCheck(const joining::Record& record, Member member) : member_(std::move(member)) {
  if (record.has_passed_over()) standing_ = record.passed_over();
  const uint64_t consent_index = member_.rollback.is_unasked() ? 0 : member_.rollback.index();
  for (const joining::Pause& pause : record.pauses()) {
    member_.ancestry = MergeAncestries(pause.ancestry(), member_.ancestry);
    if (standing_.has_value() && pause.held_index() <= standing_->held_index()) continue;
    absl::Time from = absl::FromUnixMicros(pause.from());
    if (pause.ends_by_joining()) {
      const absl::Time known_from = FirstElectionFrom(member_.ancestry, consent_index);
      from = pause.from() != 0 ? std::min(from, known_from) : known_from;
    }
    pauses_.push_back({from, absl::FromUnixMicros(pause.until()),
                       archive::Position{pause.index(), pause.term(), pause.revision()}, pause.held_index(),
                       pause.ends_by_joining()});
  }
}

std::optional<archive::LossNote> PauseCheck::MissingNote(const archive::Catalog& catalog) const {
  if (!standing_.has_value()) return std::nullopt;
  const archive::LossNote note{.cluster_id = cluster_id(),
                               .since = absl::FromUnixMicros(standing_->since()),
                               .archived_by = absl::FromUnixMicros(standing_->archived_by()),
                               .revision = standing_->revision()};
  if (std::ranges::count(catalog.losses, note) > 0 || IsAccepted(catalog.losses, cluster_id(), note.archived_by))
    return std::nullopt;
  return note;
}

void PauseCheck::Confirm(uint64_t index, const joining::Ancestry& ancestry) {
  confirmed_index_ = index;
  member_.ancestry = MergeAncestries(member_.ancestry, ancestry);
}

std::optional<joining::PassedOver> PauseCheck::FindPassedOver(const archive::Catalog& catalog) const {
  const auto lacks = [this](const archive::FileHeader& file, absl::Time committed_by) {
    const raft::EntryId end{raft::Term(file.last.position.term), raft::Index(file.last.position.index)};
    return end.index.value() > confirmed_index_ || RulesOut(member_.ancestry, end, file.leader_process, committed_by);
  };
  // Clusters with other static flags may share the place, as they may at a founding whose archive can be read.
  archive::Catalog before_founding = catalog;
  std::erase_if(before_founding.histories, [this](const archive::History& history) {
    return member_.has_static_flags && history.cluster_id != cluster_id();
  });
  for (auto pause = pauses_.rbegin(); pause != pauses_.rend(); ++pause) {
    const std::optional<archive::Moment> lost =
        FindLostWrites(pause->from == absl::UnixEpoch() ? before_founding : catalog, member_.origin, *pause, lacks);
    if (!lost.has_value()) continue;
    // Other members may have archived further writes of that side, and may have served before this one.
    const absl::Time resumed = std::min(pause->until, FirstElectionAfter(member_.ancestry, lost->time));
    joining::PassedOver passed;
    passed.set_revision(lost->position.revision);
    passed.set_since(absl::ToUnixMicros(std::min(pause->from, lost->time)));
    passed.set_archived_by(absl::ToUnixMicros(std::max(lost->time, resumed)));
    passed.set_held_index(pause->held_index);
    return passed;
  }
  return std::nullopt;
}

void PauseCheck::Conclude(const archive::Catalog& catalog, joining::Record* record) const {
  // The pause goes with the finding, because the other side may still be writing.
  if (standing_.has_value() &&
      IsAccepted(catalog.losses, cluster_id(), absl::FromUnixMicros(standing_->archived_by()))) {
    ErasePauses(record, [this](const joining::Pause& pause) { return pause.held_index() == standing_->held_index(); });
    record->clear_passed_over();
  }
  if (const std::optional<joining::PassedOver> passed = FindPassedOver(catalog); passed.has_value())
    *record->mutable_passed_over() = *passed;
}

}  // namespace keel::server
