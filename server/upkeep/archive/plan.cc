#include "server/upkeep/archive/plan.h"

#include <algorithm>
#include <iterator>
#include <ranges>
#include <set>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "base/status_macros.h"
#include "server/upkeep/archive/branches.h"
#include "server/upkeep/archive/file_facts.h"
#include "server/upkeep/archive/files.h"
#include "server/upkeep/archive/lost_side.h"
#include "server/upkeep/archive/time_search.h"

namespace keel::server::archive {
namespace {

std::string HistoryText(const History& history) {
  const Coverage coverage = CoverageOf(history);
  return absl::StrCat(IdText(history.id), " (cluster ", IdText(history.cluster_id),
                      coverage.windows.empty() ? ""
                                               : absl::StrCat(", ", TimeText(coverage.windows.front().from.time),
                                                              " to ", TimeText(coverage.windows.back().to.time)),
                      ")");
}

// Returns the branch with this id, or else the newest one that has gone on from it. Returns null if there is none.
const History* FindBranch(uint64_t id, const Catalog& catalog) {
  const History* found = nullptr;
  for (const History& history : catalog.histories) {
    if (history.is_abandoned && history.id == id) return &history;
    if (std::ranges::count(history.files, id, BranchIdOf) > 0) found = &history;
  }
  return found;
}

absl::Status ContestError(const History& history) {
  std::string rivals;
  for (const Branch& branch : history.branches) {
    if (branch.is_rival) absl::StrAppend(&rivals, " or `--history ", IdText(branch.id), "`");
  }
  return absl::FailedPreconditionError(absl::StrCat(
      "two sides of the cluster have written into the archive, and the files do not prove which one to keep; "
      "compare them with `keelctl archive status`, and choose with `keelctl restore --history ",
      IdText(history.contested_id), "`", rivals));
}

// Only the operator can say whether a restored cluster shall lack what this one has lost by accident.
absl::Status CheckHasNoOpenLoss(const History& history, const Catalog& catalog) {
  const auto refusal = [&history](const LossNote& loss, const std::string& flag) {
    return absl::FailedPreconditionError(
        absl::StrCat(LossText(loss), ", and nobody has accepted that; `keelctl restore ", flag,
                     "` gives the branch with those writes, and `keelctl restore --history ",
                     IdText(IdOfKeptBranch(history)), "` the one that has served last"));
  };
  // A restored cluster can have the id of an earlier one, which may be the very one that a note is about.
  if (&history == &LastInUse(catalog) && !UsableFilesOf(history).empty()) {
    for (const LossNote& note : OpenLosses(catalog.losses) | std::views::reverse) {
      if (note.cluster_id == history.cluster_id && !HasRegained(history, catalog, note))
        return refusal(note, "--archived-by " + TimeText(note.archived_by));
    }
  }
  for (const Branch& branch : history.branches | std::views::reverse) {
    if (branch.awaits_consent(catalog.losses)) return refusal(*branch.loss, "--history " + IdText(branch.id));
  }
  return absl::OkStatus();
}

std::string BranchesText(const History& history, const Target& target) {
  const auto restore = [](uint64_t id) {
    return absl::StrCat("; `keelctl restore --history ", IdText(id), "` gives ");
  };
  if (history.is_contested())
    return absl::StrCat("another side has written too", restore(history.abandoned_id()), "the writes of that side");
  const auto* const to = std::get_if<ToTime>(&target);
  // A later branch from the same copy also begins at the fork, but has not served until the earlier one had ended.
  const auto served = std::ranges::find_if(history.branches, [to](const Branch& each) {
    return to != nullptr && each.from <= to->time && to->time <= each.until;
  });
  const bool has_time = served != history.branches.end();
  return absl::StrCat("the cluster once went back to an earlier state",
                      restore(has_time ? served->id : history.abandoned_id()),
                      has_time ? "the writes of that time" : "the writes that it left behind",
                      history.branches.size() > 1 ? ", and `keelctl archive status` lists further branches" : "");
}

absl::StatusOr<History> SelectHistory(const Catalog& catalog, const Selection& selection) {
  const std::string& wanted = selection.history;
  if (catalog.histories.empty()) {
    return absl::FailedPreconditionError(absl::StrCat(
        catalog.dir, " holds no archive: no file in it is named like a base or a piece",
        catalog.other_files > 0 ? "; files that were renamed or compressed must be given back their names" : ""));
  }
  uint64_t id = 0;
  const bool is_id = absl::SimpleHexAtoi(wanted, &id);
  if (const History* const branch = is_id ? FindBranch(id, catalog) : nullptr; branch != nullptr) return *branch;
  std::vector<const History*> fitting;
  for (const History& history : catalog.histories) {
    if (history.is_abandoned) continue;
    // Accepts any member's directory id, because the id that names a history changes as its files expire.
    const bool is_named =
        is_id && std::any_of(history.files.begin(), history.files.end(), [id](const ArchiveFile& file) {
          return file.name.directory_id == id || file.name.cluster_id == id;
        });
    if (wanted.empty() || is_named || (is_id && history.id == id)) fitting.push_back(&history);
  }
  // The cold files of a former member look like a history of their own.
  if (!std::ranges::all_of(fitting, &History::is_cold))
    std::erase_if(fitting, [](const History* each) { return each->is_cold(); });
  if (fitting.size() == 1 && fitting[0]->is_contested() && !selection.takes_newest) return ContestError(*fitting[0]);
  if (fitting.size() == 1 && selection.needs_consent && selection.archived_by == absl::InfiniteFuture())
    KEEL_RETURN_IF_ERROR(CheckHasNoOpenLoss(*fitting[0], catalog));
  if (fitting.size() == 1 || (selection.takes_newest && !fitting.empty())) return *fitting.back();
  const std::string all =
      absl::StrJoin(catalog.histories, ", ", [](std::string* out, const History& each) { *out += HistoryText(each); });
  if (fitting.empty()) {
    return absl::FailedPreconditionError(
        absl::StrCat(catalog.dir, " is the archive of another cluster: it holds no history ", wanted, ", only ", all,
                     ". An id also ends when the retention removes its files"));
  }
  return absl::FailedPreconditionError(
      absl::StrCat(catalog.dir, " holds the histories of more than one cluster; choose one with --history: ", all));
}

// A member repeats its note in a volume that is mounted late, and which hides the files.
absl::Status CheckHasEndOf(const LossNote& note, const Catalog& catalog) {
  const auto may_be_end = [&note](const ArchiveFile& file) {
    return !file.is_usable() || EndRevision(&file) == note.revision;
  };
  for (const History& history : catalog.histories) {
    if (std::ranges::any_of(history.files, may_be_end)) return absl::OkStatus();
  }
  return absl::FailedPreconditionError(absl::StrCat(
      "this time names lost writes up to revision ", note.revision, ", but ", catalog.dir,
      " lacks their files; copy those into it, from under its mount point if the volume was mounted late"));
}

// The time of a note of lost writes selects their branch.
absl::Status KeepFilesUntil(Selection* selection, Catalog* catalog) {
  const absl::Time time = selection->archived_by;
  if (catalog->histories.empty()) return absl::OkStatus();
  std::optional<LostSide> side;
  for (const LossNote& note : catalog->losses) {
    if (note.is_accepted || note.archived_by != time || side.has_value()) continue;
    KEEL_RETURN_IF_ERROR(CheckHasEndOf(note, *catalog));
    side = FindSideOfLoss(*catalog, note);
  }
  if (side.has_value() && selection->history.empty()) selection->history = IdText(BranchIdOf(*side->end));
  for (History& history : catalog->histories) {
    std::vector<ArchiveFile> kept;
    std::ranges::copy_if(history.files, std::back_inserter(kept), [&](const ArchiveFile& file) {
      return !file.is_usable() || (side.has_value() ? side->files.contains(&file) : EndTime(&file) <= time);
    });
    history.files = std::move(kept);
  }
  std::erase_if(catalog->histories, [](const History& history) { return history.files.empty(); });
  if (!catalog->histories.empty()) return absl::OkStatus();
  return absl::OutOfRangeError(
      absl::StrCat("no file in ", catalog->dir, " was archived by ", TimeText(time), "; name a later time"));
}

absl::Status KeepMember(const std::string& member, History* history) {
  std::set<uint64_t> directories;
  for (const ArchiveFile& file : history->files) {
    if (file.is_usable() && file.header.origin.member_name == member) directories.insert(file.name.directory_id);
  }
  if (directories.empty()) {
    return absl::FailedPreconditionError(absl::StrCat("the archive has no files of a member named '", member,
                                                      "', only of ", absl::StrJoin(MemberNames(*history), ", ")));
  }
  std::erase_if(history->files, [&](const ArchiveFile& file) { return !directories.contains(file.name.directory_id); });
  return absl::OkStatus();
}

// Chooses the files for a restore by their headers. Reads a piece's body only to search for a time.
class Router {
 public:
  Router(const Location& dir, const History& history)
      : dir_(dir),
        history_(history),
        coverage_(CoverageOf(history)),
        bases_(UsableFiles(history, FileKind::kBase)),
        pieces_(UsableFiles(history, FileKind::kPiece)) {}

