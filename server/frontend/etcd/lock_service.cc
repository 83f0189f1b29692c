#include "server/frontend/etcd/lock_service.h"

#include <utility>

#include "server/frontend/etcd/rpc_call.h"
#include "server/store/apply/request_check.h"

namespace keel::server {
namespace {

constexpr RpcName LockRpc(const char* method) { return {"v3lockpb.Lock", method, /*hides_codes=*/true}; }

}  // namespace

void LockService::AddTo(RpcMethods* methods) {
  AddPatient<v3lockpb::LockRequest, v3lockpb::LockResponse>(
      methods, base_, LockRpc("Lock"),
      [this](const Call& call, const v3lockpb::LockRequest& request, v3lockpb::LockResponse* response,
             Done done) -> std::shared_ptr<PendingCall> {
        const int64_t cost = QueueCost(request.name(), "", request.lease());
        if (const absl::Status status = base_->admission->AdmitBytes(cost); !status.ok()) {
          base_->admission->RefuseBytes(AsUnknown(status), std::move(done));
          return nullptr;
        }
        return api_.Lock(request, Fill(response, std::move(done)), call.caller());
      });
  AddUnary<v3lockpb::UnlockRequest, v3lockpb::UnlockResponse>(
      methods, base_, LockRpc("Unlock"),
      [this](const Call& call, const v3lockpb::UnlockRequest& request, v3lockpb::UnlockResponse* response, Done done) {
        api_.Unlock(request, Fill(response, std::move(done)), call.caller());
      });
}

}  // namespace keel::server
