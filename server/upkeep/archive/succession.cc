#include "server/upkeep/archive/succession.h"

#include <algorithm>
#include <utility>
#include "absl/strings/str_cat.h"
#include "server/upkeep/archive/branches.h"
#include "server/upkeep/archive/contest.h"
#include "server/upkeep/archive/file_facts.h"

namespace keel::server::archive {
namespace {

absl::Time BeginOfHistory(const History& history) {
  absl::Time begin = absl::InfiniteFuture();
  for (const ArchiveFile* const file : UsableFilesOf(history)) begin = std::min(begin, file->header.first.time);
  return begin;
}

bool HasHadKeys(const History& history) { return HighestRevisionOf(history) > 1; }

// A branch that a recovery has given up may have higher indexes, but has lower revisions.
const ArchiveFile* FurthestFileOf(const History& history) {
  return std::ranges::max(UsableFilesOf(history), {},
                          [](const ArchiveFile* file) { return std::pair(EndRevision(file), EndIndex(file)); });
}

bool BeginsWithAllOf(const History& history, const History& other) {
  const Position& end = FurthestFileOf(other)->header.last.position;
  const Position& begin = std::ranges::min(UsableFilesOf(history), {}, FirstIndex)->header.first.position;
  if (begin.index < end.index || begin.revision < end.revision) return false;
  // The first base may be from behind the restore's skip of revisions, which hides how many it has loaded.
  const joining::Past past = LastPastOf(history);
  const auto skip =
      std::ranges::find_if(past.consents(), [&end](auto& each) { return each.revision() > end.revision; });
  return skip == past.consents().end() || skip->kept_revision() >= end.revision;
}

// Clients reconnect and write by themselves, so a write does not show that a cluster was meant. A day of use does.
bool HasTakenPlaceOf(const History& history, const History& other) {
  if (&history == &other || !HasHadKeys(history)) return false;
  const absl::Time alone_since = std::max(BeginOfHistory(history), LastMomentOf(other).time);
  return LastMomentOf(history).time >= alone_since + kContestedFor || BeginsWithAllOf(history, other);
}

}  // namespace

absl::Status CheckIsLast(const History& last, const Catalog& catalog) {
  const absl::Time begin = BeginOfHistory(last);
  for (const History& other : catalog.histories) {
    if (BeginOfHistory(other) == absl::InfiniteFuture() && !other.is_cold()) {
      return absl::FailedPreconditionError(
          absl::StrCat("no file of the cluster ", IdText(other.id),
                       " can be read, and it may have written last; see `keelctl archive "
                       "status`, and bring those files back, or move them away to give their writes up"));
    }
    // Clocks differ by a little. A cluster that has begun with all the other one's entries has lost none.
    const bool continues = last.files.front().name.last_index >= other.files.back().name.last_index;
    const absl::Duration skew = continues ? kClockSkewMax : absl::ZeroDuration();
    if (BeginOfHistory(other) >= begin || begin + skew >= LastMomentOf(other).time) continue;
    return absl::FailedPreconditionError(
        absl::StrCat("the clusters ", IdText(other.id), " and ", IdText(last.id),
                     " have written into the archive at the same time, or their clocks disagree; choose one with "
                     "`keelctl archive status`, restore one member with `keelctl restore --history`, and let the "
                     "others join it"));
  }
  return absl::OkStatus();
}

absl::Status CheckPassesOverNone(const History& last, const Catalog& catalog) {
  const History* passed = nullptr;
  for (const History& other : catalog.histories) {
    const auto replaces = [&other](const History& each) { return HasTakenPlaceOf(each, other); };
    if (&other == &last || !HasHadKeys(other) || std::ranges::any_of(catalog.histories, replaces)) continue;
    if (HasHadKeys(last) && IsAccepted(catalog.losses, last.cluster_id, FurthestFileOf(other)->header)) continue;
    if (passed == nullptr || HighestRevisionOf(other) > HighestRevisionOf(*passed)) passed = &other;
  }
  if (passed == nullptr) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat(
      "the cluster ", IdText(last.id), " has written last, but ",
      HasHadKeys(last) ? "has served for less than a day since the cluster "
                       : "has never had a key, unlike the cluster ",
      IdText(passed->id),
      ", whose writes it may lack, as after a rehearsal or a start by mistake; compare them with `keelctl archive "
      "status`. To keep those writes, restore one member with `keelctl restore --advance-revision --history=",
      IdText(passed->id), "`, and let the others join it. To give them up, add --repeat-restore for one start"));
}

}  // namespace keel::server::archive
