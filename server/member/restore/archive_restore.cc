#include "server/member/restore/archive_restore.h"

#include <algorithm>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "server/member/restore/replay.h"

namespace keel::server {
namespace {

void AddWarning(const std::string& text, RestoredFromArchive* restored) {
  absl::StrAppend(&restored->warning, restored->warning.empty() ? "" : "; ", text);
}

// The last delete below a prefix may be routine, such as the end of a lease, and hide the mistake before it.
archive::ToRevision BeforePrefixDelete(const PrefixDelete& last, const PrefixDelete& largest,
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

// Finds the revision before the last deletion of `target`. Whether a request deletes a key depends on the state, so the
// archive is replayed: from the newest base to the end, then from each earlier base to the one after it. The search
// stops at a gap in the archive, because the last deletion might lie in the gap.
absl::StatusOr<archive::ToRevision> FindDelete(const ToBeforeDelete& target, archive::Plan plan, ReplayOptions replay,
                                               archive::Planner* planner, RestoredFromArchive* restored) {
  replay.watched_key = target.key;
  PrefixDelete last;
  PrefixDelete largest;
  while (true) {
    if (!plan.pieces.empty()) {
      KEEL_ASSIGN_OR_RETURN(const Replayed replayed, ReplayArchive(plan, replay));
      if (last.keys == 0) last = replayed.last_prefix_delete;
      if (replayed.largest_prefix_delete.keys > largest.keys) largest = replayed.largest_prefix_delete;
      if (target.is_prefix && last.keys > 0) return BeforePrefixDelete(last, largest, restored);
      if (replayed.delete_revision.has_value()) return archive::ToRevision{*replayed.delete_revision - 1};
    }
    absl::StatusOr<archive::Plan> earlier = planner->PlanFor(archive::ToEarlierStretch{plan.base.first.position.index});
    if (absl::IsOutOfRange(earlier.status())) break;
    KEEL_ASSIGN_OR_RETURN(plan, std::move(earlier));
  }
  if (last.keys > 0 && target.key.ends_with('/')) return BeforePrefixDelete(last, largest, restored);
  return absl::NotFoundError(absl::StrCat(
      "the archive has no delete of ", target.is_prefix ? "a key with the prefix" : "the key", " \"",
      absl::CHexEscape(target.key), "\" in its newest window, which begins with ", archive::MomentText(plan.base.first),
      last.keys > 0 ? "; keys that begin with it were deleted, which --prefix finds"
                    : "; a delete of the last seconds may not be archived yet"));
}

bool IsEncrypted(const archive::Plan& plan) {
  return plan.base.is_encrypted &&
         std::all_of(plan.pieces.begin(), plan.pieces.end(), [](const auto& piece) { return piece.is_encrypted; });
}

archive::Target FirstTarget(const ArchiveRestoreOptions& options) {
  if (const auto* time = std::get_if<archive::ToTime>(&options.target)) return *time;
  if (const auto* revision = std::get_if<archive::ToRevision>(&options.target)) return *revision;
  return archive::ToEnd();
}

}  // namespace

absl::StatusOr<RestoredFromArchive> RestoreFromArchive(const ArchiveRestoreOptions& options) {
  KEEL_RETURN_IF_ERROR(CheckRestore(options.member));
  KEEL_ASSIGN_OR_RETURN(const auto identities, archive::age::ReadIdentities(options.member.identity_files));
  const archive::Location from(options.archive_dir, {.identities = identities, .progress = options.member.progress});
  KEEL_ASSIGN_OR_RETURN(archive::Planner planner, archive::Planner::Open(from, options.selection));
  KEEL_ASSIGN_OR_RETURN(archive::Plan plan, planner.PlanFor(FirstTarget(options)));
  RestoredFromArchive restored{.warning = plan.warning};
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
  KEEL_ASSIGN_OR_RETURN(restored.member, RestoreState(options.member, make_state));
  if (!identities.empty() && !IsEncrypted(plan)) {
    AddWarning("the restore has used files that are not encrypted, and so not authenticated", &restored);
  }
  return restored;
}

}  // namespace keel::server