  absl::StatusOr<Plan> Route(const Target& target) const {
    if (bases_.empty()) {
      return absl::DataLossError(absl::StrCat("the archive has no intact base snapshot", DamageAfter(0)));
    }
    return std::visit([this](const auto& each) { return RouteTo(each); }, target);
  }

 private:
  absl::StatusOr<Plan> RouteTo(ToEnd end) const {
    if (coverage_.has_unreachable_end && !end.may_stop_at_gap)
      return GapAfter(coverage_.windows.size() - 1, "the end of the archive");
    return RouteToIndex(coverage_.windows.back().to.position.index);
  }

  absl::StatusOr<Plan> RouteTo(ToEarlierStretch stretch) const {
    for (const Window& window : coverage_.windows) {
      if (window.from.position.index < stretch.index && stretch.index <= window.to.position.index) {
        return Chain(NewestBase([&](const Position& base) { return base.index < stretch.index; }), stretch.index);
      }
    }
    return absl::OutOfRangeError("the window begins there");
  }

  absl::StatusOr<Plan> RouteTo(OnwardFrom from) const {
    uint64_t last_index = from.index;
    for (const ArchiveFile* piece : pieces_) {
      if (piece->header.first.position.index <= last_index) last_index = std::max(last_index, piece->name.last_index);
    }
    return Chain({.name = {.last_index = from.index}}, last_index);
  }

