#pragma once

// What all calls of the gateway have in common, and the list of those that are open.

#include <memory>
#include <string>

#include "absl/base/thread_annotations.h"
#include "absl/container/flat_hash_map.h"
#include "absl/status/status.h"
#include "absl/synchronization/mutex.h"
#include "absl/time/time.h"
#include "base/run_queue.h"
#include "server/frontend/etcd/gateway/call_headers.h"
#include "server/frontend/etcd/gateway/json_codec.h"
#include "server/frontend/etcd/gateway/routes.h"
#include "server/transport/rpc/rpc_methods.h"

namespace keel::server {

class GatewayCall {
 public:
  virtual ~GatewayCall() = default;
  // Ends the call soon, with whatever it has. Thread-safe, idempotent, does not block.
  virtual void Cancel() = 0;
};

// Thread-safe.
class OpenCalls {
 public:
  // False: stopped, the call must not begin.
  bool Add(GatewayCall* call, std::weak_ptr<GatewayCall> weak);
  void Remove(GatewayCall* call);
  // Cancels all and waits until they have ended. Idempotent.
  void Stop();

 private:
  absl::Mutex mu_;
  absl::flat_hash_map<GatewayCall*, std::weak_ptr<GatewayCall>> calls_ ABSL_GUARDED_BY(mu_);
  bool stopped_ ABSL_GUARDED_BY(mu_) = false;
};

// What calls borrow from the gateway, which outlives them.
struct GatewayParts {
  GatewayParts(const RpcMethods* served, size_t bytes_max, int json_threads)
      : methods(*served), message_bytes_max(bytes_max), workers("gateway", &Scheduler::Real(), json_threads) {}

  const RpcMethods& methods;
  const size_t message_bytes_max;
  JsonCodec codec;
  OpenCalls open;
  // Where JSON is read and written: that takes longer than the threads of sockets and calls may be away. The queue
  // needs no bound of its own: a connection has one request at a time.
  RunQueue workers;
};

// As the services see them.
RpcHeaders ToRpcHeaders(const CallHeaders& headers, const Route& route, absl::Time now);

// Whether a request may begin at all: kDeadlineExceeded when it is too late, kResourceExhausted when it is too large.
absl::Status CheckRequest(const GatewayParts& parts, const CallHeaders& headers, const std::string& wire);

}  // namespace keel::server
