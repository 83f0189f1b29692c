#include "tools/keelctl/backup/archive_verify.h"

#include <filesystem>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "base/clock.h"
#include "base/job.h"
#include "base/status_macros.h"
#include "storage/state/apply_batch.h"
#include "storage/state/state_store.h"
#include "tools/keelctl/backup/scratch_file.h"
#include "tools/keelctl/commands.h"
#include "tools/keelctl/interrupt.h"

namespace keel::ctl {
namespace {

// Returns the cluster's hash at the end of the plan. The error kOutOfRange may pass, when the archive or the member
// that has answered catches up. `start` is the cluster's status when the command began.
absl::StatusOr<HashKvResponse> HashAtEnd(const server::archive::Plan& plan, const StatusResponse& start,
                                         absl::Duration lag_max, Client& client) {
  const server::archive::Moment& end = (plan.pieces.empty() ? plan.base : plan.pieces.back()).last;
  const std::string ends = absl::StrCat(plan.warning, plan.warning.empty() ? "" : "; ", "the archive ends with ",
                                        server::archive::MomentText(end));
  absl::StatusOr<HashKvResponse> hash =
      client.maintenance().HashKv("", end.position.revision, {.timeout = absl::Minutes(10)});
  if (!hash.ok()) {
    return absl::Status(
        hash.status().code(),
        absl::StrCat(
            ends, ", for which the cluster gives no hash, so nothing was compared: ", hash.status().message(),
            "; these files may be of another cluster or side, so try each --history of `keelctl archive status`"));
  }
  // Users, leases and namespaces change without a new revision.
  const bool is_complete =
      end.position.revision >= start.header.revision && end.position.index >= start.raft_applied_index;
  if (is_complete || absl::AbsDuration(absl::Now() - end.time) < lag_max) return hash;
  return absl::OutOfRangeError(absl::StrCat(
      ends, " and entry ", end.position.index, ", longer ago than --max-lag, and the cluster has revision ",
      start.header.revision, " and entry ", start.raft_applied_index,
      "; `keelctl doctor` shows whether it still archives, and --wait must exceed its --archive-interval. "
      "Otherwise these files are of another side"));
}

// A hash covers the history since the last compaction, and the archive may not have the cluster's last one yet.
absl::StatusOr<uint32_t> HashOfRestored(const std::string& data_dir, storage::Revision compacted) {
  KEEL_ASSIGN_OR_RETURN(const auto store, storage::StateStore::Open({.dir = data_dir + "/state"}));
  if (compacted > store->compact_revision()) {
    storage::ApplyBatch batch = store->BeginBatch();
    batch.BeginEntry({.index = store->applied().index + 1, .term = store->applied().term});
    KEEL_RETURN_IF_ERROR(batch.Compact(compacted));
    batch.EndEntry();
    KEEL_RETURN_IF_ERROR(batch.Commit().status());
  }
  KEEL_ASSIGN_OR_RETURN(const storage::HashResult result, store->HashKv(storage::Revision(0)));
  if (result.compact_revision == compacted) return result.hash;
  return absl::OutOfRangeError(absl::StrCat("the member that has answered lacks the archive's compaction at revision ",
                                            result.compact_revision.value(), ", so nothing was compared; ask another"));
}

absl::StatusOr<Verified> RestoreAndCompare(VerifyOptions options, const StatusResponse& start, Client& client) {
  HashKvResponse theirs;
  // The cluster is asked first, because it may compact that revision during a long replay.
  options.restore.on_planned = [&](const server::archive::Plan& plan) -> absl::Status {
    KEEL_ASSIGN_OR_RETURN(theirs, HashAtEnd(plan, start, options.lag_max, client));
    return absl::OkStatus();
  };
  KEEL_ASSIGN_OR_RETURN(const server::RestoredFromArchive restored, server::RestoreFromArchive(options.restore));
  KEEL_ASSIGN_OR_RETURN(const uint32_t ours,
                        HashOfRestored(options.restore.member.data_dir, storage::Revision(theirs.compact_revision)));
  if (ours == theirs.hash) return Verified{restored, ours, theirs.header.revision};
  return absl::DataLossError(
      absl::StrCat("the archive differs from the cluster at revision ", restored.member.revision, ": its hash is ",
                   ours, ", and the cluster's is ", theirs.hash,
                   "; it may be that of an earlier cluster with this id, or of another side. Save a snapshot now, "
                   "check `endpoint hashkv --cluster`, and try each --history of `archive status`"));
}

}  // namespace

absl::StatusOr<Verified> VerifyArchive(VerifyOptions options, Client& client) {
  KEEL_ASSIGN_OR_RETURN(const StatusResponse status, client.maintenance().Status(""));
  if (server::archive::Selection& selection = options.restore.selection; selection.history.empty()) {
    selection.history = server::archive::IdText(status.header.cluster_id);
    selection.takes_newest = true;
  }
  options.restore.selection.tries_members = true;  // The next restore may need other members' files than this one.
  Interrupt::Install();
  std::string dir = ScratchTemplate();
  if (mkdtemp(dir.data()) == nullptr) return storage::ErrnoStatus(errno, absl::StrCat("create ", dir, " (TMPDIR)"));
  const auto remove = [](const std::string& path) {
    std::error_code error;
    std::filesystem::remove_all(path, error);
    if (error) std::filesystem::remove_all(path, error);  // A replay that still runs may have added a file.
  };
  const absl::Cleanup remove_dir = [&] { remove(dir); };
  // A restore cannot be cancelled, and its plain copy of the data must not stay behind.
  Job watch("interrupt", [&] {
    if (!Interrupt::happened()) return absl::Milliseconds(100);
    remove(dir);
    _exit(kExitInterrupted);
  });
  watch.Start();
  options.restore.member.data_dir = dir + "/member";
  const absl::Time deadline = Clock::Real().Now() + options.wait;
  for (absl::Duration pause = absl::Milliseconds(500);; pause *= 2) {
    const bool is_last = Clock::Real().Now() >= deadline;
    absl::StatusOr<Verified> verified = RestoreAndCompare(options, status, client);
    if (const absl::string_view why = verified.status().message(); absl::StrContains(why, " is damaged: ")) {
      return absl::DataLossError(absl::StrCat(why,
                                              ". While the cluster runs, move the damaged files away and restart their "
                                              "members, which then take a new base"));
    }
    if (is_last || !absl::IsOutOfRange(verified.status())) return verified;
    remove(options.restore.member.data_dir);
    absl::SleepFor(std::min(pause, deadline - Clock::Real().Now()));
  }
}

}  // namespace keel::ctl