  absl::StatusOr<Plan> RouteTo(ToRevision target) const {
    const int64_t revision = target.revision;
    const std::string what = absl::StrCat("revision ", revision);
    const auto window = std::find_if(coverage_.windows.rbegin(), coverage_.windows.rend(),
                                     [&](const Window& each) { return each.from.position.revision <= revision; });
    if (window == coverage_.windows.rend()) return TooEarly(what);
    if (revision > window->to.position.revision) return BeyondWindow(coverage_.windows.rend() - window - 1, what);
    uint64_t last_index = window->to.position.index;
    for (const ArchiveFile* piece : pieces_) {
      const Position& last = piece->header.last.position;
      if (last.revision > revision) last_index = std::min(last_index, last.index);
    }
    KEEL_ASSIGN_OR_RETURN(
        Plan plan, Chain(NewestBase([&](const Position& base) { return base.revision <= revision; }), last_index));
    plan.last_revision = revision;
    return plan;
  }

  absl::StatusOr<Plan> RouteTo(ToTime target) const {
    TimeSearch search(target.time);
    for (const ArchiveFile& file : history_.files) {
      if (!file.is_usable() || target.time < file.header.earliest || file.header.latest < target.time) continue;
      if (file.is_base()) {
        search.Add(file.header.origin, std::span(&file.header.first, 1));
        continue;
      }
      const absl::StatusOr<Piece> piece = ReadPiece(dir_, file.header);
      if (!piece.ok()) return absl::DataLossError(absl::StrCat(file.name.ToString(), ": ", piece.status().message()));
      search.Add(file.header.origin, piece->moments);
    }
    KEEL_ASSIGN_OR_RETURN(const std::optional<TimeSearch::Found> found, search.Result());
    const auto window = std::find_if(coverage_.windows.rbegin(), coverage_.windows.rend(), [&](const Window& each) {
      return found.has_value() ? each.from.position.index <= found->index : each.from.time <= target.time;
    });
    const std::string what = TimeText(target.time);
    if (window == coverage_.windows.rend()) return TooEarly(what);
    if (!found.has_value() && target.time < window->to.time) {
      return absl::DataLossError(absl::StrCat("the archive lacks the piece that covers ", what,
                                              "; choose another time, or use --to-revision", DamageAfter(0)));
    }
    if (!found.has_value() || found->index > window->to.position.index) {
      return BeyondWindow(coverage_.windows.rend() - window - 1, what);
    }
    KEEL_ASSIGN_OR_RETURN(Plan plan, RouteToIndex(found->index));
    plan.warning = found->warning;
    return plan;
  }

