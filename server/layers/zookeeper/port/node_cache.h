#pragma once

#include "absl/container/flat_hash_map.h"
#include "server/layers/zookeeper/model/records.h"
#include "storage/state/read_view.h"

namespace keel::server::zookeeper {

// Remembers the records of nodes without their data. The clients of a failed member restore much the same watches, and
// the store cannot read a record without the data behind it. Not thread-safe.
class NodeCache {
 public:
  // Returns null if there is no such node. The record is valid until the next call.
  absl::StatusOr<const Node*> Find(const storage::KeyspaceReader& keys, std::string_view path);

 private:
  // The key is the revision and the position in it of the change that wrote the record, so no entry is ever outdated.
  absl::flat_hash_map<std::pair<int64_t, int64_t>, Node> nodes_;
  size_t bytes_ = 0;
};

}  // namespace keel::server::zookeeper
