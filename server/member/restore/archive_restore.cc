#include "server/member/restore/archive_restore.h"

#include <algorithm>
#include <deque>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "server/cluster/peer/ancestry.h"
#include "server/member/object_model.h"
#include "server/member/restore/replay.h"
#include "server/recipes/objects/deletion_finder.h"
#include "server/upkeep/archive/file_facts.h"

namespace keel::server {
namespace {

void AddWarning(const std::string& text, RestoredFromArchive* restored) {
  absl::StrAppend(&restored->warning, restored->warning.empty() ? "" : "; ", text);
}

// The last delete below a prefix may be routine, such as the end of a lease, and hide the mistake before it.
archive::ToRevision BeforePrefixDelete(const objects::Deletion& last, const objects::Deletion& largest,
                                       RestoredFromArchive* restored) {
  restored->deleted_keys = last.keys;
  if (largest.keys > last.keys) {
    AddWarning(
        absl::StrCat("the earlier revision ", largest.revision, " deleted ", largest.keys,
                     " keys with this prefix; to get those back, restore with --to-revision ", largest.revision - 1),
        restored);
  }
  return {last.revision - 1};
}

using DeletionKind = objects::Deletion objects::Deletions::*;

struct Sighting {
  objects::Deletion deletion;
  archive::Plan stretch;
};

// Collects the deletions of one selection from stretches of the archive, of which the newest comes first.
struct DeleteSearch {
  void EndStretch(const archive::Plan& stretch) {
    const objects::Deletions found = std::exchange(finder, objects::DeletionFinder(selection)).Finish();
    if (last.deletion.keys == 0) last = {found.last, stretch};
    if (of_root.deletion.keys == 0) of_root = {found.of_root, stretch};
    if (found.largest.keys > largest.keys) largest = found.largest;
  }

