#include "server/member/restore/archive_restore.h"

#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "server/member/restore/replay.h"

namespace keel::server {
namespace {

// Finds the revision before the last deletion of `key`. Whether a request deletes a key depends on the state, so the
// archive is replayed: from the newest base to the end, then from each earlier base to the one after it. The search
// stops at a gap in the archive, because the last deletion might lie in the gap.
absl::StatusOr<archive::ToRevision> FindDelete(const std::string& key, archive::Plan plan, ReplayOptions replay,
                                               archive::Planner* planner) {
  replay.watched_key = key;
  while (true) {
    if (!plan.pieces.empty()) {
      KEEL_ASSIGN_OR_RETURN(const Replayed replayed, ReplayArchive(plan, replay));
      if (replayed.delete_revision.has_value()) return archive::ToRevision{*replayed.delete_revision - 1};
    }
    absl::StatusOr<archive::Plan> earlier = planner->PlanFor(archive::ToEarlierStretch{plan.base.first.position.index});
    if (absl::IsOutOfRange(earlier.status())) {
      return absl::NotFoundError(absl::StrCat("the archive has no delete of the key \"", absl::CHexEscape(key),
                                              "\" in its newest window, which begins with ",
                                              archive::MomentText(plan.base.first),
                                              "; a delete of the last seconds may not be archived yet"));
    }
    KEEL_ASSIGN_OR_RETURN(plan, std::move(earlier));
  }
}

archive::Target FirstTarget(const ArchiveRestoreOptions& options) {
  if (const auto* time = std::get_if<archive::ToTime>(&options.target)) return *time;
  if (const auto* revision = std::get_if<archive::ToRevision>(&options.target)) return *revision;
  return archive::ToEnd();
}

}  // namespace

absl::StatusOr<RestoredFromArchive> RestoreFromArchive(const ArchiveRestoreOptions& options) {
  KEEL_RETURN_IF_ERROR(CheckRestore(options.member));
  KEEL_ASSIGN_OR_RETURN(archive::Planner planner, archive::Planner::Open(options.archive_dir, options.selection));
  KEEL_ASSIGN_OR_RETURN(archive::Plan plan, planner.PlanFor(FirstTarget(options)));
  RestoredFromArchive restored{.warning = plan.warning};
  const auto make_state = [&](const std::string& dir) -> absl::Status {
    ReplayOptions replay{
        .archive_dir = options.archive_dir, .work_dir = absl::StrCat(dir, "-replay"), .progress = options.progress};
    if (const auto* before = std::get_if<ToBeforeDelete>(&options.target)) {
      KEEL_ASSIGN_OR_RETURN(const archive::ToRevision revision, FindDelete(before->key, plan, replay, &planner));
      KEEL_ASSIGN_OR_RETURN(plan, planner.PlanFor(revision));
    }
    replay.checkpoint_dir = dir;
    KEEL_ASSIGN_OR_RETURN(const Replayed replayed, ReplayArchive(plan, replay));
    restored.reached = replayed.reached;
    return absl::OkStatus();
  };
  KEEL_ASSIGN_OR_RETURN(restored.member, RestoreState(options.member, make_state));
  return restored;
}

}  // namespace keel::server
