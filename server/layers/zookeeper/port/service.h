#pragma once

#include <atomic>
#include <deque>
#include <map>
#include <set>
#include "base/run_queue.h"
#include "server/layers/member_report.h"
#include "server/layers/zookeeper/port/node_cache.h"
#include "server/layers/zookeeper/port/options.h"
#include "server/layers/zookeeper/port/tree_feed.h"
#include "server/layers/zookeeper/port/watch_table.h"
#include "server/transport/net/fair_share.h"

namespace keel::server::zookeeper {

class Conversation;

// What a connection reveals about its client.
struct Peer {
  ClientOrigin origin = {};
  Identities identities = {};
  int local_port = 0;
};

// ZooKeeper's protocol for all connections of a member, without sockets or threads. It and its conversations belong to
// one thread, which works in turns: it delivers the tree's news, and then lets conversations go on at the view that
// these lead to. A turn serves all pings, but other requests only for a short time, so that no load delays a renewal.
class Service {
 public:
  struct Host {
    // Runs work on the service's thread, later. It is called on any thread, and must drop the work once the service is
    // destroyed.
    std::function<void(std::function<void()>)> post;
    std::function<int64_t()> random;
    std::function<int64_t()> unix_millis;
    std::function<MemberReport(MemberReport::Detail)> report = [](MemberReport::Detail) { return MemberReport(); };
  };
  // Any thread may read these.
  struct Counts {
    std::atomic<uint64_t> connections = 0;
    std::atomic<uint64_t> watches = 0;
    std::atomic<uint64_t> received = 0;
    std::atomic<uint64_t> sent = 0;
    std::atomic<uint64_t> refused = 0;
    std::atomic<uint64_t> failed_logins = 0;
  };
  static constexpr absl::Duration kTickInterval = absl::Milliseconds(100);

  Service(Options options, Host host, Store* store);
  ~Service();

  // `on_change` is called when the conversation may have output, want input, or have ended.
  std::shared_ptr<Conversation> Accept(Peer peer, std::function<void()> on_change);
  // The owner calls this every kTickInterval.
  void Tick();
  void AbortAll();

  const Counts& counts() const { return counts_; }

 private:
  friend class Conversation;
  static constexpr size_t kMemoryUnitBytes = 64 << 10;

  // The times that writes have taken.
  struct Latency {
    void Add(absl::Duration took);
    int64_t mean_millis() const { return count == 0 ? 0 : absl::ToInt64Milliseconds(total / count); }

    int64_t count = 0;
    absl::Duration total;
    int64_t min_millis = 0;
    int64_t max_millis = 0;
  };

  // Lets the conversation go on in the next turn.
  void Wake(uint64_t number);
  void RequestTurn();  // Thread-safe.
  void Turn();
  void ServeQueue(const TreeView& tree);
  void Deliver(const News& news);
  std::shared_ptr<Conversation> Find(uint64_t number) const;
  // Returns true if a session from before the last restore or recovery has not been ended yet.
  bool HasRolledBackSession(const TreeView& tree);
  // Returns true if the session is barred or over, and still has any node but the sequential one of the broken lock.
  bool KeepsReusableNode(const TreeView& tree, int64_t session) const;
  // The protocol cannot tell a client why its connection is closed, so the log does.
  void NoteRefusal(const std::string& client, const absl::Status& why);

  const Options options_;
  const Host host_;
  Store& store_;
  const absl::Time started_ = store_.clock().Now();
  Counts counts_;
  Latency latency_;
  FairShare memory_;
  WatchTable watches_;
  NodeCache nodes_;
  uint64_t last_number_ = 0;
  std::map<uint64_t, std::shared_ptr<Conversation>> conversations_;
  std::set<std::pair<int64_t, uint64_t>> sessions_;  // Each pair is a session's id and its conversation's number.
  std::set<uint64_t> awake_;
  std::deque<uint64_t> queue_;  // The conversations with requests, in the order in which they will be served.
  std::set<uint64_t> queued_;   // The numbers in `queue_`.
  std::set<std::pair<absl::Time, uint64_t>> throttled_;  // The conversations that wait for a rate, and since when.
  int64_t settled_rollback_ = 0;                         // No session is left from before this revision.
  absl::Time next_warning_ = absl::InfinitePast();
  std::atomic<bool> is_turn_requested_ = false;
  TreeFeed feed_{&store_, [this] { RequestTurn(); }};
  RunQueue logins_{"sasl", store_.scheduler()};  // It has at most one task for each connection.
};

}  // namespace keel::server::zookeeper
