#include "server/member/restore/member_log.h"

#include <algorithm>
#include <filesystem>
#include <vector>
#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "server/cluster/founding/founding_file.h"
#include "server/cluster/healing/log_salvage.h"
#include "server/cluster/membership/ids.h"
#include "server/member/restore/replay.h"
#include "storage/data_files.h"
#include "storage/encryption/data_file.h"
#include "storage/log/recovery.h"
#include "storage/log/segment.h"
#include "storage/log/vote_file.h"
#include "storage/log_claim.h"

namespace keel::server {
namespace {

absl::Status UnusableLog(const RestoreOptions& options, const std::string& why) {
  return absl::FailedPreconditionError(absl::StrCat("--with-log=", options.with_log, " ", why));
}

// Without its key a segment would look damaged, and its entries would be left out.
absl::Status CheckSegments(const RestoreOptions& options, const std::string& log_dir) {
  KEEL_ASSIGN_OR_RETURN(std::vector<std::string> names, storage::Disk::Real().List(log_dir));
  std::erase_if(names, [](const std::string& name) { return !storage::SequenceOfName(name).has_value(); });
  if (names.empty()) return UnusableLog(options, "holds no log; name a member's data directory or --wal-dir");
  for (const std::string& name : names) {
    const std::string path = absl::StrCat(log_dir, "/", name);
    KEEL_ASSIGN_OR_RETURN(const auto file, storage::Disk::Real().Open(path));
    const std::string id = storage::KeyIdOf(path, storage::ReadHead(*file).value_or("")).value_or("");
    if (!id.empty() && options.keys.Find(id) == nullptr)
      return UnusableLog(options,
                         absl::StrCat("is encrypted with the key ", id, "; give it with --encryption-key-file"));
  }
  return absl::OkStatus();
}

// Repeats the founding of the log's cluster. Fails unless `store` is the state on which that has begun.
absl::Status FoundAsBefore(const RestoreOptions& options, storage::StateStore* store) {
  KEEL_ASSIGN_OR_RETURN(const auto identity, storage::DataDir::ReadIdentity(options.with_log));
  KEEL_ASSIGN_OR_RETURN(const auto founding_id,
                        FoundingFile::ReadId(&storage::Disk::Real(), options.with_log, nullptr, {}));
  if (!identity.has_value() || !founding_id.has_value())
    return UnusableLog(options, "is no member's data directory; a log alone needs a backup or --from");

  // Apply looks at the members' records, so their ids must be those of the founding.
  std::vector<uint64_t> ids = {identity->member_id};
  if (ComputeClusterId(ids) != identity->cluster_id) {
    ids.clear();
    for (const InitialMember& member : options.initial_cluster)
      ids.push_back(ComputeMemberId(member.peer_urls, options.initial_cluster_token));
  }
  if (ComputeClusterId(ids) != identity->cluster_id) {
    return UnusableLog(options,
                       "needs a backup or --from, or else the --initial-cluster and --initial-cluster-token of the "
                       "cluster's first start; with --join, only the log of the member that has formed it is complete");
  }
  storage::Founding founding{.cluster_id = identity->cluster_id};
  for (const uint64_t id : ids) founding.members.push_back({.id = id});
  KEEL_RETURN_IF_ERROR(store->bootstrapped() ? store->Refound(founding) : store->Bootstrap(founding));
  if (!HaveSameOrigin(store->beginning(), *founding_id))
    return UnusableLog(options, "needs a backup or --from, because its cluster has begun with restored data");
  return store->RecordFounding(*founding_id, {{identity->member_id, identity->directory_id}});
}

// Indexes and terms repeat in other clusters, but the ids of data directories do not.
absl::StatusOr<std::unique_ptr<storage::LogClaim>> ClaimMembersLog(const RestoreOptions& options,
                                                                   const std::string& log_dir,
                                                                   storage::StateStore* store) {
  const auto take = [&] {
    uint64_t owner = 0;
    for (const storage::MemberRecord& member : store->members()) {
      if (storage::LogClaim::IsMarked(log_dir, member.directory.id)) owner = member.directory.id;
    }
    return storage::LogClaim::Take(log_dir, owner);
  };
  auto claim = take();
  // The log's cluster may have been restored from this very backup.
  if (absl::IsUnavailable(claim.status()) && FoundAsBefore(options, store).ok()) claim = take();
  if (absl::IsFailedPrecondition(claim.status())) return UnusableLog(options, "is in use; stop its member");
  if (!absl::IsUnavailable(claim.status()) && store->bootstrapped()) return claim;
  return UnusableLog(options,
                     "is not the log of a member that the backup knows; name another member, or a later backup. If "
                     "the cluster was restored from this backup, name the data directory, and see that its link log "
                     "leads to the former --wal-dir");
}

// Returns an empty string if the salvage has reached the log's end. Only a data directory has the file VOTE.
absl::StatusOr<std::string> WhyLogMayLackEntries(const std::string& dir, const std::string& log_dir,
                                                 const LogSalvage& salvage) {
  if (salvage.resumes_after != raft::Index()) {
    return absl::StrCat("the log has later entries behind damage, which need a backup that reaches entry ",
                        salvage.resumes_after.value());
  }
  storage::Disk& disk = storage::Disk::Real();
  KEEL_ASSIGN_OR_RETURN(const auto vote, storage::VoteFile(&disk, dir + "/" + storage::kVoteName).Read());
  if (vote.has_value() && vote->last > salvage.log.last())
    return absl::StrCat("the log had reached entry ", vote->last.value(), ", but its end is damaged or missing");
  KEEL_ASSIGN_OR_RETURN(const storage::RecoveredLog log, storage::RecoverLog(disk, log_dir));
  // The salvage has passed any damage that comes before its own end.
  const bool may_be_last = !vote.has_value() || log.facts.last >= salvage.log.last();
  return log.damage.ok() || !may_be_last ? "" : absl::StrCat("later entries may be lost: ", log.damage.message());
}

}  // namespace

absl::Status MakeInitialState(const RestoreOptions& options, const std::string& dir) {
  const std::string work = dir + "-initial";
  const absl::Cleanup remove_work = [&work] {
    std::error_code ignored;
    std::filesystem::remove_all(work, ignored);
  };
  KEEL_ASSIGN_OR_RETURN(const auto store, storage::StateStore::Open({.dir = work}));
  KEEL_RETURN_IF_ERROR(FoundAsBefore(options, store.get()));
  return store->Checkpoint(dir).status();
}

absl::Status ReplayMemberLog(const RestoreOptions& options, storage::StateStore* store, Restored* restored) {
  std::error_code ignored;
  const std::string inner = options.with_log + "/log";
  const std::string log_dir = std::filesystem::is_directory(inner, ignored) ? inner : options.with_log;
  if (log_dir != inner && std::filesystem::is_symlink(inner, ignored)) {
    return UnusableLog(options,
                       absl::StrCat("has a link to its log in ", std::filesystem::read_symlink(inner, ignored).string(),
                                    ", which is gone; if the log has moved, run `ln -sfn NEW_PLACE ", inner, "`"));
  }
  KEEL_RETURN_IF_ERROR(CheckSegments(options, log_dir));
  KEEL_ASSIGN_OR_RETURN(const auto claim, ClaimMembersLog(options, log_dir, store));
  const storage::KeyScope key_scope(log_dir, options.keys);
  const raft::EntryId applied{raft::Term(store->applied().term), raft::Index(store->applied().index)};
  KEEL_ASSIGN_OR_RETURN(const auto runs, storage::ReadLogRuns(storage::Disk::Real(), log_dir, applied.index));
  const LogSalvage salvage = SalvageLog(applied, runs, {}, {});
  if (runs.empty())
    return UnusableLog(options, absl::StrCat("has no entry after ", applied.index.value(), "; leave the flag out"));
  if (salvage.log.entries.empty() && salvage.resumes_after <= applied.index) {
    return UnusableLog(options, absl::StrCat("has gone on from other entries than the backup, which ends with entry ",
                                             applied.index.value(), " of term ", applied.term.value(),
                                             "; name a backup of its own side, or one from before the two parted"));
  }
  if (salvage.log.entries.empty()) {
    return UnusableLog(options, absl::StrCat("does not go on from entry ", applied.index.value(), " of term ",
                                             applied.term.value(), ", but resumes after entry ",
                                             salvage.resumes_after.value(), "; name a later backup of its cluster"));
  }
  restored->last_log_index = salvage.log.last().value();
  KEEL_ASSIGN_OR_RETURN(restored->log_warning, WhyLogMayLackEntries(options.with_log, log_dir, salvage));
  return ReplayEntries(salvage.log.entries, store);
}

}  // namespace keel::server
