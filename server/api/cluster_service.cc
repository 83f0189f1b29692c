#include "server/api/cluster_service.h"

#include "server/api/rpc_call.h"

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
}

}  // namespace keel::server
