#pragma once

#include <atomic>
#include <concepts>
#include <functional>
#include <utility>

#include "base/run_queue.h"
#include "server/recipes/objects/model.h"
#include "server/store/store.h"

namespace keel::server {

namespace objects {
class StoreKeyspace;
}  // namespace objects

template <typename Request>
concept ObjectRequest =
    std::same_as<Request, api::ObjectListRequest> || std::same_as<Request, api::ObjectWriteRequest> ||
    std::same_as<Request, api::DrainRequest> || std::same_as<Request, api::UndoRequest>;

// Any user may ask. Each step of the work is then checked, limited and audited like a request of its own.
Needs NeedsOf(const ObjectRequest auto&) {
  return {.who = Needs::Who::kKeyUser, .kind = Needs::Kind::kRead, .is_checked_later = true};
}

// Serves keel.api.Objects. Thread-safe.
class ObjectService {
 public:
  ObjectService(Store* store, objects::Model model) : store_(*store), model_(std::move(model)) {}

  void Execute(const Caller& caller, const api::ObjectListRequest& request, api::ObjectListResponse* response,
               Done done);
  void Execute(const Caller& caller, const api::ObjectWriteRequest& request, api::ObjectWriteResponse* response,
               Done done);
  void Execute(const Caller& caller, const api::DrainRequest& request, api::DrainResponse* response, Done done);
  void Execute(const Caller& caller, const api::UndoRequest& request, api::UndoResponse* response, Done done);

  // Must be called after the node has stopped and before the store is joined. Idempotent; blocks.
  void Stop();

 private:
  using Work = std::function<absl::Status(objects::StoreKeyspace&)>;
  struct Workers {
    explicit Workers(int threads) : queue("objects", &Scheduler::Real(), threads) {}

    std::atomic<int> requests = 0;
    RunQueue queue;
  };

  void Admit(Workers& workers, const Caller& caller, Work work, Done done);
  void Enqueue(Workers& workers, const Caller& caller, Work work, Done done);

  Store& store_;
  const objects::Model model_;
  Workers reads_{2};
  Workers writes_{4};
  Workers undos_{1};  // One thread bounds the memory of the plans.
};

}  // namespace keel::server
