#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "absl/container/flat_hash_map.h"
#include "absl/container/flat_hash_set.h"
#include "absl/status/status.h"
#include "server/transport/rpc/server_call.h"

namespace keel::server {

struct RpcMethod {
  bool client_streams = false;  // Its calls begin without a message.
  // Its calls may take as long as the client likes: they have a handler (ServerCall::Listen), and their deadlines are
  // watched over.
  bool lasts = false;
  // Another thread produces many small messages of a lasting call at once. The I/O thread sends them together, where
  // each would otherwise take a system call.
  bool answers_in_batches = false;
  bool carries_password = false;  // The buffer that its request was read into is wiped.
  // Called once for each call, on the thread that reads its connection, with its first message. Must not block.
  std::function<void(std::shared_ptr<ServerCall> call, std::string message)> serve;
};

// What a server can be asked for. Thread-safe once it is complete.
class RpcMethods {
 public:
  // "etcdserverpb.KV", "Put"
  void Add(std::string_view service, std::string_view method, RpcMethod served);

  // By "/etcdserverpb.KV/Put"; null: there is none.
  const RpcMethod* Find(std::string_view path) const;
  // Why there is none.
  absl::Status Unknown(std::string_view path) const;

 private:
  absl::flat_hash_map<std::string, RpcMethod> methods_;
  absl::flat_hash_set<std::string> services_;
};

}  // namespace keel::server
