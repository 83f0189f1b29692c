#pragma once

#include "server/layers/zookeeper/port/node_cache.h"
#include "server/layers/zookeeper/port/watch_table.h"

namespace keel::server::zookeeper {

// The watches that a client sets again after a reconnect. They are restored one by one, each at the view of its moment.
class SavedWatches {
 public:
  struct Outcome {
    std::string path;
    WatchKinds watch = 0;  // The watch to set, or zero if it has fired while the client was away.
    // As with any notification, a client learns nothing about a node that it may not read.
    std::optional<EventType> missed = std::nullopt;
  };

  // Takes the body of setWatches or setWatches2, and returns nullopt if it is malformed.
  static std::optional<SavedWatches> Parse(Op type, std::string_view body);

  // An error means that the state is damaged. REQUIRES: !empty().
  absl::StatusOr<Outcome> RestoreNext(const storage::KeyspaceReader& keys, const Identities& client, NodeCache* nodes);

  bool empty() const { return next_ == watches_.size(); }
  size_t bytes() const { return watches_.size(); }

 private:
  int64_t zxid_seen_ = 0;
  std::string watches_;  // Each is encoded as its list and its path.
  size_t next_ = 0;      // A position in `watches_`.
};

}  // namespace keel::server::zookeeper
