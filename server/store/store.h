#pragma once

// The client-facing services, put together: KV, Watch, Lease, Cluster, Maintenance, Auth, Lock, Election and the
// standard health service, over the handlers they adapt.

#include <memory>
#include <vector>

#include "absl/time/time.h"
#include "proto/keel_namespace.pb.h"
#include "server/frontend/etcd/trace/trace_options.h"
#include "server/store/auth/auth_options.h"
#include "server/store/guard/client_limits.h"
#include "server/store/member.h"
#include "server/store/read/reply_budget.h"
#include "server/transport/rpc/rpc_methods.h"

namespace keel::server {

// Thread-safe. Life cycle: Start; Stop; the end of whoever serves methods(); destruction.
class ApiServices {
 public:
  struct Options {
    // A stream that requires a leader ends after three of these without one.
    absl::Duration election_timeout = absl::Seconds(1);
    int read_threads = 2;  // Execute range reads, so that neither raft nor apply waits for a disk.
    ReplyBudget::Options replies;
    AuthOptions auth;
    TraceOptions trace;
    ClientLimits limits;
  };

  // `member` is complete and outlives it.
  static std::unique_ptr<ApiServices> Start(const Member* member, const Options& options);
  virtual ~ApiServices() = default;

  virtual const RpcMethods* methods() const = 0;

  // New calls get kUnavailable "etcdserver: server stopped"; so do open streams and waiting locks and campaigns, within
  // a second. Unary calls in progress end with their proposal or read. Before the hub, the proposer, the lease keeper
  // and the node stop; idempotent; blocks.
  virtual void Stop() = 0;
  // Waits for the reads that are under way, which nobody is told of any more: to be called after Stop(), when the
  // connections have ended, and before the state is closed.
  virtual void Join() = 0;

  virtual ReplyBudget::Stats reply_stats() const = 0;
  virtual std::vector<api::NamespaceStatus> namespaces() const = 0;
};

}  // namespace keel::server
