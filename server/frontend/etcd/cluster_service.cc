#include "server/frontend/etcd/cluster_service.h"

#include <utility>

#include "server/frontend/etcd/rpc_call.h"
#include "server/store/handlers/upgrade_handlers.h"

namespace keel::server {
namespace {

constexpr RpcName ClusterRpc(const char* method) { return {"etcdserverpb.Cluster", method}; }

}  // namespace

void ClusterService::AddTo(RpcMethods* methods) const {
  AddPatient(methods, base_, ClusterRpc("MemberAdd"), &handlers_, &ClusterHandlers::MemberAdd);
  AddPatient(methods, base_, ClusterRpc("MemberRemove"), &handlers_, &ClusterHandlers::MemberRemove);
  AddPatient(methods, base_, ClusterRpc("MemberUpdate"), &handlers_, &ClusterHandlers::MemberUpdate);
  AddUnary(methods, base_, ClusterRpc("MemberList"), &handlers_, &ClusterHandlers::MemberList);
  AddPatient(methods, base_, ClusterRpc("MemberPromote"), &handlers_, &ClusterHandlers::MemberPromote);
  AddPatient(methods, base_, {"keel.api.Cluster", "MemberReplace"}, &handlers_, &ClusterHandlers::MemberReplace);
  AddPatient(methods, base_, {"keel.api.Cluster", "ObserverAdd"}, &handlers_, &ClusterHandlers::ObserverAdd);
  AddUnary<api::UpgradeStatusRequest, api::UpgradeStatusResponse>(
      methods, base_, {"keel.api.Cluster", "UpgradeStatus"},
      [member = base_->member](const Call& /*call*/, const auto& /*request*/, auto* response, Done done) {
        HandleUpgradeStatus(*member, response, std::move(done));
      });
  AddPatient<api::ScrubRequest, api::ScrubResponse>(
      methods, base_, {"keel.api.Cluster", "Scrub"},
      [member = base_->member](const Call& /*call*/, const auto& /*request*/, auto* response, Done done) {
        member->scrub([member, response, done = std::move(done)](const absl::StatusOr<ScrubResult>& result) mutable {
          if (!result.ok()) return done(result.status());
          member->FillHeader(0, response->mutable_header());
          response->set_bytes_read(result->bytes);
          response->set_damage(result->damage);
          done(absl::OkStatus());
        });
      });
}

}  // namespace keel::server
