#include "server/member/returning_member.h"

#include <unistd.h>
#include <algorithm>

#include "absl/strings/str_cat.h"
#include "base/log.h"
#include "server/transport/net/name_lookup.h"
#include "storage/data_files.h"

namespace keel::server {
namespace {

// Returns this member's peer URLs from the stored member list.
std::vector<Url> ListedUrls(const Bootstrapped& member) {
  for (const storage::MemberRecord& record : member.store->members()) {
    if (record.id == member.identity.member_id) return UsableUrls(record.peer_urls);
  }
  return {};
}

bool HasUrl(const storage::MemberRecord& member, const Url& url) {
  return std::find(member.peer_urls.begin(), member.peer_urls.end(), url.ToString()) != member.peer_urls.end();
}

// `listed` are the member's peer URLs in its state. `answering` are the clusters of those members of --initial-cluster
// that answer.
absl::Status CheckFlags(const Config& config, const storage::MemberIdentity& identity, bool has_outgrown_flags,
                        const std::vector<Url>& listed, const std::vector<uint64_t>& answering) {
  if (!config.initial_cluster_given || config.initial_cluster_state != InitialClusterState::kNew) {
    return absl::OkStatus();
  }
  const InitialIds wanted = ComputeIds(config);
  if (wanted.self == identity.member_id) return absl::OkStatus();
  if (identity.name != config.name &&
      std::ranges::count(config.initial_cluster, identity.name, &InitialMember::name) > 0) {
    return absl::FailedPreconditionError(
        absl::StrCat("data directory ", config.data_dir, " belongs to member ", HexId(identity.member_id), " (",
                     identity.name, "), but the flags name this one ", config.name,
                     "; name another --data-dir, or correct --name. If the members have exchanged their directories, "
                     "add --initial-cluster-state=existing"));
  }
  if (has_outgrown_flags || config.force_new_cluster || config.drill) return absl::OkStatus();
  // The members in --initial-cluster must belong to this member's cluster. If none answers, a matching cluster token is
  // enough.
  if (answering.empty() ? ComputeMemberId(listed, config.initial_cluster_token) == identity.member_id
                        : std::ranges::count(answering, identity.cluster_id) > 0)
    return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat(
      "data directory ", config.data_dir, " belongs to cluster ", HexId(identity.cluster_id),
      ", but the flags describe cluster ", HexId(answering.empty() ? wanted.cluster_id : answering.front()),
      "; name another --data-dir, or start with --initial-cluster-state=existing to go on with this data"));
}

}  // namespace

std::vector<std::string> UrlTexts(const std::vector<Url>& urls) {
  std::vector<std::string> texts;
  texts.reserve(urls.size());
  for (const Url& url : urls) texts.push_back(url.ToString());
  std::sort(texts.begin(), texts.end());
  return texts;
}

absl::Status CheckFlags(const Config& config, const Bootstrapped& member, const Survey& survey) {
  std::vector<uint64_t> answering;
  for (const joining::Standing& other : survey.answers) {
    const auto is_it = [&other](const InitialMember& named) {
      const std::vector<std::string> urls = UrlTexts(named.peer_urls);
      return std::ranges::find_first_of(urls, other.peer_urls()) != urls.end();
    };
    if (other.membership_index() != 0 && std::ranges::any_of(config.initial_cluster, is_it))
      answering.push_back(other.cluster_id());
  }
  return CheckFlags(config, member.identity, member.data_dir->has_outgrown_flags(), ListedUrls(member), answering);
}

absl::Status CheckFlagsAhead(const Config& config, const storage::MemberIdentity& identity) {
  const std::optional<PeerUrls> settled = ReadSettledUrls(config.data_dir);
  std::vector<uint64_t> answering;
  if (config.initial_cluster.size() > 1 || !settled.has_value()) answering.push_back(identity.cluster_id);
  const bool has_outgrown_flags =
      ::access(absl::StrCat(config.data_dir, "/", storage::kOutgrownName).c_str(), F_OK) == 0;
  return CheckFlags(config, identity, has_outgrown_flags, UsableUrls(settled.value_or(PeerUrls())), answering);
}

std::vector<PeerAddress> HintsOf(const Config& config, const Bootstrapped& member) {
  std::vector<PeerAddress> hints;
  const InitialIds first = ComputeIds(config);
  const bool as_founded = first.cluster_id == member.identity.cluster_id && first.self == member.identity.member_id;
  const bool flags_tell_more = config.initial_cluster_given && !as_founded;
  // The others may have returned to their first addresses too, as when a change to TLS is undone.
  const bool has_returned =
      member.has_moved && std::ranges::any_of(config.initial_cluster, [&config](const InitialMember& initial) {
        return initial.name == config.name && initial.peer_urls == config.initial_advertise_peer_urls;
      });
  // Another member may have taken the address that this one has left.
  std::vector<Url> vacated;
  if (member.has_moved) {
    const std::optional<PeerUrls> settled = ReadSettledUrls(member.data_dir->path());
    vacated = settled.has_value() ? UsableUrls(*settled) : ListedUrls(member);
  }
  if (flags_tell_more && config.initial_cluster_state == InitialClusterState::kNew) {
    KEEL_LOG_INFO("keeping the cluster in the data directory; the --initial-cluster flags describe another one",
                  {{"data-dir", config.data_dir}, {"cluster-id", HexId(member.identity.cluster_id)}});
  }
  for (const storage::MemberRecord& record : member.store->members()) {
    if (record.id == member.identity.member_id) continue;
    // Matches members by name. If the state has no names yet, every address is tried, and the peer handshake shows
    // which member is there.
    const auto is_it = [&record](const InitialMember& initial) { return initial.name == record.name; };
    const bool is_named = std::any_of(config.initial_cluster.begin(), config.initial_cluster.end(), is_it);
    PeerAddress hint{.id = raft::MemberId(record.id), .urls = {}};
    for (const InitialMember& initial : config.initial_cluster) {
      if (!(flags_tell_more || has_returned) || initial.name == config.name || (is_named && !is_it(initial))) continue;
      for (const Url& url : initial.peer_urls) {
        if (!HasUrl(record, url)) hint.urls.push_back(url);
      }
    }
    hint.urls.insert(hint.urls.end(), vacated.begin(), vacated.end());
    if (!hint.urls.empty()) hints.push_back(std::move(hint));
  }
  return hints;
}

bool HasMoved(const Config& config, const Bootstrapped& member) {
  const std::vector<Url> listed = ListedUrls(member);
  if (!config.advertise_peer_urls_given || listed.empty()) return false;
  const std::optional<PeerUrls> settled = ReadSettledUrls(member.data_dir->path());
  // The list has the spelling of --initial-cluster, which may differ from the flag's.
  if (!settled.has_value() && AreSamePeers(listed, config.initial_advertise_peer_urls)) return false;
  const auto is_first = [&](const std::vector<Url>& urls) {
    return ComputeMemberId(urls, config.initial_cluster_token) == member.identity.member_id;
  };
  const std::vector<raft::MembershipRecord>& changes = member.log->recovered().memberships;
  const auto voters = std::ranges::count_if(member.store->members(), [](const auto& record) { return record.votes(); });
  return HasMoved(
      OwnAddress{.flags = UrlTexts(config.initial_advertise_peer_urls),
                 .listed = UrlTexts(listed),
                 .settled = settled,
                 .flags_are_first = is_first(config.initial_advertise_peer_urls),
                 .listed_are_first = is_first(listed),
                 .list_may_change = !changes.empty() && changes.back().index.value() > member.store->applied().index,
                 .alone = member.is_forced || voters == 1});
}

}  // namespace keel::server
