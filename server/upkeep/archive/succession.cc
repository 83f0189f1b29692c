#include "server/upkeep/archive/succession.h"

#include <algorithm>
#include <string>
#include <vector>
#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "server/upkeep/archive/branches.h"
#include "server/upkeep/archive/contest.h"
#include "server/upkeep/archive/file_facts.h"
#include "server/upkeep/archive/known_log.h"

namespace keel::server::archive {
namespace {

absl::Time BeginOfHistory(const History& history) {
  absl::Time begin = absl::InfiniteFuture();
  for (const ArchiveFile* const file : UsableFilesOf(history)) begin = std::min(begin, file->header.first.time);
  return begin;
}

// This sums up the branch of one cluster that has served last. No file names the data from which a cluster was
// restored, but the revisions show it: those behind a skip come from the clock, so only one cluster has them.
struct Life {
  uint64_t id = 0;
  absl::Time began;
  absl::Time ended;
  uint64_t first_index = 0;
  int64_t loaded = 0;  // It has begun with this revision.
  int64_t start = 0;   // It has served from this revision on, which is behind the skip of a restore.
  int64_t highest = 0;
  uint64_t last_write = 0;
  bool is_unused = false;                 // No client has written to it, not even to its users or leases.
  bool has_known_end = true;              // No later file is unusable, and no other branch has writes that it has lost.
  bool is_given_up = false;               // The operator has accepted that the last cluster lacks it.
  std::vector<std::string> choices = {};  // These flags restore it, or a branch with writes that it has lost.

