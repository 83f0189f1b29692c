#include "server/cluster/healing/restore_advice.h"

#include <algorithm>
#include <utility>
#include "absl/strings/str_cat.h"
#include "server/cluster/founding/founder.h"
#include "storage/state/beginning.h"

namespace keel::server {
namespace {

// Returns true if intact entries may lie behind damage in the log. Without a state a member does not look for them.
bool MayResume(const joining::Standing& member) {
  return member.resumes_after() != 0 || (member.log() == joining::Standing::DAMAGED && !HasState(member));
}

// Returns the member whose log would add most to a restore, or null if a token keeps as much, or the log does not reach
// beyond the entry `held`. Such a log lacks a sound state, or has intact entries behind its damage.
const joining::Standing* BestLogForRestore(const Fellows& fellows, uint64_t held) {
  const joining::Standing* const sound = fellows.Newest(
      [](const joining::Standing& each) { return each.state() == joining::Standing::SOUND && HasToken(each); });
  if (sound != nullptr) held = std::max(held, fellows.LastValidIndex(*sound));
  const auto reach = [&fellows](const joining::Standing* each) {
    if (!MayResume(*each)) return fellows.LastValidIndex(*each);
    return std::max({each->synced_index(), each->last_index(), each->resumes_after() + 1});
  };
  // The log that begins earliest wins a tie, because it can continue an older backup.
  const auto rank = [&reach](const joining::Standing* each) { return std::pair(reach(each), ~each->log_start()); };
  const joining::Standing* best = nullptr;
  for (const joining::Standing* const each : fellows.all()) {
    // Under an unpacked copy nothing tells how far the entries behind the damage go.
    const bool is_open_ended = each->resumes_after() != 0 && each->later_state_index() != 0;
    if (!HasLogForRestore(*each) || (reach(each) <= held && !is_open_ended)) continue;
    // Only the headers of the archive have been read, so a log that reaches as far may stand in for a damaged file.
    if (reach(each) < fellows.BestArchivist().archived_index()) continue;
    // A later term may have replaced the entries that this log has in excess.
    if (!MayResume(*each) && fellows.Newest([each](const joining::Standing& other) {
          return other.log() == joining::Standing::SOUND && other.last_term() > each->last_term();
        }) != nullptr)
      continue;
    if (best == nullptr || rank(each) > rank(best)) best = each;
  }
  return best;
}

// Returns the other members whose logs a restore needs beside that of `holder`: all that may fill its damage, or else
// the one that begins earliest. A member that has joined the cluster lacks the first entries.
std::vector<const joining::Standing*> FurtherLogsFor(const joining::Standing& holder, const Fellows& fellows) {
  std::vector<const joining::Standing*> further;
  for (const joining::Standing* const each : fellows.all()) {
    if (each == &holder || each->log() == joining::Standing::MISSING || each->is_outside() || each->is_outdated() ||
        each->founding_id() != holder.founding_id())
      continue;
    const bool leads_up = each->log() == joining::Standing::SOUND && each->last_index() >= holder.log_start();
    if (MayResume(holder)) {
      further.push_back(each);
    } else if (leads_up && each->log_start() < (further.empty() ? holder : *further.front()).log_start()) {
      further = {each};
    }
  }
  std::ranges::sort(further, {}, &joining::Standing::name);
  return further;
}

bool BeatsOtherRestores(uint64_t index, const Fellows& fellows) {
  return index > fellows.BestArchivist().archived_index() && fellows.RestoredBeyond(index) == nullptr;
}

// Returns the process that has lost its place with later writes than `best` and the archive hold, or null. `best` may
// be null.
const joining::Standing* BestFormerMember(const Fellows& fellows, const joining::Standing* best) {
  const joining::Standing* const former = fellows.NewestFormerMember(best != nullptr ? *best : *fellows.all().front());
  if (former == nullptr || (best != nullptr && LogEnd(former->former_data()) <= LogEnd(*best))) return nullptr;
  return BeatsOtherRestores(fellows.LastValidIndex(LogEnd(former->former_data())), fellows) ? former : nullptr;
}

// This is data that no member can run on, but which a restore takes in the place of a backup.
struct SetAsideData {
  std::string member;
  uint64_t index = 0;  // It is zero if there is no such data.
  std::string finding;
  std::string source;
};

SetAsideData BestSetAsideData(const Fellows& fellows) {
  const joining::Standing* const best = fellows.Newest(HasToken);
  SetAsideData data;
  if (const joining::Standing* const former = BestFormerMember(fellows, best); former != nullptr) {
    const bool is_in_place = former->is_outside() && HasAdmittedState(*former);
    data = {former->name(), former->former_data().last_index(), " has lost its place, but its data",
            is_in_place ? "the data directory" : "the newest folder former-*"};
  }
  const joining::Standing& keeper = *std::ranges::max(fellows.all(), {}, &joining::Standing::later_state_index);
  const uint64_t index = keeper.later_state_index();
  if (index <= std::max(data.index, best != nullptr ? fellows.LastValidIndex(*best) : 0) ||
      !BeatsOtherRestores(index, fellows))
    return data;
  return {keeper.name(), index, " keeps a later state, which", "the folder state/" + keeper.later_state_folder()};
}

// `log_holder` has a log that keeps more than any token, or is null.
void AdviseDamagedState(const Fellows& fellows, const joining::Standing* log_holder, WayOut* way) {
  const joining::Standing* const damaged = fellows.Newest(HasStateToSalvage);
  const bool is_only_source = fellows.Newest(HasToken) == nullptr && BeatsOtherRestores(1, fellows);
  if (damaged == nullptr || (log_holder == nullptr && !is_only_source)) return;
  std::vector<const joining::Standing*> further = fellows.all();
  std::erase_if(further, [damaged](const joining::Standing* each) {
    return each == damaged || each->founding_id() != damaged->founding_id() ||
           !(HasStateToSalvage(*each) || HasState(*each));
  });
  std::ranges::sort(further, {}, &joining::Standing::name);
  absl::StrAppend(&way->advice, HowToUseDamagedState(*damaged, further, log_holder), ". Only if that loses too much, ");
}

}  // namespace

bool HasStateToSalvage(const joining::Standing& member) {
  const bool has_remains = member.state() == joining::Standing::DAMAGED ||
                           member.state() == joining::Standing::DOUBTFUL ||
                           (member.state() == joining::Standing::MISSING && member.has_state_remains());
  return has_remains && !member.is_outside() && !member.is_outdated();
}

std::string HowToUseDamagedState(const joining::Standing& member, const std::vector<const joining::Standing*>& further,
                                 const joining::Standing* log_holder) {
  const bool has_log = member.log() != joining::Standing::MISSING;
  std::string how = absl::StrCat("run `keelctl snapshot restore` on the ", has_log ? "data directory" : "folder state",
                                 " of ", member.name(), ", with ");
  if (log_holder != nullptr && log_holder != &member)
    absl::StrAppend(&how, "--with-log for the directory of ", log_holder->name(), ", and ");
  how += "--fill-from for any backup";
  for (const joining::Standing* const other : further)
    absl::StrAppend(&how, " and for the directory of ", other->name());
  absl::StrAppend(&how, " ", kRestoreSection, ". That keeps what can still be read, and asks before it loses anything");
  return how;
}

bool HasLogForRestore(const joining::Standing& member) {
  return member.log() != joining::Standing::MISSING && !member.is_outside() && !member.is_outdated() &&
         (member.state() != joining::Standing::SOUND || member.resumes_after() != 0);
}

std::string HowToUseLog(const joining::Standing& member, const std::vector<const joining::Standing*>& further,
                        const joining::Standing& archivist) {
  std::string how = archivist.archived_index() == 0
                        ? "restore the newest backup"
                        : absl::StrCat("restore the --archive-dir of ", archivist.name(), ", or a later backup,");
  absl::StrAppend(&how, " with --with-log and the data directory of ", member.name());
  uint64_t start = member.log_start();
  for (const joining::Standing* const other : further) {
    absl::StrAppend(&how, ", and another --with-log and that of ", other->name());
    start = std::min(start, other->log_start());
  }
  absl::StrAppend(&how, " ", kRestoreSection, ". That keeps the ");
  if (member.resumes_after() != 0) {
    absl::StrAppend(&how, "writes behind the damage, if the backup or archive reaches entry ", member.resumes_after());
    return how;
  }
  absl::StrAppend(&how, "writes up to entry ", member.last_index());
  if (start > 1) {
    absl::StrAppend(&how, ", if the backup or archive reaches entry ", start);
  } else if (HaveSameOrigin(member.founding_id(), storage::EmptyBeginning())) {
    how += ", also without a backup, by `keelctl restore --with-log` alone";
  } else {
    how += ", if you have a backup, or the data from which the cluster was restored or imported";
  }
  if (MayResume(member))
    how += "; it keeps those behind the damage too, if any of these sources has the damaged entries";
  return how;
}

void AdviseBetterRestores(const Fellows& fellows, WayOut* way) {
  const std::vector<const joining::Standing*> archivists = fellows.Archivists();
  const auto has_successor = [](const joining::Standing* each) {
    return each->archive_has_later_history() && !each->archive_is_contested() && !each->archive_has_idle_recovery();
  };
  if (const auto archivist = std::ranges::find_if(archivists, has_successor); archivist != archivists.end()) {
    absl::StrAppend(&way->advice,
                    "look for members that are merely cut off, and for a cluster that has taken over on other hosts; "
                    "if that runs or can be started, disable "
                    "these members. Otherwise restore the --archive-dir of ",
                    (*archivist)->name(), " ", kRestoreSection,
                    ", which has later writes of another cluster or branch, or of those members. That loses the writes "
                    "which those lack, as "
                    "after the restore of an early backup. Only if `keelctl archive status` shows that you do not "
                    "want that cluster or branch, ");
  }
  const SetAsideData aside = BestSetAsideData(fellows);
  const joining::Standing* const restored = fellows.RestoredBeyond(aside.index);
  const joining::Standing* const holder =
      BestLogForRestore(fellows, restored != nullptr ? restored->applied_index() : aside.index);
  if (holder != nullptr) {
    absl::StrAppend(&way->advice, HowToUseLog(*holder, FurtherLogsFor(*holder, fellows), fellows.BestArchivist()));
    if (aside.index != 0 && aside.index >= std::max(holder->log_start(), holder->resumes_after()))
      absl::StrAppend(&way->advice, "; `keelctl snapshot restore` takes ", aside.source, " of ", aside.member,
                      " as such a backup");
    // Such a restore succeeds with the entries before the damage, and a damaged state may have far more.
    absl::StrAppend(&way->advice, ". Only if that fails, ",
                    MayResume(*holder) ? "or if it warns of later entries and the next step keeps more, " : "");
  }
  if (holder != nullptr || aside.index == 0) AdviseDamagedState(fellows, holder, way);
  if (aside.index == 0) return;
  way->former_member = aside.member;
  absl::StrAppend(&way->finding, "; ", aside.member, aside.finding, " reaches entry ", aside.index);
  absl::StrAppend(&way->advice, "run `keelctl snapshot restore` with ", aside.source, " of ", aside.member,
                  ", or a later backup ", kRestoreSection, ". That loses any write after entry ", aside.index,
                  ". Only if that data is unusable, ");
}

}  // namespace keel::server
