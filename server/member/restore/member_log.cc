#include "server/member/restore/member_log.h"

#include <algorithm>
#include <filesystem>
#include <map>
#include <span>
#include <utility>
#include <vector>
#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "server/cluster/founding/founder.h"
#include "server/cluster/healing/log_salvage.h"
#include "server/cluster/membership/ids.h"
#include "server/cluster/peer/ancestry.h"
#include "server/member/restore/former_log.h"
#include "server/member/restore/replay.h"
#include "server/member/start/hash_file.h"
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
absl::Status FoundAsBefore(const RestoreOptions& options, const FormerCluster& logs, storage::StateStore* store) {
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

// A log of a version before 0.4 has no mark, so only its data directory can speak against it.
bool KnowsAny(const FormerCluster& logs, const storage::StateStore& store) {
  return store.bootstrapped() && std::ranges::any_of(logs, [&store](const FormerLog& log) {
           const auto is_owner = [&log](const storage::MemberRecord& member) {
             return !log.identity.has_value() || log.identity->directory_id == member.directory.id;
           };
           return std::ranges::any_of(store.members(), is_owner) &&
                  !absl::IsUnavailable(storage::LogClaim::Take(log.dir, KnownOwnerOf(log, store)).status());
         });
}

// Returns true if the logs' cluster was restored from `store`, which then is its first state.
absl::StatusOr<bool> RepeatRestore(const RestoreOptions& options, const FormerCluster& logs,
                                   const std::function<absl::Status()>& adjust, storage::StateStore* store) {
  if (FoundAsBefore(options, logs, store).ok()) return true;
  KEEL_RETURN_IF_ERROR(adjust());
  return FoundAsBefore(options, logs, store).ok();
}

// Fails unless `store` is a backup of the logs' cluster, or can be made the state from which that was restored.
absl::Status LeadUpTo(const RestoreOptions& options, const FormerCluster& logs,
                      const std::function<absl::Status()>& adjust, storage::StateStore* store) {
  if (options.has_own_log) return absl::OkStatus();  // The state of a removed member no longer knows it.
  if (KnowsAny(logs, *store)) {
    if (!options.ends_early) return absl::OkStatus();
    return UnusableLog(logs.front(),
                       "goes on to the end of the log, so it takes an earlier moment only if its cluster was restored "
                       "to that");
  }
  KEEL_ASSIGN_OR_RETURN(const bool is_origin, RepeatRestore(options, logs, adjust, store));
  if (is_origin) return absl::OkStatus();
  return UnusableLog(logs.front(),
                     "is not the log of a member that the backup knows; add the log of an earlier member, or name a "
                     "later backup. After a recovery, leave out the members that were given up. If the cluster was "
                     "restored or imported from this one, repeat all flags of that "
                     "command, and name the data directory of an initial member, with its link log in order");
}

struct ReadLog {
  const FormerLog* source = nullptr;
  std::unique_ptr<storage::LogClaim> claim;
  std::vector<storage::LogRun> runs;
  raft::Index end_as_read;  // `runs` lack the entries that are known to be replaced.
  LogSalvage salvage = {};  // The other logs fill its gaps.
};

// As in an election, the last term counts before the length.
using LogRank = std::pair<raft::Term, raft::Index>;
LogRank RankOfRun(const storage::LogRun& run) { return {run.TermAt(run.last()).value_or(raft::Term()), run.last()}; }
LogRank RankOfLog(const ReadLog& log) { return log.runs.empty() ? LogRank() : RankOfRun(log.runs.back()); }

// A deposed leader's log may end with entries in whose place a later term has committed others.
void DropReplacedEntries(const joining::Ancestry& committed, storage::LogRun* run) {
  for (const joining::Ancestry::Term& term : committed.terms()) {
    while (run->last().value() >= term.first_index() && !run->entries.empty() &&
           run->entries.back().id.term.value() < term.term())
      run->entries.pop_back();
  }
}

absl::StatusOr<std::vector<ReadLog>> ReadLogs(const RestoreOptions& options, const FormerCluster& logs,
                                              const storage::StateStore& store, raft::EntryId applied) {
  std::vector<ReadLog> read;
  BorrowedRuns all;
  for (const FormerLog& log : logs) {
    const uint64_t known = KnownOwnerOf(log, store);
    KEEL_ASSIGN_OR_RETURN(
        auto claim, ClaimFormerLog(log, known != 0 || !log.identity.has_value() ? known : log.identity->directory_id));
    const storage::KeyScope key_scope(log.dir, options.keys);
    KEEL_ASSIGN_OR_RETURN(auto runs, storage::ReadLogRuns(storage::Disk::Real(), log.dir, applied.index));
    const raft::Index end = runs.empty() ? raft::Index() : runs.back().last();
    for (storage::LogRun& run : runs) {
      for (const FormerLog& witness : logs) DropReplacedEntries(witness.ancestry, &run);
    }
    std::erase_if(runs, [](const storage::LogRun& run) { return run.entries.empty(); });
    for (const storage::LogRun& run : runs) {
      if (logs.size() > 1) all.insert({{run.before, read.size()}, run});
    }
    read.push_back({.source = &log, .claim = std::move(claim), .runs = std::move(runs), .end_as_read = end});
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
                        read.salvage.resumes_after.value(),
                        "; a restore from a member's directory may keep more, even if its state is damaged");
  }
  storage::Disk& disk = storage::Disk::Real();
  KEEL_ASSIGN_OR_RETURN(const auto vote, storage::VoteFile(&disk, name + "/" + storage::kVoteName).Read());
  if (vote.has_value() && vote->last > std::max(best.last(), read.end_as_read))
    return absl::StrCat(name, " had reached entry ", vote->last.value(), ", but its end is damaged or missing");
  const storage::KeyScope key_scope(read.source->dir, options.keys);
  KEEL_ASSIGN_OR_RETURN(const storage::RecoveredLog log, storage::RecoverLog(disk, read.source->dir));
  // `best` has passed any damage that comes before its own end.
  const bool may_be_last = !vote.has_value() || log.facts.last >= best.last();
  return log.damage.ok() || !may_be_last ? "" : absl::StrCat("later entries may be lost: ", log.damage.message());
}

