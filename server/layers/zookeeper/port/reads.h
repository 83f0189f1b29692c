#pragma once

// Answers reads as pure functions of the keys.

#include "absl/functional/function_ref.h"
#include "server/layers/zookeeper/model/tree.h"
#include "server/layers/zookeeper/port/watch_table.h"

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

}  // namespace keel::server::zookeeper
