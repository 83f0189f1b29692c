#include "server/member/first_start.h"

#include <algorithm>
#include <optional>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "base/log.h"
#include "base/status_macros.h"
#include "server/cluster/versions/cluster_version.h"
#include "server/member/cluster_survey.h"
#include "server/member/returning_member.h"
#include "storage/member_disk.h"

namespace keel::server {
namespace {

// Opens the log and state of a directory without a MEMBER file, and cleans up after an interrupted first start. Fails
// without deleting anything if the data shows that a member has already run here.
absl::Status OpenFresh(const Config& config, storage::RaftLogObserver* observer, Bootstrapped* out) {
  KEEL_ASSIGN_OR_RETURN(out->log, OpenLog(config, *out->data_dir, observer));
  KEEL_ASSIGN_OR_RETURN(out->store, OpenStore(*out->data_dir));
  // A bootstrap writes nothing beyond index 1, so a higher index means that a member has run on this data.
  if (out->log->last_index().value() > 1 || out->store->applied().index > 1) {
    return absl::DataLossError(absl::StrCat("data directory ", out->data_dir->path(),
                                            " holds data but no file MEMBER that says whose; restore that file, or "
                                            "use `keelctl member replace`"));
  }
  KEEL_RETURN_IF_ERROR(FoundingFile::Remove(&out->data_dir->disk(), out->data_dir->path()));
  if (!out->store->bootstrapped()) return absl::OkStatus();
  // The log is removed first, so that after a crash the state still shows that a cleanup is needed.
  out->log.reset();
  KEEL_RETURN_IF_ERROR(storage::RaftLog::Remove(out->data_dir->log_dir()));
  KEEL_RETURN_IF_ERROR(out->store->Clear());
  KEEL_ASSIGN_OR_RETURN(out->log, OpenLog(config, *out->data_dir, observer));
  return absl::OkStatus();
}

bool HasStarted(const peer::ListResponse& list, uint64_t member_id) {
  return std::any_of(list.directories().begin(), list.directories().end(),
                     [member_id](const auto& directory) { return directory.member_id() == member_id; });
}

// Fails if a peer says that this member has started before. Bootstrapping again would forget its votes and entries.
absl::Status CheckNotBootstrapped(const Config& config, const InitialIds& ids) {
  const uint64_t self = ids.self.value_or(0);
  for (const peer::ListResponse& list : AskMembers(config)) {
    if (list.cluster_id() != ids.cluster_id || !HasStarted(list, self)) continue;
    return absl::FailedPreconditionError(LostDirectoryText(self, ids.cluster_id));
  }
  return absl::OkStatus();
}

std::string Describe(const etcdserverpb::Member& member) {
  return absl::StrCat(HexId(member.id()), "=", absl::StrJoin(member.peerurls(), ","));
}

// Finds this member by its peer URLs in a running cluster's member list. --initial-cluster must match the list, so that
// joining the wrong cluster fails early.
absl::StatusOr<Joined> FindInCluster(const Config& config, const peer::ListResponse& list) {
  const auto mismatch = [](const std::string& why) {
    return absl::FailedPreconditionError(absl::StrCat("error validating peerURLs: ", why));
  };
  const auto find = [&config](const etcdserverpb::Member& member) {
    std::vector<std::string> urls;
    for (const Url& url : UsableUrls({member.peerurls().begin(), member.peerurls().end()})) {
      urls.push_back(url.ToString());
    }
    std::sort(urls.begin(), urls.end());
    return std::find_if(config.initial_cluster.begin(), config.initial_cluster.end(), [&](const auto& m) {
      std::vector<std::string> named;
      for (const Url& url : m.peer_urls) named.push_back(url.ToString());
      std::sort(named.begin(), named.end());
      return named == urls;
    });
  };
  // --initial-cluster may omit observers, because there are many and they change often.
  const auto is_left_out = [&](const etcdserverpb::Member& member) {
    return member.isobserver() && find(member) == config.initial_cluster.end();
  };
  const auto members = list.members_size() - std::count_if(list.members().begin(), list.members().end(), is_left_out);
  if (static_cast<size_t>(members) != config.initial_cluster.size()) {
    return mismatch(absl::StrCat("member count is unequal: --initial-cluster names ", config.initial_cluster.size(),
                                 " members, the cluster has ", members));
  }
  Joined joined{.cluster_id = list.cluster_id(), .member_id = 0, .peers = {}};
  for (const etcdserverpb::Member& member : list.members()) {
    if (is_left_out(member)) continue;
    const auto found = find(member);
    if (found == config.initial_cluster.end()) {
      return mismatch(absl::StrCat("PeerURLs: no match found for existing member (", Describe(member),
                                   ") in --initial-cluster ", FormatInitialCluster(config.initial_cluster)));
    }
    if (found->name == config.name) {
      joined.member_id = member.id();
    } else {
      joined.peers.push_back({.id = raft::MemberId(member.id()), .urls = found->peer_urls});
    }
  }
  if (joined.member_id == 0) return mismatch(absl::StrCat("member '", config.name, "' is not in the cluster"));
  if (HasStarted(list, joined.member_id)) {
    return absl::FailedPreconditionError(LostDirectoryText(joined.member_id, joined.cluster_id));
  }
  return joined;
}

absl::StatusOr<Joined> FindCluster(const Config& config) {
  std::vector<std::string> errors;
  const std::vector<peer::ListResponse> lists = AskMembers(config, &errors);
  if (lists.empty()) {
    const bool may_be_refused =
        config.peer_tls.any_certificate() && std::ranges::any_of(errors, [](const std::string& error) {
          return absl::AsciiStrToLower(error).find("connection refused") == std::string::npos;
        });
    return absl::UnavailableError(absl::StrCat(
        "could not retrieve cluster information from the given URLs: no member of --initial-cluster ",
        FormatInitialCluster(config.initial_cluster), may_be_refused ? " accepts this one's call" : " answers",
        errors.empty() ? "" : absl::StrCat(" (", absl::StrJoin(errors, "; "), ")"),
        may_be_refused ? "; a member that refuses a certificate logs why, for example that its --peer-cert-allowed-cn "
                         "lacks the name"
                       : "; start this one when they run"));
  }
  return FindInCluster(config, lists.front());
}

absl::Status FoundCluster(const Config& config, storage::RaftLogObserver* observer, Bootstrapped* out) {
  const InitialIds ids = ComputeIds(config);
  const uint64_t self = ids.self.value_or(0);
  KEEL_RETURN_IF_ERROR(OpenFresh(config, observer, out));
  KEEL_RETURN_IF_ERROR(out->store->Bootstrap({.cluster_id = ids.cluster_id, .members = ids.members}));
  KEEL_RETURN_IF_ERROR(
      out->data_dir->WriteIdentity({.cluster_id = ids.cluster_id, .member_id = self, .name = config.name}));
  KEEL_LOG_INFO("bootstrapped a new cluster", {{"cluster-id", HexId(ids.cluster_id)},
                                               {"local-member-id", HexId(self)},
                                               {"initial-cluster", FormatInitialCluster(config.initial_cluster)}});
  return absl::OkStatus();
}

absl::Status Join(const Config& config, Joined joined, storage::RaftLogObserver* observer, Bootstrapped* out) {
  KEEL_RETURN_IF_ERROR(OpenFresh(config, observer, out));
  KEEL_RETURN_IF_ERROR(out->data_dir->OutgrowFlags());
  KEEL_RETURN_IF_ERROR(out->data_dir->WriteIdentity(
      {.cluster_id = joined.cluster_id, .member_id = joined.member_id, .name = config.name}));
  out->peers = std::move(joined.peers);
  KEEL_LOG_INFO("joining a running cluster", {{"cluster-id", HexId(joined.cluster_id)},
                                              {"local-member-id", HexId(joined.member_id)},
                                              {"initial-cluster", FormatInitialCluster(config.initial_cluster)}});
  return absl::OkStatus();
}

}  // namespace

absl::Status StartFirstTime(const Config& config, std::optional<Joined> joined, storage::RaftLogObserver* observer,
                            Bootstrapped* out) {
  KEEL_RETURN_IF_ERROR(CheckFirstStart(config));
  if (config.initial_cluster_state == InitialClusterState::kExisting) {
    KEEL_ASSIGN_OR_RETURN(joined, FindCluster(config));
  } else if (!joined.has_value()) {
    KEEL_RETURN_IF_ERROR(CheckNotBootstrapped(config, ComputeIds(config)));
  }
  KEEL_ASSIGN_OR_RETURN(out->data_dir, storage::DataDir::Open(config.data_dir, config.wal_dir));
  if (out->data_dir->identity().has_value()) {
    return absl::FailedPreconditionError(
        absl::StrCat("another process has just made a member of data directory ", config.data_dir, "; start again"));
  }
  return joined.has_value() ? Join(config, *std::move(joined), observer, out) : FoundCluster(config, observer, out);
}

absl::Status OpenFounding(const Config& config, Bootstrapped* out) {
  KEEL_ASSIGN_OR_RETURN(FoundingFile file, FoundingFile::Open(&out->data_dir->disk(), out->data_dir->path(),
                                                              out->store.get(), out->initial));
  out->founding = std::make_unique<FoundingFile>(std::move(file));
  const bool is_new_and_alone = !out->founding->record().admitted() && out->store->members().size() == 1;
  if (!is_new_and_alone && !config.force_new_cluster) return absl::OkStatus();
  KEEL_RETURN_IF_ERROR(
      out->founding->FoundAlone(out->identity.member_id, out->identity.directory_id, Random::EntropySeed()));
  KEEL_LOG_INFO("founded the cluster",
                {{"founding-id", absl::StrCat(absl::Hex(out->founding->id(), absl::kZeroPad16))}});
  return absl::OkStatus();
}

FoundingService::Options FoundingOptionsOf(const Config& config, const Bootstrapped& member,
                                           std::shared_ptr<TlsSource> tls) {
  FoundingService::Options options;
  options.founder = member.founding->Complete({.cluster_id = member.identity.cluster_id,
                                               .member_id = member.identity.member_id,
                                               .directory_id = member.identity.directory_id,
                                               .waits_for_all = config.initial_cluster_wait_for_all,
                                               .backoff = absl::Milliseconds(config.election_ms),
                                               .seed = Random::EntropySeed()});
  options.peer_urls = UrlTexts(config.initial_advertise_peer_urls);
  options.version = OwnVersion();
  options.tls = std::move(tls);
  options.call_timeout = AskTimeout(config);
  options.peers = member.peers;
  for (const storage::MemberRecord& record : member.store->members()) {
    if (record.id == member.identity.member_id) continue;
    options.peers.push_back({.id = raft::MemberId(record.id), .urls = UsableUrls(record.peer_urls)});
    options.names[record.id] = absl::StrJoin(record.peer_urls, "+");
  }
  // Adds the names and addresses from --initial-cluster. Members may have moved since a restore.
  for (const InitialMember& initial : config.initial_cluster) {
    if (initial.name == config.name) continue;
    const uint64_t id = ComputeMemberId(initial.peer_urls, config.initial_cluster_token);
    options.peers.push_back({.id = raft::MemberId(id), .urls = initial.peer_urls});
    if (options.names.contains(id)) options.names[id] = initial.name;
  }
  return options;
}

}  // namespace keel::server
