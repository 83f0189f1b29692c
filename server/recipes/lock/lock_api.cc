#include "server/recipes/lock/lock_api.h"

#include <utility>

#include "base/errors.h"

namespace keel::server {

std::shared_ptr<PendingCall> LockApi::Lock(const v3lockpb::LockRequest& request,
                                           absl::AnyInvocable<void(absl::StatusOr<v3lockpb::LockResponse>)> done,
                                           const Caller& caller) {
  return queue_->AwaitTurn({.prefix = request.name() + "/",
                            .lease = request.lease(),
                            .value = "",
                            .on_existing = TurnRequest::OnExisting::kKeepValue,
                            .gone = errors::kLockLeaseEnded,
                            .caller = {.identity = caller.identity}},
                           [store = store_, done = std::move(done)](absl::StatusOr<Turn> turn) mutable {
                             if (!turn.ok()) {
                               done(turn.status());
                               return;
                             }
                             v3lockpb::LockResponse response;
                             store->FillHeader(turn->confirmed_at.value(), response.mutable_header());
                             response.set_key(turn->key);
                             done(std::move(response));
                           });
}

void LockApi::Unlock(const v3lockpb::UnlockRequest& request,
                     absl::AnyInvocable<void(absl::StatusOr<v3lockpb::UnlockResponse>)> done, const Caller& caller) {
  if (request.key().empty()) {
    done(AsUnknown(errors::kEmptyKey()));
    return;
  }
  command::Command command;
  command.mutable_delete_range()->set_key(request.key());
  store_->Propose(caller, std::move(command),
                  [store = store_, done = std::move(done)](absl::StatusOr<ApplyResult> result) mutable {
                    const absl::Status status = result.ok() ? result->status : result.status();
                    if (!status.ok()) {
                      done(AsUnknown(status));
                      return;
                    }
                    v3lockpb::UnlockResponse response;
                    store->FillHeader(result->revision, response.mutable_header());
                    done(std::move(response));
                  });
}

}  // namespace keel::server