// Only a majority of the logs is sure to have every write. A tail that never committed is the mark of a former leader.
absl::StatusOr<std::string> WhyTailMayBeReplaced(const RestoreOptions& options, const FormerCluster& logs,
                                                 const storage::LogRun& best, size_t voters) {
  if (2 * logs.size() > voters) return "";
  raft::Index commit = best.before;
  for (const FormerLog& log : logs) {
    const storage::KeyScope key_scope(log.dir, options.keys);
    KEEL_ASSIGN_OR_RETURN(const storage::RecoveredLog read, storage::RecoverLog(storage::Disk::Real(), log.dir));
    commit = std::max({commit, read.facts.hard_state.commit, EndOf(log.ancestry).index});
  }
  if (commit >= best.last()) return "";
  return absl::StrCat("the entries after ", commit.value(),
                      " are not known to be committed, so a later leader may have replaced them, and a later backup "
                      "may have its writes");
}

// Compares the last hash that each member has noted within `log`. Returns false if there is none. A state that
// has lost something may lead to another hash. It then has `lossy`, which learns of the entries that no hash vouches
// for.
absl::StatusOr<bool> ReplayAndCompare(const storage::LogRun& log, const FormerCluster& logs,
                                      const storage::Keyring& keys, Restored* lossy, storage::StateStore* store) {
  std::multimap<raft::Index, std::pair<NotedHash, const FormerLog*>> checks;
  for (const FormerLog& each : logs) {
    const std::vector<NotedHash> hashes = ReadHashFile(each.dir, keys);
    const auto last = std::ranges::find_if(
        hashes, [&log](const NotedHash& noted) { return log.TermAt(noted.entry.index) == noted.entry.term; });
    if (last != hashes.end()) checks.insert({last->entry.index, {*last, &each}});
  }
  std::span<const raft::Entry> rest = log.entries;
  const auto replay = [&](size_t count) {
    const std::span<const raft::Entry> entries = std::exchange(rest, rest.subspan(count)).first(count);
    if (lossy == nullptr) return ReplayEntries(entries, store);
    lossy->may_have_diverged |= std::ranges::count(entries, raft::EntryType::kCommand, &raft::Entry::type) > 0;
    return ReplayEntries(entries, store, &lossy->refused_keys);
  };
  for (const auto& [index, check] : checks) {
    const auto& [noted, source] = check;
    KEEL_RETURN_IF_ERROR(replay(index.value() - store->applied().index));
    if (noted.Matches(store->hash_samples().back().hash)) {
      if (lossy == nullptr) continue;
      lossy->may_have_diverged = false;
      lossy->refused_keys.clear();
      continue;
    }
    if (lossy != nullptr) {
      KEEL_RETURN_IF_ERROR(replay(rest.size()));
      return false;
    }
    return UnusableLog(*source,
                       absl::StrCat("had another state at entry ", index.value(),
                                    " than the backup leads to; name a backup of its own side, or one from before "
                                    "the two parted. If that member had the alarm CORRUPT, move ",
                                    source->dir, "/", kHashFileName, " away"));
  }
  KEEL_RETURN_IF_ERROR(replay(rest.size()));
  return !checks.empty();
}

absl::Status WhyLogAddsNothing(const ReadLog& newest, raft::EntryId applied) {
  if (newest.runs.empty()) {
    return UnusableLog(
        *newest.source,
        absl::StrCat("has no entry after ", applied.index.value(),
                     ". If its member has only lagged, try the logs of the other members, and leave the flag out for "
                     "all members only if none has a later entry. After a recovery or a start on "
                     "older copies it may have other writes, which an earlier backup keeps"));
  }
  if (newest.salvage.resumes_after <= applied.index) {
    return UnusableLog(*newest.source,
                       absl::StrCat("has gone on from other entries than the backup, which ends with entry ",
                                    applied.index.value(), " of term ", applied.term.value(),
                                    ". If its member is a former leader, a later term has replaced those entries, so "
                                    "leave this log out. Only if the log has forked, in a recovery or on older copies, "
                                    "name a backup of its own side, or one from before the two parted; with an "
                                    "archive, add --member and the name of the log's member"));
  }
  return UnusableLog(
      *newest.source,
      absl::StrCat("does not go on from entry ", applied.index.value(), " of term ", applied.term.value(),
                   ", but resumes after entry ", newest.salvage.resumes_after.value(),
                   "; name a later backup of its cluster, or restore from the directory of that log's member"));
}