  objects::Selection selection;
  objects::DeletionFinder finder{selection};
  Sighting last = {};
  Sighting of_root = {};
  objects::Deletion largest = {};
};

// A subtree is deleted node by node, so its deletion may begin in an earlier stretch than the one in which it ends.
// This replays more and more stretches together, until one that changes the selection adds no deleted node.
absl::StatusOr<objects::Deletion> ExtendBackwards(const objects::Selection& selection, DeletionKind kind,
                                                  const Sighting& end, ReplayOptions replay,
                                                  archive::Planner* planner) {
  objects::Deletion whole = end.deletion;
  for (std::deque<archive::Plan> stretches = {end.stretch}; selection.is_tree();) {
    auto earlier = planner->PlanFor(archive::ToEarlierStretch{stretches.front().base.first.position.index});
    if (absl::IsOutOfRange(earlier.status())) break;
    KEEL_ASSIGN_OR_RETURN(stretches.emplace_front(), std::move(earlier));
    objects::DeletionFinder finder(selection);
    bool adds_changes = false;
    replay.on_change = [&](int64_t revision, std::string_view key, bool is_delete) {
      adds_changes |= selection.Contains(key);
      finder.Note(revision, key, is_delete);
    };
    for (const archive::Plan& stretch : stretches) {
      if (!stretch.pieces.empty()) KEEL_RETURN_IF_ERROR(ReplayArchive(stretch, replay).status());
      if (!adds_changes) break;
    }
    if (!adds_changes) continue;
    const objects::Deletion longer = finder.Finish().*kind;
    if (longer.keys <= whole.keys) break;
    whole = longer;
  }
  return whole;
}

// Finds the revision before the last deletion of `target`. Whether a request deletes a key depends on the state, so the
// archive is replayed: from the newest base to the end, then from each earlier base to the one after it. The search
// stops at a gap in the archive, because the last deletion might lie in the gap.
absl::StatusOr<archive::ToRevision> FindDelete(const ToBeforeDelete& target, archive::Plan plan, ReplayOptions replay,
                                               archive::Planner* planner, RestoredFromArchive* restored) {
  objects::Selection selection = objects::Selection::OfPrefix(target.key);
  if (target.is_prefix || target.key.ends_with('/')) selection = ObjectModel().Select(target.key).value_or(selection);
  selection.root = target.key;
  DeleteSearch keys{selection};
  DeleteSearch named{target.may_be_name ? ObjectModel().SelectByName(target.key) : objects::Selection()};
  replay.on_change = [&](int64_t revision, std::string_view key, bool is_delete) {
    for (DeleteSearch* const search : {&keys, &named}) search->finder.Note(revision, key, is_delete);
  };
  const objects::Deletion& last = keys.last.deletion;
  const auto before = [&](const DeleteSearch& search, DeletionKind kind) -> absl::StatusOr<archive::ToRevision> {
    const bool is_root = kind == &objects::Deletions::of_root;
    KEEL_ASSIGN_OR_RETURN(
        const objects::Deletion whole,
        ExtendBackwards(search.selection, kind, is_root ? search.of_root : search.last, replay, planner));
    return BeforePrefixDelete(whole, is_root ? whole : search.largest, restored);
  };
  while (true) {
    if (!plan.pieces.empty()) {
      KEEL_RETURN_IF_ERROR(ReplayArchive(plan, replay).status());
      for (DeleteSearch* const search : {&keys, &named}) search->EndStretch(plan);
      if (target.is_prefix && last.keys > 0) return before(keys, &objects::Deletions::last);
      if (keys.of_root.deletion.keys > 0) return archive::ToRevision{keys.of_root.deletion.revision - 1};
    }
    absl::StatusOr<archive::Plan> earlier = planner->PlanFor(archive::ToEarlierStretch{plan.base.first.position.index});
    if (absl::IsOutOfRange(earlier.status())) break;
    KEEL_ASSIGN_OR_RETURN(plan, std::move(earlier));
  }
  if (last.keys > 0 && target.key.ends_with('/')) return before(keys, &objects::Deletions::last);
  if (target.is_prefix && named.last.deletion.keys > 0) return before(named, &objects::Deletions::last);
  if (named.of_root.deletion.keys > 0) return before(named, &objects::Deletions::of_root);
  return absl::NotFoundError(absl::StrCat(
      "the archive has no delete of ", target.is_prefix ? "a key with the prefix" : "the key", " \"",
      absl::CHexEscape(target.key), "\" in its newest window, which begins with ", archive::MomentText(plan.base.first),
      last.keys > 0 ? "; keys that begin with it were deleted, which --prefix finds"
                    : "; a delete of the last seconds may not be archived yet, and one before a gap needs "
                      "--to-revision or --to-time",
      plan.warning.empty() ? "" : "; ", plan.warning));
}

bool IsEncrypted(const archive::Plan& plan) {
  return plan.base.is_encrypted &&
         std::all_of(plan.pieces.begin(), plan.pieces.end(), [](const auto& piece) { return piece.is_encrypted; });
}

archive::Target FirstTarget(const ArchiveRestoreOptions& options) {
  if (const auto* time = std::get_if<archive::ToTime>(&options.target)) return *time;
  if (const auto* revision = std::get_if<archive::ToRevision>(&options.target)) return *revision;
  return archive::ToEnd{.may_stop_at_gap = !options.member.with_logs.empty()};
}

}  // namespace

absl::StatusOr<RestoredFromArchive> RestoreFromArchive(const ArchiveRestoreOptions& options) {
  KEEL_RETURN_IF_ERROR(CheckRestore(options.member));
  KEEL_ASSIGN_OR_RETURN(const auto identities, archive::age::ReadIdentities(options.member.identity_files));
  const archive::Location from(options.archive_dir, {.identities = identities,
                                                     .progress = options.member.progress,
                                                     .member_keys = options.member.keys,
                                                     .skips_forbidden = true});
  KEEL_ASSIGN_OR_RETURN(archive::Planner planner, archive::Planner::Open(from, options.selection));
  KEEL_ASSIGN_OR_RETURN(archive::Plan plan, planner.PlanFor(FirstTarget(options)));
  if (options.on_planned) KEEL_RETURN_IF_ERROR(options.on_planned(plan));
  RestoredFromArchive restored{.warning = plan.warning};
  const archive::FileHeader last_file = plan.pieces.empty() ? plan.base : plan.pieces.back();
  archive::Position end = last_file.last.position;
  RestoreOptions member = options.member;
  member.archived_term = TermOf(archive::LastEntryOf(last_file), last_file.leader_process);
  member.used_revision = std::max(member.used_revision, planner.highest_revision());
  // The logs may bridge a gap, and end before the archive does.
  member.after_logs = [&](storage::StateStore* store) -> absl::Status {
    KEEL_ASSIGN_OR_RETURN(const archive::Plan rest, planner.PlanFor(archive::OnwardFrom{store->applied().index}));
    KEEL_ASSIGN_OR_RETURN(const std::optional<Replayed> replayed, ReplayOnward(rest, {.archive_dir = from}, store));
    if (replayed.has_value()) restored.reached = replayed->reached;
    end = {.index = store->applied().index, .term = store->applied().term};
    plan.pieces.insert(plan.pieces.end(), rest.pieces.begin(), rest.pieces.end());
    return absl::OkStatus();
  };
  const auto make_state = [&](const std::string& dir) -> absl::Status {
    ReplayOptions replay{.archive_dir = from, .work_dir = absl::StrCat(dir, "-replay"), .progress = options.progress};
    if (const auto* before = std::get_if<ToBeforeDelete>(&options.target)) {
      KEEL_ASSIGN_OR_RETURN(const archive::ToRevision revision, FindDelete(*before, plan, replay, &planner, &restored));
      KEEL_ASSIGN_OR_RETURN(plan, planner.PlanFor(revision));
    }
    replay.checkpoint_dir = dir;
    KEEL_ASSIGN_OR_RETURN(const Replayed replayed, ReplayArchive(plan, replay));
    restored.reached = replayed.reached;
    return absl::OkStatus();
  };
  KEEL_ASSIGN_OR_RETURN(restored.member, RestoreState(member, make_state));
  if (std::holds_alternative<archive::ToEnd>(FirstTarget(options)) && !options.selection.tries_members) {
    if (const std::string left_out = planner.LeftOutAfter(end); !left_out.empty()) AddWarning(left_out, &restored);
  }
  if (!identities.empty() && !IsEncrypted(plan)) {
    AddWarning("the restore has used files that are not encrypted, and so not authenticated", &restored);
  }
  return restored;
}

}  // namespace keel::server
