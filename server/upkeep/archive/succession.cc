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

// This sums up the branch of one cluster that has served last.
struct Life {
  uint64_t id = 0;
  FileList files;
  joining::LoadedState loaded;  // It is empty unless the files show from where the cluster was restored.
  absl::Time began;
  absl::Time ended;
  int64_t highest = 0;
  uint64_t last_index = 0;
  uint64_t last_write = 0;
  bool has_accounts = false;
  bool is_unused = false;                 // No client has written to it since its restore, not even to users or leases.
  bool has_known_end = true;              // No later file is unusable, and no other branch has writes that it has lost.
  bool is_given_up = false;               // The operator has accepted that the last cluster lacks it.
  std::vector<std::string> choices = {};  // These flags restore it, or a branch with writes that it has lost.

  bool has_had_keys() const { return highest > 1; }
};

// Returns true if `state` is from this cluster, or from a copy of its directories.
bool IsRelated(const joining::LoadedState& state, const Life& life) {
  return std::ranges::any_of(life.files, [&state](const ArchiveFile* file) {
    const std::vector<uint64_t>& members = file->header.origin.member_directories;
    return std::ranges::find_first_of(members, state.directory_ids()) != members.end();
  });
}

// A backup may be from a drill or an older copy. Those have the same directory ids, but other leaders.
bool IsFromFilesOf(const joining::LoadedState& state, const Life& life) {
  const auto has_term = [&term = state.archived_term()](const ArchiveFile* file) {
    return file->header.last.position.term == term.term() && file->header.leader_process == term.leader_process();
  };
  return state.has_archived_term() && IsRelated(state, life) && std::ranges::any_of(life.files, has_term);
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
  const bool has_own_files = end != absl::InfinitePast();
  return absl::StrCat("--history=", IdText(id), has_own_files ? absl::StrCat(" (until ", TimeText(end), ")") : "");
}

// REQUIRES: the history has a usable file.
Life LifeOf(const History& history, const History& last, const Catalog& catalog) {
  const FileList files = UsableFilesOf(history);
  const ArchiveFile* const end = std::ranges::max(files, {}, EndIndex);
  std::vector<std::string> lost;
  for (const Branch& branch : history.branches) {
    if (branch.is_rival || branch.awaits_consent(catalog.losses)) lost.push_back(ChoiceText(branch.id, branch.until));
  }
  const joining::Past past = LastPastOf(history);
  Life life{.id = history.id,
            .files = files,
            .loaded = past.loaded(),
            .began = std::min(BeginOfHistory(history), BeginTime(std::ranges::min(files, {}, BeginTime))),
            .ended = LastMomentOf(history).time,
            .highest = HighestRevisionOf(history),
            .last_index = EndIndex(end),
            .last_write = LastWriteIndexOf(end->header),
            .has_accounts = past.has_accounts(),
            .is_unused = past.has_loaded() && HasNoWriteAfter(past.loaded().index(), files),
            .has_known_end = history.files.back().name.last_index <= EndIndex(end) && lost.empty(),
            .is_given_up = IsAccepted(catalog.losses, last.cluster_id, end->header),
            .choices = lost};
  // A restore refuses the history's own id while it has lost writes.
  life.choices.push_back(ChoiceText(lost.empty() ? history.id : IdOfKeptBranch(history), life.ended));
  return life;
}

// Returns true if the state has all that its cluster had at this index and revision. A state from behind a later skip
// is from a recovery or a drill, which may have given writes up.
bool Reaches(const joining::LoadedState& state, uint64_t index, int64_t revision) {
  return state.index() >= index && state.revision() >= revision && state.revision() - revision < kSkippedRevisionsMin;
}

// Returns true if `life` has loaded all writes of `other`.
bool Continues(const Life& life, const Life& other) {
  return IsFromFilesOf(life.loaded, other) && other.has_known_end &&
         Reaches(life.loaded, other.last_write, other.highest);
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
          (Outlasts(life, other) || Continues(life, other) || (other.is_given_up && last.has_had_keys())))
        settled.push_back(&other);
    }
  }
  return settled;
}

// Returns true if both were restored from one cluster, and `life` from no earlier state than `other`.
bool HasLoadedAsMuch(const Life& life, const Life& other) {
  const auto& ids = life.loaded.directory_ids();
  return std::ranges::find_first_of(ids, other.loaded.directory_ids()) != ids.end() &&
         Reaches(life.loaded, other.loaded.index(), other.loaded.revision());
}

// A restored cluster to which no client has written matters only if no other one has what it has loaded.
bool IsSpareCopy(const Life& life, const std::vector<Life>& lives, const std::vector<const Life*>& settled) {
  if (!life.is_unused || !life.has_known_end) return false;
  return std::ranges::any_of(lives, [&](const Life& other) {
    if (IsRelated(life.loaded, other))
      return other.last_index >= life.loaded.index() && other.highest >= life.loaded.revision();
    // Two unused copies must not stand in for each other.
    return (!other.is_unused || absl::c_linear_search(settled, &other)) && HasLoadedAsMuch(other, life);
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
    if (!history.is_abandoned && !UsableFilesOf(history).empty()) lives.push_back(LifeOf(history, last, catalog));
  }
  const auto own = std::ranges::find(lives, last.id, &Life::id);
  if (own == lives.end()) return absl::OkStatus();  // The restore says that it has no usable file.
  const std::vector<const Life*> settled = FindSettled(*own, lives);
  std::vector<std::string> choices;
  for (const Life& life : lives) {
    const bool matters = life.has_had_keys() || life.has_accounts;
    if (!matters || absl::c_linear_search(settled, &life) || IsSpareCopy(life, lives, settled)) continue;
    choices.insert(choices.end(), life.choices.begin(), life.choices.end());
  }
  if (choices.empty()) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat(
      "the cluster ", IdText(last.id), " has written last, but ",
      own->has_had_keys() ? "has served for less than a day since another one ended" : "has never had a key",
      ". It may lack the writes of another cluster, as after a rehearsal or a start by mistake. A restore keeps the "
      "writes of only one, so compare them with `keelctl archive status`. The last one ",
      own->is_unused && settled.size() == 1 ? "has taken no write" : "may have writes that the others lack",
      "; to keep it, add --repeat-restore for one start. To keep another one instead, restore one member with `keelctl "
      "restore --advance-revision` and ",
      absl::StrJoin(choices, " or "), ", and let the others join it"));
}

}  // namespace keel::server::archive
