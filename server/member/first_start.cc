#include "server/member/first_start.h"

#include <algorithm>
#include <optional>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "base/log.h"
#include "base/status_macros.h"
#include "server/cluster/versions/cluster_version.h"
#include "server/member/returning_member.h"
#include "server/member/start/volume_note.h"
#include "server/transport/net/name_lookup.h"
#include "storage/member_disk.h"

namespace keel::server {
namespace {

// Opens the log and state of a directory without a MEMBER file, and cleans up after an interrupted first start. Fails
// without deleting anything if the data shows that a member has already run here.
absl::Status OpenFresh(const Config& config, Bootstrapped* out) {
  KEEL_ASSIGN_OR_RETURN(std::unique_ptr<storage::RaftLog> log,
                        storage::RaftLog::Open(LogOptionsOf(config, *out->data_dir, nullptr)));
  KEEL_ASSIGN_OR_RETURN(out->store, OpenStore(*out->data_dir));
  // A bootstrap writes nothing beyond index 1, so a higher index means that a member has run on this data.
  if (log->last_index().value() > 1 || out->store->applied().index > 1) {
    return absl::DataLossError(absl::StrCat("data directory ", out->data_dir->path(),
                                            " holds data but no file MEMBER that says whose; restore that file, or "
                                            "use `keelctl member replace`. If no other member has the data, give this "
                                            "directory to `keelctl snapshot restore` (docs/outage.md)"));
  }
  KEEL_RETURN_IF_ERROR(FoundingFile::Remove(&out->data_dir->disk(), out->data_dir->path()));
  if (!out->store->bootstrapped()) return absl::OkStatus();
  // The log is removed first, so that after a crash the state still shows that a cleanup is needed.
  log.reset();
  KEEL_RETURN_IF_ERROR(storage::RaftLog::Remove(out->data_dir->log_dir()));
  return out->store->Clear();
}

std::string Describe(const joining::Standing::Member& member) {
  return absl::StrCat(HexId(member.id()), "=", absl::StrJoin(member.peer_urls(), ","));
}

absl::Status FoundCluster(const Config& config, Bootstrapped* out) {
  const InitialIds ids = ComputeIds(config);
  const uint64_t self = ids.self.value_or(0);
  KEEL_RETURN_IF_ERROR(out->store->Bootstrap({.cluster_id = ids.cluster_id, .members = ids.members}));
  KEEL_RETURN_IF_ERROR(
      out->data_dir->WriteIdentity({.cluster_id = ids.cluster_id, .member_id = self, .name = config.name}));
  KEEL_LOG_INFO("bootstrapped a new cluster", {{"cluster-id", HexId(ids.cluster_id)},
                                               {"local-member-id", HexId(self)},
                                               {"initial-cluster", FormatInitialCluster(config.initial_cluster)}});
  return absl::OkStatus();
}

absl::Status Join(const Config& config, Joined joined, Bootstrapped* out) {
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

absl::StatusOr<Joined> FindInCluster(const Config& config, const joining::Standing& list) {
  const auto mismatch = [](const std::string& why) {
    return absl::FailedPreconditionError(absl::StrCat("error validating peerURLs: ", why));
  };
  const auto find = [&config, &list](const joining::Standing::Member& member) {
    const std::vector<Url> urls = UsableUrls({member.peer_urls().begin(), member.peer_urls().end()});
    const auto& named = config.initial_cluster;
    const auto exact =
        std::ranges::find_if(named, [&](const auto& m) { return std::ranges::is_permutation(m.peer_urls, urls); });
    if (exact != named.end()) return exact;
    // Hosts may share an address, as behind a proxy, so another spelling counts only if it fits one entry.
    const auto is_same = [&](const auto& m) {
      const bool is_anothers = std::any_of(list.members().begin(), list.members().end(), [&](const auto& other) {
        return std::ranges::is_permutation(m.peer_urls,
                                           UsableUrls({other.peer_urls().begin(), other.peer_urls().end()}));
      });
      return !is_anothers && AreSamePeers(m.peer_urls, urls);
    };
    return std::ranges::count_if(named, is_same) == 1 ? std::ranges::find_if(named, is_same) : named.end();
  };
  // --initial-cluster may omit observers, because there are many and they change often.
  const auto is_left_out = [&](const joining::Standing::Member& member) {
    return member.is_observer() && find(member) == config.initial_cluster.end();
  };
  const auto members = list.members_size() - std::count_if(list.members().begin(), list.members().end(), is_left_out);
  if (static_cast<size_t>(members) != config.initial_cluster.size()) {
    return mismatch(absl::StrCat("member count is unequal: --initial-cluster names ", config.initial_cluster.size(),
                                 " members, the cluster has ", members));
  }
  Joined joined{.cluster_id = list.cluster_id(), .member_id = 0, .peers = {}};
  for (const joining::Standing::Member& member : list.members()) {
    if (is_left_out(member)) continue;
    const auto found = find(member);
    if (found == config.initial_cluster.end()) {
      return mismatch(absl::StrCat("PeerURLs: no match found for existing member (", Describe(member),
                                   ") in --initial-cluster ", FormatInitialCluster(config.initial_cluster)));
    }
    if (found->name == config.name) {
      if (joined.member_id != 0) return mismatch(absl::StrCat("the URLs of '", config.name, "' fit several members"));
      joined.member_id = member.id();
    } else {
      joined.peers.push_back({.id = raft::MemberId(member.id()), .urls = found->peer_urls});
    }
  }
  if (joined.member_id == 0) return mismatch(absl::StrCat("member '", config.name, "' is not in the cluster"));
  return joined;
}

absl::Status StartFirstTime(const Config& config, std::optional<Joined> joined, Bootstrapped* out) {
  KEEL_RETURN_IF_ERROR(OpenFresh(config, out));
  return joined.has_value() ? Join(config, *std::move(joined), out) : FoundCluster(config, out);
}

absl::Status OpenFounding(Bootstrapped* out) {
  KEEL_ASSIGN_OR_RETURN(FoundingFile file, FoundingFile::Open(&out->data_dir->disk(), out->data_dir->path(),
                                                              out->store.get(), out->initial));
  out->founding = std::make_unique<FoundingFile>(std::move(file));
  const bool is_new_and_alone = !out->founding->record().admitted() && out->store->members().size() == 1;
  if (!is_new_and_alone && !out->is_forced) return absl::OkStatus();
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
  if (options.founder.listed.size() > 1 && ReadVolumeNote(config).value_or(VolumeNote()).was_emptied) {
    options.founder.waits_for_all = true;
    KEEL_LOG_WARN(
        "this member has served the cluster before, and is empty now; it founds a new one only with all initial "
        "members, or with --form-empty, because an absent one may have the data");
  }
  options.peer_urls = UrlTexts(config.initial_advertise_peer_urls);
  options.version = OwnVersion();
  options.tls = std::move(tls);
  options.call_timeout = config.AskTimeout();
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
