#include "server/member/bootstrap.h"

#include <algorithm>
#include <filesystem>
#include <optional>

#include "absl/strings/cord.h"
#include "absl/strings/str_cat.h"
#include "base/log.h"
#include "base/status_macros.h"
#include "proto/command.pb.h"
#include "raft/membership.h"
#include "server/cluster/membership/stored_membership.h"
#include "server/member/first_start.h"
#include "server/member/reconcile.h"
#include "server/member/returning_member.h"
#include "storage/member_disk.h"
#include "storage/state/medium.h"

namespace keel::server {

InitialIds ComputeIds(const Config& config) {
  InitialIds ids;
  std::vector<uint64_t> member_ids;
  for (const InitialMember& initial : config.initial_cluster) {
    storage::MemberRecord member;
    member.id = ComputeMemberId(initial.peer_urls, config.initial_cluster_token);
    for (const Url& url : initial.peer_urls) member.peer_urls.push_back(url.ToString());
    if (initial.name == config.name) ids.self = member.id;
    member_ids.push_back(member.id);
    ids.members.push_back(std::move(member));
  }
  std::sort(ids.members.begin(), ids.members.end(), [](const auto& a, const auto& b) { return a.id < b.id; });
  ids.cluster_id = ComputeClusterId(std::move(member_ids));
  return ids;
}

namespace {

namespace fs = std::filesystem;

absl::Status Refused(const std::string& path, const std::string& why) {
  return absl::FailedPreconditionError(absl::StrCat("data directory ", path, " ", why));
}

absl::Status CheckLearners(const Config& config, const Bootstrapped& member) {
  // The state says who the members were. Where the log has a later word, learners may have come or gone since.
  const std::vector<raft::MembershipRecord>& later = member.initial.memberships;
  if (!later.empty() && later.back().index > member.initial.applied) return absl::OkStatus();
  const std::vector<storage::MemberRecord> members = member.store->members();
  const auto learners =
      std::count_if(members.begin(), members.end(), [](const auto& record) { return record.learner; });
  if (learners <= config.max_learners) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat("the cluster has ", learners, " learners but --max-learners is ",
                                                    config.max_learners, "; raise it"));
}

// Those of `members` that this member can dial, but for itself.
template <typename Members>
std::vector<PeerAddress> PeersAmong(const Members& members, uint64_t self) {
  std::vector<PeerAddress> peers;
  for (const etcdserverpb::Member& member : members) {
    std::vector<Url> urls = UsableUrls({member.peerurls().begin(), member.peerurls().end()});
    if (member.id() == self || urls.empty()) continue;
    peers.push_back({.id = raft::MemberId(member.id()), .urls = std::move(urls)});
  }
  return peers;
}

// Log and state as one start.
absl::Status Recover(Bootstrapped* out) {
  const storage::RaftLog::Recovered& log = out->log->recovered();
  KEEL_ASSIGN_OR_RETURN(Reconciled reconciled,
                        RecoverLog(out->log.get(), out->store->applied(), FromStored(out->store->membership())));
  // A directory that has never been started on has no log yet.
  if (reconciled.reset_log && out->identity.starts > 0) {
    KEEL_LOG_WARN("the state is ahead of the log; the log continues after it",
                  {{"applied-index", out->store->applied().index}, {"log-last-index", log.last}});
  }
  if (log.torn_bytes > 0) KEEL_LOG_INFO("cut an unfinished write off the log", {{"bytes", log.torn_bytes}});
  out->initial = std::move(reconciled.initial);
  return absl::OkStatus();
}

// Ends the log with an entry that makes this member the only one. It is in force from the start, so what the log holds,
// committed or not, is committed by this member alone: nothing that was acknowledged is lost.
absl::Status MakeOnlyMember(const Config& config, const storage::RaftLogOptions& log_options, Bootstrapped* out) {
  const raft::MemberId self(out->identity.member_id);
  const raft::Term term = out->initial.hard_state.term + 1;
  const raft::Membership alone{.voters = {self}};
  raft::Entry entry{.id = {term, out->initial.last + 1},
                    .type = raft::EntryType::kMembership,
                    .payload = raft::EncodeMembershipEntry(alone, "")};
  raft::HardState hard_state = out->initial.hard_state;
  hard_state.term = term;
  hard_state.vote = self;
  KEEL_RETURN_IF_ERROR(out->log->Append({.hard_state = hard_state, .entries = {std::move(entry)}}));
  KEEL_LOG_WARN(absl::StrCat("forced a new cluster of this member alone",
                             config.force_new_cluster ? "; remove --force-new-cluster before the next start" : ""),
                {{"local-member-id", HexId(out->identity.member_id)}, {"cluster-id", HexId(out->identity.cluster_id)}});
  out->log.reset();
  KEEL_ASSIGN_OR_RETURN(out->log, storage::RaftLog::Open(log_options));
  return Recover(out);
}

void NoteExpected(Bootstrapped* out) {
  for (const raft::MembershipRecord& record : out->initial.memberships) {
    if (record.index <= out->initial.applied) continue;
    command::MembershipContext context;
    const std::string_view bytes = record.context.view();
    if (!context.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) continue;
    for (PeerAddress& peer : PeersAmong(context.members(), out->identity.member_id)) {
      out->expected.emplace_back(std::move(peer), record.index);
    }
  }
}

constexpr char kRemovedUrl[] = "keel/removed";

}  // namespace

