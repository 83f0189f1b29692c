// Answers the commands of four letters that monitoring sends. Only `cons` and `dump` reveal paths, sessions and
// addresses.

#include <algorithm>
#include "absl/strings/str_cat.h"
#include "base/version.h"
#include "server/layers/zookeeper/port/conversation.h"
#include "storage/state/namespace_book.h"

namespace keel::server::zookeeper {
namespace {

// Clients choose their features by the first three numbers.
std::string ProtocolVersion() { return absl::StrCat("3.9.0-keel-", kVersion); }

// Parsers of `srvr` insist on a date.
std::string VersionLine() { return ProtocolVersion() + ", built on 01/01/1970 00:00 GMT"; }

std::string ModeOf(const Store& store, const storage::StoredMembership& members, uint64_t self) {
  if (members.IsObserver(self) || members.IsLearner(self)) return "observer";
  if (members.voters.size() == 1 && members.observers.empty()) return "standalone";
  return store.leader() == self ? "leader" : "follower";
}

// The lists are made on the thread that answers the pings.
constexpr size_t kListBytesMax = 8 << 20;
constexpr char kListIsCut[] = "(The list is cut here; use keelctl locks.)\n";
constexpr char kNotServing[] = "This ZooKeeper instance is not currently serving requests\n";

// Keys pad a session's id with zeros, and ZooKeeper does not.
std::string SessionText(std::string_view id) {
  return "0x" + std::string(id.substr(std::min(id.find_first_not_of('0'), id.size())));
}

std::string DumpSessions(const TreeView& tree) {
  Overlay keys(tree.keys.get());
  std::string sessions, nodes, owner;
  int64_t session_count = 0, owner_count = 0;
  const auto has_room = [&] { return sessions.size() + nodes.size() < kListBytesMax; };
  keys.ForEach(kSessionPrefix, [&](std::string_view id) {
    if (id.ends_with('#')) return true;
    ++session_count;
    absl::StrAppend(&sessions, "\t", SessionText(id), "\n");
    return has_room();
  });
  keys.ForEach(kEphemeralsPrefix, [&](std::string_view rest) {
    if (const std::string_view id = rest.substr(0, rest.find('/')); id != owner) {
      owner = id;
      ++owner_count;
      absl::StrAppend(&nodes, SessionText(id), ":\n");
    }
    nodes.append("\t").append(rest.substr(owner.size())).append("\n");
    return has_room();
  });
  if (!keys.status().ok()) return kNotServing;
  return absl::StrCat("SessionTracker dump:\nGlobal Sessions(", session_count, "):\n", sessions,
                      "ephemeral nodes dump:\nSessions with Ephemerals (", owner_count, "):\n", nodes,
                      has_room() ? "" : kListIsCut);
}

}  // namespace

std::string Conversation::ListConnections() const {
  std::string text;
  for (const auto& [number, each] : service_.conversations_) {
    if (text.size() >= kListBytesMax) return text + kListIsCut;
    absl::StrAppend(&text, " /", each->handle_->address(), each->wants_input() ? "[1]" : "[0]",
                    "(queued=", each->is_waiting_ ? 1 : 0, ",recved=", each->received_, ",sent=", each->sent_);
    if (each->phase_ == Phase::kServing) {
      absl::StrAppend(&text, ",sid=0x", absl::Hex(each->session_.id),
                      ",to=", absl::ToInt64Milliseconds(each->heartbeat_.timeout()), ",lzxid=0x",
                      absl::Hex(each->answered_zxid_));
    }
    text += ")\n";
  }
  return text + "\n";
}

bool Conversation::TakesSessions(const MemberReport& member, const TreeView& tree) const {
  Overlay keys(tree.keys.get());
  // The members' versions are not known before the first leader.
  return (member.takes_commands || !store_.IsFollowing()) &&
         Load<Head>(keys, kHeadKey).value_or(Head()).closed_by == 0 &&
         store_.AdmitStream(handle_->CallerOf("connect"), CallClass::kStream, handle_).ok();
}

std::optional<std::string> Conversation::AnswerWord(std::string_view word, const TreeView& tree) const {
  constexpr std::string_view kRefused[] = {"cons", "crst", "dirs", "dump", "gtmk",
                                           "hash", "srst", "stmk", "wchc", "wchp"};
  constexpr std::string_view kServed[] = {"conf", "envi", "isro", "mntr", "ruok", "srvr", "stat", "wchs"};
  const bool is_list = service_.options_.lists_sessions && (word == "cons" || word == "dump");
  if (!is_list && std::ranges::count(kRefused, word) > 0)
    return std::string(word) + " is not executed because it is not in the whitelist.\n";
  if (!is_list && std::ranges::count(kServed, word) == 0) return std::nullopt;
  if (word == "envi") return "Environment:\nzookeeper.version=" + VersionLine() + "\n";
  const MemberReport member =
      service_.host_.report(word == "mntr" ? MemberReport::Detail::kWithCounters : MemberReport::Detail::kBrief);
  // As in ZooKeeper, `ruok` needs no leader, because liveness probes would restart the members that wait for one.
  if (!TakesSessions(member, tree) || (word != "ruok" && !store_.IsFollowing()))
    return word == "isro" ? "null" : kNotServing;
  if (word == "ruok") return "imok";
  if (word == "isro") return member.is_full ? "ro" : "rw";
  if (is_list) return word == "cons" ? ListConnections() : DumpSessions(tree);
  Overlay keys(tree.keys.get());
  const int64_t nodes = keys.Count(kNodePrefix);
  const int64_t ephemerals = keys.Count(kEphemeralsPrefix);
  const int64_t sessions = keys.Count(kSessionPrefix) / 2;  // Each has a second key, on its lease.
  if (!keys.status().ok()) return kNotServing;

  const StateFacts state = store_.facts();
  const WatchTable& watches = service_.watches_;
  const Service::Counts& counts = service_.counts_;
  const Service::Latency& latency = service_.latency_;
  etcdserverpb::ResponseHeader self;
  store_.FillHeader(0, &self);
  if (word == "wchs")
    return absl::StrCat(watches.connections(), " connections watching ", watches.paths(),
                        " paths\nTotal watches:", watches.size(), "\n");
  if (word == "conf") {
    return absl::StrCat("clientPort=", local_port_,
                        "\nminSessionTimeout=", absl::ToInt64Milliseconds(service_.options_.session_timeout_min),
                        "\nmaxSessionTimeout=", absl::ToInt64Milliseconds(service_.options_.session_timeout_max),
                        "\nserverId=", self.member_id() & INT64_MAX, "\n");
  }
  const std::string mode = ModeOf(store_, state.membership(), self.member_id());
  const auto outstanding =
      std::ranges::count_if(service_.conversations_, [](const auto& each) { return each.second->is_waiting_; });
  if (word != "mntr") {
    return absl::StrCat("Zookeeper version: ", VersionLine(), word == "stat" ? "\nClients:\n" : "",
                        "\nLatency min/avg/max: ", latency.min_millis, "/", latency.mean_millis(), "/",
                        latency.max_millis, "\nReceived: ", counts.received.load(), "\nSent: ", counts.sent.load(),
                        "\nConnections: ", counts.connections.load(), "\nOutstanding: ", outstanding, "\nZxid: 0x",
                        absl::Hex(tree.zxid), "\nMode: ", mode, "\nNode count: ", nodes, "\n");
  }
  std::string text;
  const auto add = [&text](const char* name, const absl::AlphaNum& value) {
    absl::StrAppend(&text, "zk_", name, "\t", value, "\n");
  };
  add("version", VersionLine());
  add("server_state", mode);
  add("uptime", absl::ToInt64Milliseconds(Now() - service_.started_));
  add("min_latency", latency.min_millis);
  add("avg_latency", latency.mean_millis());
  add("max_latency", latency.max_millis);
  add("packets_received", counts.received.load());
  add("packets_sent", counts.sent.load());
  add("num_alive_connections", counts.connections.load());
  add("outstanding_requests", outstanding);
  add("znode_count", nodes);
  add("ephemerals_count", ephemerals);
  add("watch_count", watches.size());
  if (const auto use = state.UseOf(kTreePrefix); use.has_value()) add("approximate_data_size", use->bytes);
  add("global_sessions", sessions);
  add("local_sessions", 0);
  add("auth_failed_count", counts.failed_logins.load());
  add("open_file_descriptor_count", member.open_descriptors);
  add("max_file_descriptor_count", member.descriptors_max);
  add("cnt_election_time", member.leader_changes);
  add("cnt_fsynctime", member.log_syncs);
  add("sum_fsynctime", member.log_sync_millis);
  add("avg_fsynctime", member.log_sync_millis / std::max<int64_t>(member.log_syncs, 1));
  if (mode == "standalone") return text;
  add("peer_state", mode.substr(0, mode.size() - 2) + "ing - broadcast");
  add("quorum_size", state.membership().voters.size());
  if (mode != "leader") return text;
  add("learners", member.connected);
  add("followers", member.connected);  // This is the name before ZooKeeper 3.6.
  add("synced_followers", member.synced_voters);
  add("synced_non_voting_followers", member.synced_learners);
  add("synced_observers", member.synced_observers);
  add("pending_syncs",
      std::ranges::count_if(service_.conversations_, [](const auto& each) { return each.second->is_syncing_; }));
  return text;
}

}  // namespace keel::server::zookeeper