  absl::StatusOr<Plan> RouteToIndex(uint64_t index) const {
    return Chain(NewestBase([index](const Position& base) { return base.index <= index; }), index);
  }

  // Returns the newest base that `fits` accepts. REQUIRES: it accepts the oldest base.
  const ArchiveFile& NewestBase(absl::FunctionRef<bool(const Position&)> fits) const {
    return **std::find_if(bases_.rbegin(), bases_.rend(),
                          [&](const ArchiveFile* base) { return fits(base->header.first.position); });
  }

  // Chooses the pieces from `base` to `last_index`. Stays with one member's pieces as long as possible, because they do
  // not overlap.
  absl::StatusOr<Plan> Chain(const ArchiveFile& base, uint64_t last_index) const {
    Plan plan{.base = base.header, .last_index = last_index};
    uint64_t directory_id = base.name.directory_id;
    std::vector<const ArchiveFile*> candidates;
    auto next = pieces_.begin();
    for (uint64_t reached = base.name.last_index; reached < last_index;) {
      for (; next != pieces_.end() && (*next)->header.first.position.index <= reached; ++next) {
        candidates.push_back(*next);
      }
      std::erase_if(candidates, [reached](const ArchiveFile* piece) { return piece->name.last_index <= reached; });
      if (candidates.empty()) return absl::DataLossError(absl::StrCat("no piece holds entry ", reached + 1));
      const auto rank = [directory_id](const ArchiveFile* piece) {
        return std::pair(piece->name.directory_id == directory_id, piece->name.last_index);
      };
      const ArchiveFile* best = *std::max_element(candidates.begin(), candidates.end(),
                                                  [&](const auto* a, const auto* b) { return rank(a) < rank(b); });
      plan.pieces.push_back(best->header);
      directory_id = best->name.directory_id;
      reached = best->name.last_index;
    }
    return plan;
  }

  // Returns "; FILE is damaged: why" for the first damaged file that reaches beyond `index`, or an empty string.
  std::string DamageAfter(uint64_t index) const {
    for (const ArchiveFile& file : history_.files) {
      if (file.problem.ok() || file.name.last_index <= index) continue;
      return absl::StrCat(
          "; ", file.name.ToString(),
          file.is_cold() || file.is_forbidden() ? " cannot be read: " : " is damaged: ", file.problem.message());
    }
    return "";
  }

  absl::Status TooEarly(const std::string& what) const {
    const Moment& first = coverage_.windows.front().from;
    const bool has_damage = std::any_of(history_.files.begin(), history_.files.end(), [&](const ArchiveFile& file) {
      return !file.problem.ok() && file.name.last_index <= first.position.index;
    });
    return absl::OutOfRangeError(absl::StrCat(what, " is before the archive begins, with ", MomentText(first),
                                              has_damage ? DamageAfter(0) : ""));
  }

  absl::Status BeyondWindow(std::ptrdiff_t window, const std::string& what) const {
    const auto number = static_cast<size_t>(window);
    if (number + 1 < coverage_.windows.size() || coverage_.has_unreachable_end) return GapAfter(number, what);
    return absl::OutOfRangeError(absl::StrCat(what, " is after the archive ends, with ",
                                              MomentText(coverage_.windows.back().to),
                                              "; wait for the next piece, or name no target to restore to the end"));
  }

