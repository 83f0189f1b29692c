#include "server/recipes/object_service.h"

#include "base/errors.h"
#include "base/status_macros.h"
#include "server/recipes/objects/served_undo.h"

namespace keel::server {

void ObjectService::Execute(const Caller& caller, const api::ObjectListRequest& request,
                            api::ObjectListResponse* response, Done done) {
  const auto work = [this, &request, response](objects::StoreKeyspace& keys) -> absl::Status {
    KEEL_ASSIGN_OR_RETURN(*response, model_.List(keys, request));
    store_.FillHeader(keys.reached(), response->mutable_header());
    return absl::OkStatus();
  };
  Admit(reads_, caller, work, std::move(done));
}

void ObjectService::Execute(const Caller& caller, const api::ObjectWriteRequest& request,
                            api::ObjectWriteResponse* response, Done done) {
  const auto work = [this, &request, response](objects::StoreKeyspace& keys) {
    const absl::StatusOr<bool> succeeded = model_.Write(keys, request);
    response->set_succeeded(succeeded.value_or(false));
    store_.FillHeader(keys.reached(), response->mutable_header());
    return succeeded.status();
  };
  Admit(writes_, caller, work, std::move(done));
}

void ObjectService::Execute(const Caller& caller, const api::DrainRequest& request, api::DrainResponse* response,
                            Done done) {
  const auto work = [this, &request, response](objects::StoreKeyspace& keys) -> absl::Status {
    KEEL_ASSIGN_OR_RETURN(*response->mutable_outcome(), model_.Drain(keys, request));
    store_.FillHeader(keys.reached(), response->mutable_header());
    return absl::OkStatus();
  };
  Admit(writes_, caller, work, std::move(done));
}

void ObjectService::Execute(const Caller& caller, const api::UndoRequest& request, api::UndoResponse* response,
                            Done done) {
  const auto work = [this, &request, response](objects::StoreKeyspace& keys) {
    return objects::ServeUndo(model_, keys, request, response);
  };
  Admit(undos_, caller, work, std::move(done));
}

void ObjectService::Stop() {
  for (Workers* const workers : {&reads_, &writes_, &undos_}) workers->queue.Stop();
}

// Only a caller whom the store knows gets a place in a queue.
void ObjectService::Admit(Workers& workers, const Caller& caller, Work work, Done done) {
  auto enqueue = [this, &workers, caller, work = std::move(work),
                  done = std::move(done)](const absl::Status& status) mutable {
    status.ok() ? Enqueue(workers, caller, std::move(work), std::move(done)) : done(status);
  };
  const auto identify = [](const Caller&, Done end) { end(absl::OkStatus()); };
  store_.Guard(caller, {.needs = NeedsOf(api::ObjectListRequest())}, identify, std::move(enqueue));
}

void ObjectService::Enqueue(Workers& workers, const Caller& caller, Work work, Done done) {
  constexpr int kRequestsMax = 32;
  if (++workers.requests > kRequestsMax) {
    --workers.requests;
    return done(errors::kTooManyRequests());
  }
  const auto end = std::make_shared<Done>(std::move(done));
  const bool is_queued = workers.queue.Run([this, &workers, caller, work = std::move(work), end] {
    objects::StoreKeyspace keys(&store_, caller);
    const absl::Status status = work(keys);
    --workers.requests;
    (*end)(status);
  });
  if (!is_queued) (*end)(errors::kStopped());
}

}  // namespace keel::server
