#include "server/member/restore/member_log.h"

#include <algorithm>
#include <filesystem>
#include <vector>
#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "server/cluster/founding/founder.h"
#include "server/cluster/healing/log_salvage.h"
#include "server/cluster/membership/ids.h"
#include "server/member/restore/former_log.h"
#include "server/member/restore/replay.h"
#include "storage/data_files.h"
#include "storage/log/recovery.h"
#include "storage/log/vote_file.h"

namespace keel::server {
namespace {

// Repeats the founding of the log's cluster. Fails unless `store` is the state on which that has begun.
absl::Status FoundAsBefore(const RestoreOptions& options, const FormerLog& log, storage::StateStore* store) {
  if (!log.identity.has_value() || !log.founding_id.has_value())
    return UnusableLog(log, "is no member's data directory; a log alone needs a backup or --from");

  // Apply looks at the members' records, so their ids must be those of the founding.
  std::vector<uint64_t> ids = {log.identity->member_id};
  if (ComputeClusterId(ids) != log.identity->cluster_id) {
    ids.clear();
    for (const InitialMember& member : options.initial_cluster)
      ids.push_back(ComputeMemberId(member.peer_urls, options.initial_cluster_token));
  }
  if (ComputeClusterId(ids) != log.identity->cluster_id) {
    return UnusableLog(log,
                       "needs a backup or --from, or else the --initial-cluster and --initial-cluster-token of the "
                       "cluster's first start; with --join, add the log of the member that has formed it");
  }
  storage::Founding founding{.cluster_id = log.identity->cluster_id};
  for (const uint64_t id : ids) founding.members.push_back({.id = id});
  KEEL_RETURN_IF_ERROR(store->bootstrapped() ? store->Refound(founding) : store->Bootstrap(founding));
  if (!HaveSameOrigin(store->beginning(), *log.founding_id))
    return UnusableLog(log, "needs a backup or --from, because its cluster has begun with restored data");
  return store->RecordFounding(*log.founding_id, {{log.identity->member_id, log.identity->directory_id}});
}

// With --join, only the directory of the member that has formed the cluster can repeat the founding.
absl::Status FoundAsBefore(const RestoreOptions& options, const std::vector<FormerLog>& logs,
                           storage::StateStore* store) {
  const auto former = std::ranges::find_if(logs, [](const FormerLog& log) {
    return log.identity.has_value() && ComputeClusterId({log.identity->member_id}) == log.identity->cluster_id;
  });
  return FoundAsBefore(options, former != logs.end() ? *former : logs.front(), store);
}

// Returns the id of the log's data directory if `store` knows that, or else zero. Indexes and terms repeat in other
// clusters, but these ids do not.
uint64_t KnownOwnerOf(const FormerLog& log, const storage::StateStore& store) {
  for (const storage::MemberRecord& member : store.members()) {
    if (storage::LogClaim::IsMarked(log.dir, member.directory.id)) return member.directory.id;
  }
  return 0;
}

// A log of a version before 0.4 has no mark, so only its entries can speak against it.
bool KnowsAny(const std::vector<FormerLog>& logs, const storage::StateStore& store) {
  return store.bootstrapped() && std::ranges::any_of(logs, [&store](const FormerLog& log) {
           return !absl::IsUnavailable(storage::LogClaim::Take(log.dir, KnownOwnerOf(log, store)).status());
         });
}

// Fails unless `store` is a backup of the logs' cluster, or can be made the state from which that was restored.
absl::Status LeadUpTo(const RestoreOptions& options, const std::vector<FormerLog>& logs,
                      const std::function<absl::Status()>& adjust, storage::StateStore* store) {
  if (KnowsAny(logs, *store)) {
    if (!options.ends_early) return absl::OkStatus();
    return UnusableLog(logs.front(),
                       "goes on to the end of the log, so it takes an earlier moment only if its cluster was restored "
                       "to that");
  }
  if (FoundAsBefore(options, logs, store).ok()) return absl::OkStatus();
  KEEL_RETURN_IF_ERROR(adjust());
  if (FoundAsBefore(options, logs, store).ok()) return absl::OkStatus();
  return UnusableLog(logs.front(),
                     "is not the log of a member that the backup knows; add the log of an earlier member, or name a "
                     "later backup. If the cluster was restored or imported from this one, repeat all flags of that "
                     "command, and name the data directory of an initial member, with its link log in order");
}

struct ReadLog {
  const FormerLog* source = nullptr;
  std::unique_ptr<storage::LogClaim> claim;
  std::vector<storage::LogRun> runs;
  LogSalvage salvage = {};  // The other logs fill its gaps.
};

// As in an election, the last term counts before the length.
using LogRank = std::pair<raft::Term, raft::Index>;
LogRank RankOfRun(const storage::LogRun& run) { return {run.TermAt(run.last()).value_or(raft::Term()), run.last()}; }
LogRank RankOfLog(const ReadLog& log) { return log.runs.empty() ? LogRank() : RankOfRun(log.runs.back()); }

absl::StatusOr<std::vector<ReadLog>> ReadLogs(const RestoreOptions& options, const std::vector<FormerLog>& logs,
                                              const storage::StateStore& store, raft::EntryId applied) {
  std::vector<ReadLog> read;
  BorrowedRuns all;
  for (const FormerLog& log : logs) {
    const uint64_t known = KnownOwnerOf(log, store);
    KEEL_ASSIGN_OR_RETURN(
        auto claim, ClaimFormerLog(log, known != 0 || !log.identity.has_value() ? known : log.identity->directory_id));
    const storage::KeyScope key_scope(log.dir, options.keys);
    KEEL_ASSIGN_OR_RETURN(auto runs, storage::ReadLogRuns(storage::Disk::Real(), log.dir, applied.index));
    for (const storage::LogRun& run : runs) {
      if (logs.size() > 1) all.insert({{run.before, read.size()}, run});
    }
    read.push_back({.source = &log, .claim = std::move(claim), .runs = std::move(runs)});
  }
  for (ReadLog& each : read) each.salvage = SalvageLog(applied, each.runs, all, {});
  return read;
}

// Returns an empty string if `best` has all that the log may have had. Only a data directory has the file VOTE.
absl::StatusOr<std::string> WhyLogMayHaveMore(const RestoreOptions& options, const ReadLog& read,
                                              const storage::LogRun& best) {
  const std::string& name = read.source->given;
  if (RankOfLog(read) > RankOfRun(best)) {
    return absl::StrCat(name, " has later entries behind damage or a gap, which need a backup that reaches entry ",
                        read.salvage.resumes_after.value());
  }
  storage::Disk& disk = storage::Disk::Real();
  KEEL_ASSIGN_OR_RETURN(const auto vote, storage::VoteFile(&disk, name + "/" + storage::kVoteName).Read());
  if (vote.has_value() && vote->last > std::max(best.last(), RankOfLog(read).second))
    return absl::StrCat(name, " had reached entry ", vote->last.value(), ", but its end is damaged or missing");
  const storage::KeyScope key_scope(read.source->dir, options.keys);
  KEEL_ASSIGN_OR_RETURN(const storage::RecoveredLog log, storage::RecoverLog(disk, read.source->dir));
  // `best` has passed any damage that comes before its own end.
  const bool may_be_last = !vote.has_value() || log.facts.last >= best.last();
  return log.damage.ok() || !may_be_last ? "" : absl::StrCat("later entries may be lost: ", log.damage.message());
}

}  // namespace

absl::Status MakeInitialState(const RestoreOptions& options, const std::string& dir) {
  const std::string work = dir + "-initial";
  const absl::Cleanup remove_work = [&work] {
    std::error_code ignored;
    std::filesystem::remove_all(work, ignored);
  };
  KEEL_ASSIGN_OR_RETURN(const std::vector<FormerLog> logs, FindFormerLogs(options.with_logs, options.keys));
  KEEL_ASSIGN_OR_RETURN(const auto store, storage::StateStore::Open({.dir = work}));
  KEEL_RETURN_IF_ERROR(FoundAsBefore(options, logs, store.get()));
  return store->Checkpoint(dir).status();
}

absl::Status ReplayMemberLogs(const RestoreOptions& options, const std::function<absl::Status()>& adjust,
                              storage::StateStore* store, Restored* restored) {
  KEEL_ASSIGN_OR_RETURN(const std::vector<FormerLog> logs, FindFormerLogs(options.with_logs, options.keys));
  KEEL_RETURN_IF_ERROR(LeadUpTo(options, logs, adjust, store));
  const raft::EntryId applied{raft::Term(store->applied().term), raft::Index(store->applied().index)};
  KEEL_ASSIGN_OR_RETURN(const std::vector<ReadLog> read, ReadLogs(options, logs, *store, applied));
  const ReadLog& newest = *std::ranges::max_element(read, {}, RankOfLog);
  if (newest.runs.empty())
    return UnusableLog(logs.front(),
                       absl::StrCat("has no entry after ", applied.index.value(), "; leave the flag out"));
  const storage::LogRun& best =
      std::ranges::max_element(read, {}, [](const auto& each) { return RankOfRun(each.salvage.log); })->salvage.log;
  if (best.entries.empty() && newest.salvage.resumes_after <= applied.index) {
    return UnusableLog(*newest.source,
                       absl::StrCat("has gone on from other entries than the backup, which ends with entry ",
                                    applied.index.value(), " of term ", applied.term.value(),
                                    "; name a backup of its own side, or one from before the two parted"));
  }
  if (best.entries.empty()) {
    return UnusableLog(*newest.source,
                       absl::StrCat("does not go on from entry ", applied.index.value(), " of term ",
                                    applied.term.value(), ", but resumes after entry ",
                                    newest.salvage.resumes_after.value(), "; name a later backup of its cluster"));
  }
  restored->last_log_index = best.last().value();
  for (const ReadLog& each : read) {
    KEEL_ASSIGN_OR_RETURN(restored->log_warning, WhyLogMayHaveMore(options, each, best));
    if (!restored->log_warning.empty()) break;
  }
  return ReplayEntries(best.entries, store);
}

}  // namespace keel::server
