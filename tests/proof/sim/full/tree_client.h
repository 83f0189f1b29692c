#pragma once

#include <deque>
#include <map>
#include "server/layers/zookeeper/port/conversation.h"
#include "tests/proof/sim/full/client.h"

namespace keel::sim {

// What is true of the ZooKeeper tree, from the committed log.
struct TreeTruth {
  struct Version {
    int64_t number = 0;  // The node's data.
    int32_t version = 0;
  };

  std::map<std::string, std::map<int64_t, Version>> nodes;  // By path and mzxid.
  int64_t revision = 1;                                     // `nodes` is complete up to here.
  int64_t highest_zxid = 0;                                 // The highest that any client has been told.
};

// A ZooKeeper client that pipelines requests, watches, and moves its session between members. It writes growing numbers
// to a node of its own, and reads those of all clients. Every reply is checked against ZooKeeper's promises of order.
class TreeClient {
 public:
  static constexpr int kCount = 3;

  TreeClient(Clientele* shared, TreeTruth* truth, int id);

  // Acts, and schedules itself again.
  void Step();

 private:
  using Op = server::zookeeper::Op;
  struct Link;
  struct Asked {
    int32_t xid = 0;
    Op type = Op::kPing;
    std::string path;
    int64_t last_number = 0;   // The number of the last write sent up to and including this request.
    int64_t highest_zxid = 0;  // The truth's, when it was sent.
  };

  void Connect();
  void Disconnect();
  void AskAtRandom();
  void Ask(Op type, const std::string& path, const std::string& body);
  void Send(const std::string& frame);
  void OnOutput(const std::shared_ptr<Link>& link);
  void OnGreeting(std::string_view frame);
  void OnFrame(std::string_view frame);
  void CheckRead(const Asked& asked, int64_t zxid, server::zookeeper::JuteReader& body);
  void CheckWatches(int64_t zxid);
  void CheckSessionLives();
  void LearnTruth();
  SimTime Delay() {
    return random_.Between(0, shared_.faults && random_.Chance(0.02) ? 300 * kMillisecond : kMillisecond);
  }

  Clientele& shared_;
  World& world_ = shared_.world;
  TreeTruth& truth_;
  const std::string own_path_;
  Random random_;
  // The first client seldom needs the leader, so it stays with a member that is cut off.
  const bool is_reader_ = own_path_ == "/n0";
  // The reader's lease is a whole number of seconds, so that no rounding hides an early end.
  const SimTime timeout_ = is_reader_ ? 4500 * kMillisecond : random_.Between(4, 8) * kSecond;

  std::shared_ptr<Link> link_;  // Null between connections.
  bool is_greeted_ = false;
  SimTime heard_at_ = 0;
  SimTime stalled_until_ = 0;
  int32_t last_xid_ = 0;
  std::deque<Asked> asked_;

  int64_t session_ = 0;
  std::string password_;
  SimTime trusted_until_ = 0;
  int64_t seen_zxid_ = 0;
  int64_t last_number_ = 0;
  int64_t confirmed_number_ = 0;
  std::map<std::string, int64_t> watches_;  // For each watched path, the mzxid that the client knows.

  Invariant in_order_{&shared_.ledger, "session-requests-in-order"};
  Invariant never_back_{&shared_.ledger, "session-reads-never-go-back"};
  Invariant notified_first_{&shared_.ledger, "notification-precedes-data"};
  Invariant sync_sees_all_{&shared_.ledger, "sync-sees-earlier-writes"};
  Invariant lives_{&shared_.ledger, "session-outlives-trust"};
  Mark resumed_{&shared_.ledger, "session-resumed"};
  Mark expired_{&shared_.ledger, "session-expired"};
  Mark restored_watch_fired_{&shared_.ledger, "restored-watch-fired"};
};

}  // namespace keel::sim