  absl::Status GapAfter(size_t window, const std::string& what) const {
    const Moment& last = coverage_.windows[window].to;
    const bool is_closed = window + 1 < coverage_.windows.size();
    return absl::DataLossError(
        absl::StrCat(what, " cannot be restored: the archive has a gap after ", MomentText(last),
                     is_closed ? absl::StrCat(" until ", MomentText(coverage_.windows[window + 1].from)) : "",
                     DamageAfter(last.position.index),
                     "; if other members archive elsewhere, copy their files here; a member's log may cover it too "
                     "(`keelctl restore --with-log`), in a restore to the end; otherwise --to-revision ",
                     last.position.revision, " restores what is before the gap"));
  }

  const Location& dir_;
  const History& history_;
  const Coverage coverage_;
  const std::vector<const ArchiveFile*> bases_;
  const std::vector<const ArchiveFile*> pieces_;
};

// Returns the last file of a member if its header is unknown, or null. Only headers can show a branch.
const ArchiveFile* FindUnreadEnd(const History& history) {
  std::map<uint64_t, const ArchiveFile*> newest;
  for (const ArchiveFile& file : history.files) {
    const ArchiveFile*& known = newest[file.name.directory_id];
    if (known == nullptr || file.name.sequence > known->name.sequence) known = &file;
  }
  for (const auto& [directory, file] : newest) {
    if (file->header.origin.directory_id == 0 && !file->is_cold()) return file;
  }
  return nullptr;
}

}  // namespace

absl::StatusOr<Planner> Planner::Open(const Location& dir, const Selection& selection) {
  KEEL_ASSIGN_OR_RETURN(Catalog catalog, ScanArchive(dir, [](const FileName&) { return Checked::kHeader; }));
  int64_t highest_revision = 0;
  // A newer version's file stops the restore, because it could belong to any history.
  for (const History& history : catalog.histories) {
    highest_revision = std::max(highest_revision, HighestRevisionOf(history));
    for (const ArchiveFile& file : history.files) {
      if (!absl::IsUnimplemented(file.problem)) continue;
      return absl::FailedPreconditionError(absl::StrCat(dir.name(), "/", file.name.ToString(), ": ",
                                                        file.problem.message(),
                                                        "; restore with the newer version that wrote it"));
    }
  }
  Selection narrowed = selection;
  KEEL_RETURN_IF_ERROR(KeepFilesUntil(&narrowed, &catalog));
  SeparateBranches(&catalog);
  KEEL_ASSIGN_OR_RETURN(History history, SelectHistory(catalog, narrowed));
  Planner planner(dir, std::move(history));
  planner.highest_revision_ = highest_revision;
  const auto rank = [](const ArchiveFile& file) {
    return std::pair(file.header.last.position.term, file.name.last_index);
  };
  planner.furthest_ = {std::ranges::max(planner.history_.files, {}, rank), planner.history_.files.back()};
  if (!selection.member.empty()) KEEL_RETURN_IF_ERROR(KeepMember(selection.member, &planner.history_));
  DropFilesAtForks(&planner.history_);
  if (selection.tries_members) KEEL_RETURN_IF_ERROR(planner.TryMembers());
  return planner;
}

absl::Status Planner::TryMembers() {
  std::map<uint64_t, const ArchiveFile*> newest;
  for (const ArchiveFile& file : history_.files) {
    if (!file.is_usable()) continue;
    // A piece is quicker to read than a base that ends at the same entry.
    const ArchiveFile*& known = newest[file.name.directory_id];
    if (known == nullptr || !file.is_base() || file.name.last_index > known->name.last_index) known = &file;
  }
  for (const auto& [directory, tried] : newest)
    KEEL_RETURN_IF_ERROR(CheckContents([only = tried](const ArchiveFile& file) { return &file == only; }).status());
  if (passed_over_.size() == newest.size()) return refusal_;
  std::erase_if(history_.files,
                [this](const ArchiveFile& file) { return passed_over_.contains(file.name.directory_id); });
  refusal_ = absl::OkStatus();
  return absl::OkStatus();
}

absl::StatusOr<Plan> Planner::PlanFor(const Target& target) {
  absl::StatusOr<Plan> plan = FindPlan(target);
  if (!plan.ok() && refusal_.ok()) return plan;
  if (!plan.ok()) {
    const absl::StatusOr<Plan> rest = FindPlan(ToEnd{.may_stop_at_gap = true});
    if (!rest.ok()) return refusal_;
    const Moment& end = (rest->pieces.empty() ? rest->base : rest->pieces.back()).last;
    return absl::PermissionDeniedError(
        absl::StrCat(refusal_.message(), ". If that cannot be mended, the other files reach ", MomentText(end),
                     "; a member's log may have the rest (`keelctl restore --with-log`), and --to-revision ",
                     end.position.revision, " gives it up"));
  }
  const auto warn = [&plan](const auto&... text) {
    absl::StrAppend(&plan->warning, plan->warning.empty() ? "" : "; ", text...);
  };
  if (!history_.branches.empty()) warn(BranchesText(history_, target));
  for (const auto& [directory, name] : passed_over_) {
    warn("files of the member ", name,
         " cannot be decrypted or read, and were passed over; compare the members' --archive-recipient with the "
         "identity");
  }
  if (const ArchiveFile* const unknown = FindUnreadEnd(history_); unknown != nullptr) {
    warn("the newest file of a member, ", unknown->name.ToString(),
         ", cannot be read; if the cluster was recovered from that member, the writes since are missing");
  }
  return plan;
}

std::string Planner::LeftOutAfter(const Position& end) const {
  // A log may end in entries of an earlier term, which the cluster has replaced.
  const auto later = std::ranges::find_if(furthest_, [&end](const ArchiveFile& file) {
    return file.name.last_index > end.index || file.header.last.position.term > end.term;
  });
  if (later == furthest_.end()) return "";
  const std::string& member = later->header.origin.member_name;
  return absl::StrCat("later writes are left out, although files", member.empty() ? "" : " of the member " + member,
                      " reach entry ", later->name.last_index, "; `keelctl archive status` shows gaps and damage");
}

absl::StatusOr<Plan> Planner::FindPlan(const Target& target) {
  if (const auto* to = std::get_if<ToTime>(&target)) {
    const auto covers = [to](const ArchiveFile& file) {
      return file.header.earliest <= to->time && to->time <= file.header.latest;
    };
    for (bool is_checked = false; !is_checked;) {
      KEEL_ASSIGN_OR_RETURN(is_checked, CheckContents(covers));
    }
  }
  while (true) {
    KEEL_ASSIGN_OR_RETURN(Plan plan, Router(dir_, history_).Route(target));
    std::set<std::string> names = {FileName::Of(plan.base).ToString()};
    for (const FileHeader& piece : plan.pieces) names.insert(FileName::Of(piece).ToString());
    const auto is_planned = [&names](const ArchiveFile& file) { return names.contains(file.name.ToString()); };
    KEEL_ASSIGN_OR_RETURN(const bool are_usable, CheckContents(is_planned));
    if (are_usable) return plan;
  }
}

absl::StatusOr<bool> Planner::CheckContents(absl::FunctionRef<bool(const ArchiveFile&)> wanted) {
  std::vector<ArchiveFile*> files;
  for (ArchiveFile& file : history_.files) {
    if (!file.is_usable() || !wanted(file)) continue;
    if (file.header.is_encrypted && dir_.options().identities.empty()) {
      PassOverMemberOf(file, absl::PermissionDeniedError(absl::StrCat(
                                 "the archive in ", dir_.name(),
                                 " is encrypted; name the file with its age identity, in keelctl with --identity")));
      return false;
    }
    files.push_back(&file);
  }
  KEEL_RETURN_IF_ERROR(CheckFiles(dir_, Checked::kContents, files));
  const auto denied = std::ranges::find_if(files, &ArchiveFile::is_forbidden);
  if (denied != files.end()) PassOverMemberOf(**denied, (*denied)->problem);
  return std::ranges::all_of(files, &ArchiveFile::is_usable);
}

// The member's other encrypted files are not tried, so that a wrong identity does not have the whole archive read.
void Planner::PassOverMemberOf(const ArchiveFile& file, const absl::Status& refusal) {
  refusal_.Update(refusal);
  passed_over_[file.name.directory_id] = file.header.origin.member_name;
  for (ArchiveFile& other : history_.files) {
    if (other.name.directory_id == file.name.directory_id && other.is_usable() && other.header.is_encrypted &&
        other.checked != Checked::kContents)
      other.problem = refusal;
  }
}

}  // namespace keel::server::archive