storage::RaftLogOptions LogOptionsOf(const Config& config, storage::DataDir& dir, storage::RaftLogObserver* observer) {
  storage::RaftLogOptions options{.dir = dir.log_dir(), .segment_bytes = config.log_segment_bytes};
  options.hasty_segment_bytes = std::min(options.hasty_segment_bytes, options.segment_bytes);
  options.observer = observer;
  options.disk = &dir.disk();
  return options;
}

absl::StatusOr<std::unique_ptr<storage::StateStore>> OpenStore(storage::DataDir& dir) {
  return storage::StateStore::Open({.dir = dir.state_dir(), .medium = storage::FileMedium(&dir.disk())});
}

std::vector<NamedFeeder> NamedFeedersOf(const Config& config) {
  std::vector<NamedFeeder> feeders;
  for (const std::string& word : config.replicate_from) {
    NamedFeeder& feeder = feeders.emplace_back(NamedFeeder{.word = word, .urls = UsableUrls({word})});
    for (const InitialMember& member : config.initial_cluster) {
      if (member.name == word) feeder.urls = member.peer_urls;
    }
  }
  return feeders;
}

absl::Status RemovedError(uint64_t member_id) {
  absl::Status status =
      absl::FailedPreconditionError(absl::StrCat("member ", HexId(member_id),
                                                 " has been permanently removed from its cluster; add a new member "
                                                 "with an empty data directory if it shall come back. If the cluster "
                                                 "was recovered without it, keep its data: it may hold later writes"));
  status.SetPayload(kRemovedUrl, absl::Cord());
  return status;
}

bool IsRemovedError(const absl::Status& status) { return status.GetPayload(kRemovedUrl).has_value(); }

absl::Status CheckFirstStart(const Config& config) {
  std::error_code ignored;
  if (fs::exists(fs::path(config.data_dir) / "member" / "wal", ignored)) {
    return Refused(config.data_dir,
                   absl::StrCat("holds the data of an etcd member; once that has stopped, make another --data-dir out "
                                "of it, for every member from the same file: keelctl snapshot import-etcd ",
                                (fs::path(config.data_dir) / "member" / "snap" / "db").string(), " --skip-hash-check"));
  }
  if (config.force_new_cluster) {
    return Refused(config.data_dir, "holds no member that --force-new-cluster could go on with");
  }
  if (config.drill) return Refused(config.data_dir, "holds no member for --drill");
  return config.ValidateFirstStart();
}

absl::Status FinishBootstrap(const Config& config, const storage::RaftLogOptions& log_options, Bootstrapped* member) {
  Bootstrapped& out = *member;
  out.has_moved = HasMoved(config, out);
  out.hints = HintsOf(config, out);
  KEEL_RETURN_IF_ERROR(Recover(&out));
  KEEL_RETURN_IF_ERROR(out.is_forced ? MakeOnlyMember(config, log_options, &out) : CheckLearners(config, out));
  KEEL_RETURN_IF_ERROR(OpenFounding(&out));
  KEEL_RETURN_IF_ERROR(out.join_file->Update([](joining::Record& record) { record.clear_recovers(); }));
  KEEL_RETURN_IF_ERROR(out.data_dir->CountStart(/*at_least=*/1));
  out.identity = *out.data_dir->identity();
  NoteExpected(&out);
  KEEL_LOG_INFO("recovered", {{"cluster-id", HexId(out.identity.cluster_id)},
                              {"local-member-id", HexId(out.identity.member_id)},
                              {"start", out.identity.starts},
                              {"term", out.initial.hard_state.term},
                              {"applied-index", out.initial.applied},
                              {"log-last-index", out.initial.last},
                              {"revision", out.store->current_revision()}});
  return absl::OkStatus();
}

}  // namespace keel::server
