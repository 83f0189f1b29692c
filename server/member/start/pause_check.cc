#include "server/member/start/pause_check.h"

#include <algorithm>
#include <utility>
#include "server/cluster/peer/ancestry.h"

namespace keel::server {
namespace {

constexpr int kPausesMax = 256;

// An observer inherits no ancestry from a leader, but has that of the member which has admitted it.
joining::Ancestry WithSponsors(const joining::Record& record, joining::Ancestry ancestry) {
  for (const joining::Pause& pause : record.pauses()) {
    if (pause.has_ancestry()) ancestry = MergeAncestries(pause.ancestry(), ancestry);
  }
  return ancestry;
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
    if (!pauses[2].has_passed_over() && pauses[1].has_passed_over())
      *pauses[2].mutable_passed_over() = pauses[1].passed_over();
    pauses.DeleteSubrange(1, 1);
  }
  joining::Pause& pause = *record->add_pauses();
  pause.set_from(absl::ToUnixMicros(from));
  pause.set_held_index(held_index);
}

void BeginFirstPause(const joining::Standing* sponsor, std::optional<EarlierClusters> earlier,
                     joining::Record* record) {
  record->clear_pauses();
  if (sponsor == nullptr && !earlier.has_value()) return;
  BeginPause(absl::UnixEpoch(), sponsor != nullptr ? sponsor->applied_index() : 0, record);
  joining::Pause& pause = *record->mutable_pauses(0);
  if (earlier.has_value()) {
    pause.set_founding_flag(earlier->founding_flag);
    pause.set_loaded_revision(earlier->loaded_revision);
  }
  if (sponsor == nullptr) return;
  pause.set_ends_by_joining(true);
  *pause.mutable_ancestry() = sponsor->ancestry();
}

bool PrecedesOutages(const joining::Pause& pause) { return pause.ends_by_joining() || pause.founding_flag() != 0; }

void EndPause(absl::Time until, const archive::Position& resumed, joining::Record* record) {
  if (!IsPaused(*record)) return;
  joining::Pause& pause = *record->mutable_pauses()->rbegin();
  pause.set_until(absl::ToUnixMicros(until));
  pause.set_index(resumed.index);
  pause.set_term(resumed.term);
  pause.set_revision(resumed.revision);
}

std::optional<joining::PassedOver> LastFinding(const joining::Record& record) {
  const auto last = std::find_if(record.pauses().rbegin(), record.pauses().rend(),
                                 [](const joining::Pause& pause) { return pause.has_passed_over(); });
  return last != record.pauses().rend() ? std::optional(last->passed_over()) : std::nullopt;
}

void ForgetPauseOf(const joining::Rollback& rollback, const joining::Ancestry& ancestry, joining::Record* record) {
  if (rollback.is_unasked()) return;
  auto& pauses = *record->mutable_pauses();
  const auto is_outage = [&rollback, kept = KeptIndex(rollback, ancestry)](const joining::Pause& pause) {
    if (PrecedesOutages(pause)) return false;
    return pause.held_index() < rollback.index() && (pause.until() == 0 || pause.index() > kept);
  };
  pauses.erase(std::remove_if(pauses.begin(), pauses.end(), is_outage), pauses.end());
}

PauseCheck::PauseCheck(const joining::Record& record, Member member)
    : member_(std::move(member)), log_(WithSponsors(record, member_.ancestry), member_.consents) {
  for (const joining::Pause& pause : record.pauses()) {
    if (pause.has_passed_over()) standing_.push_back(NoteOf(pause.passed_over()));
    absl::Time from = absl::FromUnixMicros(pause.from());
    if (pause.ends_by_joining()) {
      const absl::Time known_from = FirstElectionAfter(log_.ancestry(), absl::UnixEpoch());
      from = pause.from() != 0 ? std::min(from, known_from) : known_from;
    }
    pauses_.push_back({from, absl::FromUnixMicros(pause.until()),
                       archive::Position{pause.index(), pause.term(), pause.revision()}, pause.held_index(),
                       pause.ends_by_joining(), pause.founding_flag(), pause.loaded_revision()});
  }
}

archive::LossNote PauseCheck::NoteOf(const joining::PassedOver& finding) const {
  return {cluster_id(), absl::FromUnixMicros(finding.since()), absl::FromUnixMicros(finding.archived_by()),
          finding.revision(), finding.process()};
}

std::vector<archive::LossNote> PauseCheck::MissingNotes(const archive::Catalog& catalog) const {
  std::vector<archive::LossNote> missing = standing_;
  std::erase_if(missing, [&catalog](const archive::LossNote& note) {
    return std::ranges::count(catalog.losses, note) > 0 || IsAccepted(catalog.losses, note);
  });
  return missing;
}

void PauseCheck::Confirm(uint64_t index, const joining::Ancestry& ancestry) {
  confirmed_index_ = index;
  log_ = archive::KnownLog(MergeAncestries(log_.ancestry(), ancestry), member_.consents);
}

std::optional<joining::PassedOver> PauseCheck::FindPassedOver(const archive::Catalog& catalog,
                                                              const archive::Pause& pause) const {
  const auto lacks = [this](const archive::FileHeader& file, absl::Time committed_by) {
    return log_.Lacks(file, committed_by, confirmed_index_);
  };
  // Clusters with other static flags may share the place, as they may at a founding whose archive can be read.
  std::optional<archive::Catalog> own;
  if ((pause.from == absl::UnixEpoch() || pause.ends_by_joining) && member_.has_static_flags) {
    std::erase_if(own.emplace(catalog).histories,
                  [this](const archive::History& history) { return history.cluster_id != cluster_id(); });
  }
  const archive::Catalog& files = own.has_value() ? *own : catalog;
  std::optional<archive::LossNote> lost = FindLostWrites(files, member_.origin, log_.ancestry(), pause, lacks);
  if (!lost.has_value()) return std::nullopt;
  // An election of this cluster separates two losses within one pause. The earlier one comes next.
  archive::Pause last_part = pause;
  last_part.from = std::max(pause.from, LastElectionBefore(log_.ancestry(), std::min(lost->archived_by, pause.until)));
  const std::optional<archive::LossNote> last =
      FindLostWrites(files, member_.origin, log_.ancestry(), last_part, lacks);
  if (last.has_value()) lost = last;
  joining::PassedOver passed;
  passed.set_revision(lost->revision);
  passed.set_process(lost->process);
  passed.set_since(absl::ToUnixMicros(std::min(last.has_value() ? last_part.from : pause.from, lost->since)));
  passed.set_archived_by(absl::ToUnixMicros(lost->archived_by));
  return passed;
}

bool PauseCheck::ShowsLoss(const archive::Catalog& catalog) const {
  return std::ranges::any_of(pauses_, [&](const auto& pause) { return FindPassedOver(catalog, pause).has_value(); });
}

bool PauseCheck::ShowsNewLoss(const archive::Catalog& catalog) const {
  return std::ranges::any_of(pauses_, [&](const archive::Pause& pause) {
    const std::optional<joining::PassedOver> found = FindPassedOver(catalog, pause);
    return found.has_value() && std::ranges::none_of(standing_, [&](const archive::LossNote& note) {
             return note.archived_by >= std::min(absl::FromUnixMicros(found->archived_by()), pause.until) &&
                    !IsAccepted(catalog.losses, note);
           });
  });
}

bool PauseCheck::Conclude(const archive::Catalog& catalog, joining::Record* record) const {
  bool has_news = false;
  int64_t later_revision = 0;  // A recovery without this member shows in all pauses before it, and counts for the last.
  for (auto pause = record->mutable_pauses()->rbegin(); pause != record->mutable_pauses()->rend(); ++pause) {
    if (pause->has_passed_over() && IsAccepted(catalog.losses, NoteOf(pause->passed_over()))) {
      pause->clear_passed_over();
      has_news = true;
    }
    const auto compared = std::ranges::find(pauses_, absl::FromUnixMicros(pause->until()), &archive::Pause::until);
    const auto found = compared != pauses_.end() ? FindPassedOver(catalog, *compared) : std::nullopt;
    if (!found.has_value() || (found->archived_by() > pause->until() && found->revision() == later_revision)) continue;
    later_revision = found->revision();
    // Files of the pause may arrive late. Those of a side that goes on writing would never end.
    const auto reach = [](const joining::PassedOver& each) { return std::pair(each.archived_by(), each.revision()); };
    const bool has_grown = reach(*found) > reach(pause->passed_over()) && found->archived_by() <= pause->until();
    if (pause->has_passed_over() && !has_grown) continue;
    *pause->mutable_passed_over() = *found;
    has_news = true;
  }
  return has_news;
}

}  // namespace keel::server
