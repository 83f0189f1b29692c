#pragma once

// The formats of ZooKeeper's snapshots and transaction logs.

#include <map>
#include <set>
#include <string>
#include "absl/status/statusor.h"
#include "server/layers/zookeeper/model/protocol.h"
#include "server/layers/zookeeper/model/records.h"

namespace keel::ctl {

// Returns the plain bytes of a snapshot that is compressed with gzip or Snappy, or nullopt if it is not compressed.
absl::StatusOr<std::optional<std::string>> UnpackZooKeeperSnapshot(std::string_view file, size_t bytes_max);

// Returns the password that ZooKeeper derives from a session's id.
std::string ZooKeeperPasswordOf(int64_t session);

std::string EncodeZooKeeperSnapshot(const std::map<std::string, server::zookeeper::WholeNode>& nodes,
                                    const std::map<int64_t, int32_t>& session_timeouts);

// The tree and the sessions of a ZooKeeper server, rebuilt in memory from its files. Every error is kDataLoss.
//
// ZooKeeper writes a snapshot while the tree changes. Its log holds resulting values, so replaying all transactions
// since the snapshot began gives each field its last value, whichever the snapshot has caught.
class ZooKeeperImage {
 public:
  // Call these in order. `zxid` is from the snapshot's name, and the logs come oldest first.
  absl::Status ReadSnapshot(std::string_view file, int64_t zxid);
  // Takes the place of ReadSnapshot() if there is none. The logs must then begin with the first transaction.
  void BeginEmpty();
  absl::Status ReplayLog(std::string_view file);
  // Checks that the nodes form a tree, and counts their children.
  absl::Status Finish();

  int64_t zxid() const { return zxid_; }
  const std::map<std::string, server::zookeeper::WholeNode>& nodes() const { return nodes_; }
  const std::map<int64_t, int32_t>& session_timeouts() const { return session_timeouts_; }
  const std::set<std::string>& warnings() const { return warnings_; }

 private:
  struct Transaction;

  void AddBuiltInNodes();
  void WarnAbout(const server::zookeeper::AclEntry& entry);
  bool ReadTree(server::zookeeper::JuteReader& in);
  absl::Status ReplayEntry(std::string_view payload);
  // These return false for a malformed or unknown record.
  bool Replay(const Transaction& txn, std::string_view record);
  bool ReplayCreate(const Transaction& txn, server::zookeeper::JuteReader& in);
  bool ReplayMulti(Transaction txn, server::zookeeper::JuteReader& in);
  void Add(server::zookeeper::WholeNode whole);
  void Delete(const std::string& path);
  server::zookeeper::WholeNode* Find(const std::string& path);

  int64_t zxid_ = 0;
  bool lacks_snapshot_ = false;
  int64_t newest_in_snapshot_ = 0;
  std::map<std::string, server::zookeeper::WholeNode> nodes_;
  std::map<int64_t, int32_t> session_timeouts_;
  std::map<int64_t, std::set<std::string>> ephemerals_;
  std::set<std::string> warnings_;
};

}  // namespace keel::ctl
