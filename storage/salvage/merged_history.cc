#include "storage/salvage/merged_history.h"

#include <algorithm>
#include <bit>
#include <optional>
#include <set>

#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "base/string_view.h"
#include "storage/state/record_check.h"

namespace keel::storage {
namespace {

constexpr SourceSet SourceBit(size_t source) { return SourceSet{1} << source; }

}  // namespace

MergedHistory::MergedHistory(const std::vector<HistorySource>* sources, Revision last)
    : sources_(*sources), last_(last) {
  const ChangeId end{.revision = last + 1};
  std::set<ChangeId> bounds = {ChangeId(), end};
  for (const HistorySource& source : sources_) {
    bounds.insert({{.revision = source.state->compacted() + 1}, {.revision = source.state->current() + 1}});
    for (const ChangeRange& hole : source.state->holes()) bounds.insert({hole.from, hole.to});
  }
  for (auto from = bounds.find(ChangeId()); *from < end; ++from) {
    Stretch& stretch = stretches_.emplace_back(Stretch{.changes = {*from, *std::next(from)}});
    for (size_t i = 0; i < sources_.size(); ++i) {
      const DamagedState& state = *sources_[i].state;
      if (!state.Sees(*from) || !IsWitness(i)) continue;
      stretch.readers |= SourceBit(i);
      stretch.is_uncompacted |= from->revision > state.compacted();
    }
  }
}

bool MergedHistory::HasSameFounding(size_t source) const {
  const auto founding_of = [this](size_t each) -> std::optional<std::string> {
    const DamagedState& state = *sources_[each].state;
    if (const auto entry = state.meta().find(kBeginningKey); entry != state.meta().end()) return entry->second;
    return state.MayLack(kBeginningKey) ? std::nullopt : std::optional(std::string());  // Version 0.1 has none.
  };
  return founding_of(source).has_value() && founding_of(source) == founding_of(0);
}

// A state that is compacted beyond the end may lack a record that was still live then. One of another founding has
// been through a restore, which may have lost some.
bool MergedHistory::IsWitness(size_t source) const {
  return source == 0 || (sources_[source].state->compacted() <= last_ && HasSameFounding(source));
}

const MergedHistory::Stretch& MergedHistory::StretchOf(ChangeId change) const {
  return *std::ranges::upper_bound(stretches_, change, {}, [](const Stretch& each) { return each.changes.to; });
}

absl::Status MergedHistory::Walk(
    absl::FunctionRef<absl::Status(const RecordCursor&, const KeyValueFields&, SourceSet)> visit) const {
  std::vector<std::unique_ptr<RecordCursor>> cursors;
  cursors.reserve(sources_.size());
  for (const HistorySource& source : sources_) cursors.push_back(source.state->Records());
  while (true) {
    const RecordCursor* first = nullptr;
    for (const auto& cursor : cursors) {
      KEEL_RETURN_IF_ERROR(cursor->status());
      if (cursor->valid() && (first == nullptr || cursor->change() < first->change())) first = cursor.get();
    }
    if (first == nullptr || first->change().revision > last_) return absl::OkStatus();
    SourceSet holders = 0;
    for (size_t i = 0; i < cursors.size(); ++i) {
      if (!cursors[i]->valid() || cursors[i]->change() != first->change()) continue;
      holders |= SourceBit(i);
      if (cursors[i]->record().kv != first->record().kv) return OtherHistory(holders, first->change());
    }
    const std::optional<KeyValueFields> fields = DecodeKeyValue(first->record().kv);
    if (!fields.has_value()) return DamagedRecord(first->change(), "is damaged");
    KEEL_RETURN_IF_ERROR(visit(*first, *fields, holders));
    for (size_t i = 0; i < cursors.size(); ++i) {
      if ((holders & SourceBit(i)) != 0) cursors[i]->Next();
    }
  }
}

absl::Status MergedHistory::OtherHistory(SourceSet among, ChangeId change) const {
  return absl::FailedPreconditionError(absl::StrCat(sources_[std::countr_zero(among)].name, " and ",
                                                    sources_[std::bit_width(among) - 1].name,
                                                    " have different histories at revision ", change.revision.value(),
                                                    "; name only states of one cluster, and of one side of it"));
}

absl::StatusOr<MergedKeys> MergedHistory::FindLastChanges() const {
  MergedKeys merged;
  Revision reached(1);
  KEEL_RETURN_IF_ERROR(Walk([&](const RecordCursor& cursor, const KeyValueFields& fields, SourceSet holders) {
    const ChangeId change = cursor.change();
    const SourceSet lacking = StretchOf(change).readers & ~holders;
    LastChange& last = merged.keys[ToAbsl(fields.key)];
    // Compaction removes the records of a key in their order.
    const SourceSet keepers = last.holders & StretchOf(last.change).readers;
    for (size_t i = 0; i < sources_.size(); ++i) {
      const bool may_have_removed = change.revision <= sources_[i].state->compacted() && (keepers & SourceBit(i)) == 0;
      if ((lacking & SourceBit(i)) != 0 && !may_have_removed) return OtherHistory(holders | SourceBit(i), change);
    }
    if (change.revision > reached + 1 || (fields.version != 1 && cursor.record().previous != last.change))
      merged.whole_after = change.revision;
    reached = change.revision;
    last = {.change = change, .is_live = !cursor.record().tombstone && lacking == 0, .holders = holders};
    return absl::OkStatus();
  }));
  return merged;
}

absl::Status MergedHistory::ForEachLive(const MergedKeys& merged,
                                        absl::FunctionRef<absl::Status(ChangeId, const KeyValueFields&)> visit) const {
  return Walk([&](const RecordCursor& cursor, const KeyValueFields& fields, SourceSet /*holders*/) {
    const auto last = merged.keys.find(ToAbsl(fields.key));
    if (last == merged.keys.end()) return absl::UnavailableError("the files have changed while they were read");
    if (!last->second.is_live || last->second.change != cursor.change()) return absl::OkStatus();
    return visit({.revision = cursor.change().revision, .sub = cursor.change().sub}, fields);
  });
}

std::vector<ChangeRange> MergedHistory::LostChanges() const {
  std::vector<ChangeRange> lost;
  for (const Stretch& stretch : stretches_) {
    if (stretch.readers != 0) continue;
    if (lost.empty() || lost.back().to != stretch.changes.from) lost.push_back(stretch.changes);
    lost.back().to = stretch.changes.to;
  }
  return lost;
}

bool MergedHistory::MayBeDeleted(const LastChange& last) const {
  // A state that has the record, and can read the place of a deletion, has that too.
  const SourceSet keepers = last.holders & StretchOf(last.change).readers;
  return std::any_of(&StretchOf(last.change), stretches_.data() + stretches_.size(), [&](const Stretch& stretch) {
    if (stretch.is_uncompacted || (stretch.readers & keepers) != 0) return false;
    // Any key may have changed where all is lost. That says nothing about one which the first source has.
    return stretch.readers != 0 || (last.holders & SourceBit(0)) == 0;
  });
}

}  // namespace keel::storage
