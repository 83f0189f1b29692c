#pragma once

#include <map>
#include <set>
#include "absl/container/flat_hash_map.h"
#include "absl/container/node_hash_map.h"
#include "server/layers/zookeeper/model/protocol.h"

namespace keel::server::zookeeper {

// A set of these bits says which watches a connection has on a path. The first two fire only once.
using WatchKinds = unsigned;
inline constexpr WatchKinds kDataWatch = 1, kChildWatch = 2, kPersistentWatch = 4, kRecursiveWatch = 8, kAnyWatch = 15;

// The watches of a member's connections, which it knows by number. Not thread-safe.
class WatchTable {
 public:
  void Add(uint64_t connection, const std::string& path, WatchKinds kinds);
  bool Has(uint64_t connection, const std::string& path, WatchKinds kinds) const;
  void Remove(uint64_t connection, const std::string& path, WatchKinds kinds);
  void RemoveAll(uint64_t connection);

  // Returns the connections to notify, and removes the watches that fire only once.
  std::set<uint64_t> Fire(EventType type, const std::string& path);

  // Estimates the memory of a connection's watches.
  size_t BytesOf(uint64_t connection) const;
  size_t size() const { return size_; }  // The watches of one connection on one path count once.
  size_t paths() const { return by_path_.size(); }
  size_t connections() const { return by_connection_.size(); }

 private:
  struct Watched {
    std::set<const std::string*> paths;  // They point to the keys of `by_path_`.
    size_t bytes = 0;
  };

  absl::node_hash_map<std::string, std::map<uint64_t, WatchKinds>> by_path_;
  absl::flat_hash_map<uint64_t, Watched> by_connection_;
  size_t size_ = 0;
};

}  // namespace keel::server::zookeeper
