#pragma once

#include <algorithm>
#include <string>
#include <utility>
#include "base/processors.h"
#include "base/run_queue.h"
#include "server/frontend/etcd/methods.h"
#include "server/frontend/etcd/trace/request_observer.h"
#include "server/recipes/locks.h"
#include "server/recipes/object_service.h"
#include "server/store/store.h"

namespace keel::server {

// Implements the etcd API. The gRPC server and the JSON gateway both dispatch to `methods`. Thread-safe.
struct EtcdFrontend {
  // The pointers must outlive this object.
  EtcdFrontend(Store* data, Locks* recipes, Metrics* counters, const TraceOptions& trace,
               const std::string& member_name, objects::Model model = {})
      : store(*data),
        locks(*recipes),
        metrics(*counters),
        observer(trace, member_name, counters),
        object_service(data, std::move(model)) {
    for (const EtcdMethod& row : EtcdMethods()) methods.Add(row.name.service, row.name.method, row.serve(this, &row));
  }

  // Passes lock and election requests to Locks, those about objects to their service, and all other requests to the
  // store.
  template <typename Request, typename Response>
  void Execute(const Caller& caller, const Request& request, Response* response, Done done) {
    if constexpr (requires { locks.Execute(caller, request, response, Done()); }) {
      locks.Execute(caller, request, response, std::move(done));
    } else if constexpr (ObjectRequest<Request>) {
      object_service.Execute(caller, request, response, std::move(done));
    } else {
      store.Execute(caller, request, response, std::move(done));
    }
  }

  // Must be called after the connections have ended.
  void Stop() {
    object_service.Stop();
    senders.Stop();
    observer.Stop();
  }

  Store& store;
  Locks& locks;
  Metrics& metrics;
  RequestObserver observer;
  ObjectService object_service;
  // On a small machine it is serial, so that the watch hub notifies many streams with one wake-up. A stream has one
  // sender at a time in any case.
  RunQueue senders{"watch-send", &Scheduler::Real(), std::max(1, UsableProcessors() / 4)};
  RpcMethods methods;
};

}  // namespace keel::server
