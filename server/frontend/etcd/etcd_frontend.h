#pragma once

#include <string>
#include <utility>
#include "base/run_queue.h"
#include "server/frontend/etcd/methods.h"
#include "server/frontend/etcd/trace/request_observer.h"
#include "server/recipes/locks.h"
#include "server/store/store.h"

namespace keel::server {

// Serves etcd's protocol: `methods` are for an RpcServer and the JSON gateway. Thread-safe.
struct EtcdFrontend {
  // The pointers outlive it.
  EtcdFrontend(Store* data, Locks* recipes, Metrics* counters, const TraceOptions& trace,
               const std::string& member_name)
      : store(*data), locks(*recipes), metrics(*counters), observer(trace, member_name, counters) {
    for (const EtcdMethod& row : EtcdMethods()) methods.Add(row.name.service, row.name.method, row.serve(this, &row));
  }

  // Hands a request to the recipe that knows it, or else to the store.
  template <typename Request, typename Response>
  void Execute(const Caller& caller, const Request& request, Response* response, Done done) {
    if constexpr (requires { locks.Execute(caller, request, response, Done()); }) {
      locks.Execute(caller, request, response, std::move(done));
    } else {
      store.Execute(caller, request, response, std::move(done));
    }
  }

  // Call it when the connections have ended.
  void Stop() {
    senders.Stop();
    observer.Stop();
  }

  Store& store;
  Locks& locks;
  Metrics& metrics;
  RequestObserver observer;
  RunQueue senders{"watch-send"};  // Serial, so that a batch of streams that the hub calls costs one wake-up.
  RpcMethods methods;
};

}  // namespace keel::server
