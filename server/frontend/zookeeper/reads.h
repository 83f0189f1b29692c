#pragma once

// Answers reads as pure functions of the keys.

#include "absl/functional/function_ref.h"
#include "server/frontend/zookeeper/watch_table.h"
#include "server/store/zookeeper/tree.h"

namespace keel::server::zookeeper {

struct Reader {
  const storage::KeyspaceReader& keys;
  const Identities& client;
  int64_t session = 0;
  // The read stops once this returns false for the bytes that it has looked at.
  absl::FunctionRef<bool(size_t bytes)> may_take;
};

struct ReadResult {
  Error error = Error::kOk;
  std::string body;
  WatchKinds watch = 0;  // The watch to set on the request's path. It is known also if the read was stopped.
  bool was_stopped = false;
};

// Executes a request that only reads. An error means that the state is damaged.
absl::StatusOr<ReadResult> ExecuteRead(const Request& request, const Reader& reader);

// The watches that a client sets again after a reconnect.
struct SavedWatches {
  int64_t zxid_seen = 0;
  std::vector<std::string> data, missing, children, persistent, recursive;
};

// Calls `fire` for each watch whose change the client has missed, and `keep` for the others. As with any notification,
// a client learns nothing about a node that it may not read.
void RestoreWatches(const SavedWatches& saved, Overlay& keys, const Identities& client,
                    absl::FunctionRef<void(EventType, const std::string& path)> fire,
                    absl::FunctionRef<void(WatchKinds, const std::string& path)> keep);

}  // namespace keel::server::zookeeper