absl::Status ReplayCluster(const RestoreOptions& options, const FormerCluster& logs, storage::StateStore* store,
                           Restored* restored) {
  const raft::EntryId applied{raft::Term(store->applied().term), raft::Index(store->applied().index)};
  KEEL_ASSIGN_OR_RETURN(const std::vector<ReadLog> read, ReadLogs(options, logs, *store, applied));
  const ReadLog& newest = *std::ranges::max_element(read, {}, RankOfLog);
  const storage::LogRun& best =
      std::ranges::max_element(read, {}, [](const auto& each) { return RankOfRun(each.salvage.log); })->salvage.log;
  const auto has_hash = [&](const FormerLog& log) {
    return std::ranges::count(ReadHashFile(log.dir, options.keys), applied, &NotedHash::entry) > 0;
  };
  const bool has_own_log = options.has_own_log && logs.front().given == options.with_logs.front();
  const bool is_in_backup = newest.runs.empty() && (has_own_log || std::ranges::any_of(logs, has_hash));
  if (best.entries.empty() && !is_in_backup) return WhyLogAddsNothing(newest, applied);
  restored->last_log_index = best.last().value();
  for (const ReadLog& each : read) {
    KEEL_ASSIGN_OR_RETURN(restored->log_warning, WhyLogMayHaveMore(options, each, best));
    if (!restored->log_warning.empty()) break;
  }
  // All sides of a cluster share the state with which it has begun, in which no member has started yet.
  const bool is_origin = std::ranges::all_of(store->members(), [](const auto& each) { return each.name.empty(); });
  const bool has_loss = options.loss != nullptr && !options.loss->is_none();
  KEEL_ASSIGN_OR_RETURN(const bool is_compared,
                        ReplayAndCompare(best, logs, options.keys, has_loss ? restored : nullptr, store));
  if (restored->log_warning.empty()) {
    KEEL_ASSIGN_OR_RETURN(restored->log_warning,
                          WhyTailMayBeReplaced(options, logs, best, store->membership().voters.size()));
  }
  if (is_compared || is_origin || (has_own_log && logs.size() == 1)) return absl::OkStatus();
  restored->is_log_unchecked = true;
  if (options.trusts_logs) return absl::OkStatus();
  if (has_loss) {
    return UnusableLog(
        *newest.source,
        "cannot be compared with a state that has lost writes; if all of these directories are of one "
        "cluster, and its members have not served after a start on empty or older data, add --trust-log");
  }
  return UnusableLog(
      *newest.source,
      absl::StrCat(
          "has no hash of the entries from ", applied.index.value(), " to ", best.last().value(),
          ", so nothing proves that it goes on from this backup; add the log of another member. "
          "If both are of one cluster, and its members have not served after a start on empty or older data, add "
          "--trust-log"));
}

}  // namespace

absl::Status MakeInitialState(const RestoreOptions& options, const std::string& dir) {
  const std::string work = dir + "-initial";
  const absl::Cleanup remove_work = [&work] {
    std::error_code ignored;
    std::filesystem::remove_all(work, ignored);
  };
  KEEL_ASSIGN_OR_RETURN(const std::vector<FormerCluster> clusters, FindFormerLogs(options.with_logs, options.keys));
  KEEL_ASSIGN_OR_RETURN(const auto store, storage::StateStore::Open({.dir = work}));
  KEEL_RETURN_IF_ERROR(FoundAsBefore(options, clusters.front(), store.get()));
  return store->Checkpoint(dir).status();
}

absl::Status ReplayMemberLogs(const RestoreOptions& options, const std::function<absl::Status()>& adjust,
                              storage::StateStore* store, Restored* restored) {
  KEEL_ASSIGN_OR_RETURN(const std::vector<FormerCluster> clusters, FindFormerLogs(options.with_logs, options.keys));
  const bool goes_on = options.after_logs && clusters.size() == 1 && KnowsAny(clusters.front(), *store);
  for (const FormerCluster& logs : clusters) {
    if (&logs == &clusters.front()) {
      KEEL_RETURN_IF_ERROR(LeadUpTo(options, logs, adjust, store));
    } else if (!RepeatRestore(options, logs, adjust, store).value_or(false)) {
      return UnusableLog(logs.front(), absl::StrCat("is of another cluster than ", clusters.front().front().given,
                                                    ", and was not restored from the logs that are named before it; "
                                                    "name the older cluster first, or leave one of them out"));
    }
    KEEL_RETURN_IF_ERROR(ReplayCluster(options, logs, store, restored));
  }
  return goes_on ? options.after_logs(store) : absl::OkStatus();
}

}  // namespace keel::server