  bool has_had_keys() const { return highest > 1; }
  bool is_idle() const { return highest == start; }
};

// The first base may be from before the restore's skip of revisions, or from behind it. A restore that keeps the leases
// makes no skip, and inherits that of one of the `earlier` clusters.
void NoteSkipOfRestore(const joining::Past& past, const std::vector<Life>& earlier, Life* life) {
  const auto skip = std::ranges::find(past.consents(), 0U, &joining::Rollback::id);
  if (skip == past.consents().end() || std::ranges::count(earlier, skip->revision(), &Life::start) > 0) return;
  life->loaded = skip->kept_revision();
  life->start = skip->revision();
}

// Returns true if the `files` show that no entry after `index` is a client's write. A member that has joined by a
// snapshot knows only the entries behind that.
bool HasNoWriteAfter(uint64_t index, const FileList& files) {
  for (const ArchiveFile* const file : files) {
    if (LastWriteIndexOf(file->header) <= index) index = std::max(index, EndIndex(file));
  }
  return index >= EndIndex(files.back());
}

std::string ChoiceText(uint64_t id, absl::Time end) {
  return absl::StrCat("--history=", IdText(id), " (until ", TimeText(end), ")");
}

// REQUIRES: the history has a usable file.
Life LifeOf(const History& history, const History& last, const Catalog& catalog, const std::vector<Life>& earlier) {
  const FileList files = UsableFilesOf(history);
  const Position& first = std::ranges::min(files, {}, FirstIndex)->header.first.position;
  const ArchiveFile* const end = std::ranges::max(files, {}, EndIndex);
  std::vector<std::string> lost;
  for (const Branch& branch : history.branches) {
    if (branch.is_rival || branch.awaits_consent(catalog.losses)) lost.push_back(ChoiceText(branch.id, branch.until));
  }
  Life life{.id = history.id,
            .began = std::min(BeginOfHistory(history), BeginTime(std::ranges::min(files, {}, BeginTime))),
            .ended = LastMomentOf(history).time,
            .first_index = first.index,
            .loaded = first.revision,
            .start = first.revision,
            .highest = HighestRevisionOf(history),
            .last_write = LastWriteIndexOf(end->header),
            .is_unused = HasNoWriteAfter(first.index, files),
            .has_known_end = history.files.back().name.last_index <= EndIndex(end) && lost.empty(),
            .is_given_up = IsAccepted(catalog.losses, last.cluster_id, end->header),
            .choices = lost};
  // A restore refuses the history's own id while it has lost writes.
  life.choices.push_back(ChoiceText(lost.empty() ? history.id : IdOfKeptBranch(history), life.ended));
  NoteSkipOfRestore(LastPastOf(history), earlier, &life);
  return life;
}

// Returns true if `life` has loaded all writes of `other`, and cannot have had that revision from one of the `rest`.
bool Continues(const Life& life, const Life& other, const std::vector<Life>& rest) {
  const auto fits_as_well = [&](const Life& third) {
    return &third != &life && &third != &other && third.began < life.began && third.start <= life.loaded &&
           (third.highest > other.highest || (third.highest == other.highest && !third.is_idle()));
  };
  return other.has_known_end && life.loaded >= other.highest && life.first_index >= other.last_write &&
         std::ranges::none_of(rest, fits_as_well);
}

// Clients reconnect and write by themselves, so a write does not show that a cluster was meant. A day of use does.
bool Outlasts(const Life& life, const Life& other) {
  return life.has_had_keys() && life.ended >= std::max(life.began, other.ended) + kContestedFor;
}

// Returns `last`, the clusters that it has taken the place of, those that they have, and so on.
std::vector<const Life*> FindSettled(const Life& last, const std::vector<Life>& lives) {
  std::vector<const Life*> settled = {&last};
  for (size_t next = 0; next < settled.size(); ++next) {
    const Life& life = *settled[next];
    for (const Life& other : lives) {
      if (!absl::c_linear_search(settled, &other) &&
          (Outlasts(life, other) || Continues(life, other, lives) || (other.is_given_up && last.has_had_keys())))
        settled.push_back(&other);
    }
  }
  return settled;
}

// A restored cluster to which no client has written matters only if no other one has what it has loaded.
bool IsSpareCopy(const Life& life, const std::vector<Life>& lives, const std::vector<const Life*>& settled) {
  if (!life.is_idle() || !life.is_unused || !life.has_known_end) return false;
  return std::ranges::any_of(lives, [&](const Life& other) {
    const bool is_earlier = other.began < life.began;
    if (is_earlier && other.highest == life.loaded) return true;
    // Without a skip, it may also be a quiet cluster whose writes are older than the retention.
    return life.loaded < life.start && &other != &life &&
           (!other.is_idle() || absl::c_linear_search(settled, &other)) &&
           (is_earlier ? other.highest : other.loaded) >= life.loaded;
  });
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
    return absl::FailedPreconditionError(absl::StrCat(
        "the clusters ", IdText(other.id), " and ", IdText(last.id),
        " have written into the archive at the same time, or their clocks disagree; choose one with "
        "`keelctl archive status`, restore one member with `keelctl restore --advance-revision --history`, and let the "
        "others join it"));
  }
  return absl::OkStatus();
}

absl::Status CheckPassesOverNone(const History& last, const Catalog& catalog) {
  Catalog separated{.histories = catalog.histories};
  SeparateBranches(&separated);
  std::vector<Life> lives;
  for (const History& history : separated.histories) {
    if (!history.is_abandoned && !UsableFilesOf(history).empty())
      lives.push_back(LifeOf(history, last, catalog, lives));
  }
  const auto own = std::ranges::find(lives, last.id, &Life::id);
  if (own == lives.end()) return absl::OkStatus();  // The restore says that it has no usable file.
  const std::vector<const Life*> settled = FindSettled(*own, lives);
  std::vector<std::string> choices;
  for (const Life& life : lives) {
    if (!life.has_had_keys() || absl::c_linear_search(settled, &life) || IsSpareCopy(life, lives, settled)) continue;
    choices.insert(choices.end(), life.choices.begin(), life.choices.end());
  }
  if (choices.empty()) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat(
      "the cluster ", IdText(last.id), " has written last, but ",
      own->has_had_keys() ? "has served for less than a day since another one ended" : "has never had a key",
      ". It may lack the writes of another cluster, as after a rehearsal or a start by mistake. A restore keeps the "
      "writes of only one, so compare them with `keelctl archive status`. The last one has changed ",
      own->is_idle() ? "no key" : "keys of its own",
      "; to keep it, add --repeat-restore for one start. To keep another one instead, restore one member with `keelctl "
      "restore --advance-revision` and ",
      absl::StrJoin(choices, " or "), ", and let the others join it"));
}

}  // namespace keel::server::archive
