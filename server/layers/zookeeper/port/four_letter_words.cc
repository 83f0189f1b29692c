// Answers the commands of four letters that monitoring sends. None reveals a path, a session or a client's address.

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

}  // namespace

std::optional<std::string> Conversation::AnswerWord(std::string_view word, const TreeView& tree) const {
  constexpr std::string_view kRefused[] = {"cons", "crst", "dirs", "dump", "gtmk",
                                           "hash", "srst", "stmk", "wchc", "wchp"};
  constexpr std::string_view kNeedLeader[] = {"conf", "mntr", "srvr", "stat", "wchs"};
  if (std::ranges::count(kRefused, word) > 0)
    return std::string(word) + " is not executed because it is not in the whitelist.\n";
  if (word == "ruok") return "imok";
  if (word == "envi") return "Environment:\nzookeeper.version=" + VersionLine() + "\n";
  if (word == "isro") return store_.IsFollowing() ? "rw" : "null";
  if (std::ranges::count(kNeedLeader, word) == 0) return std::nullopt;
  Overlay keys(tree.keys.get());
  const int64_t nodes = keys.Count(kNodePrefix);
  const int64_t ephemerals = keys.Count(kEphemeralsPrefix);
  if (!store_.IsFollowing() || !keys.status().ok())
    return "This ZooKeeper instance is not currently serving requests\n";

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
  if (mode == "leader") add("synced_followers", service_.host_.synced_followers());
  return text;
}

}  // namespace keel::server::zookeeper
