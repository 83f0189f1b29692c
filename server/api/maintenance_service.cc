#include "server/api/maintenance_service.h"

#include <memory>
#include <utility>

#include "base/status_macros.h"
#include "server/api/paged_stream.h"
#include "server/api/rpc_call.h"

namespace keel::server {
namespace {

constexpr RpcName MaintenanceRpc(const char* method) { return {"etcdserverpb.Maintenance", method}; }

absl::StatusOr<PagedStream::Pieces> SnapshotPieces(const MaintenanceHandlers& handlers, const Call& call,
                                                   const etcdserverpb::SnapshotRequest& request) {
  KEEL_ASSIGN_OR_RETURN(std::shared_ptr<SnapshotPager> pager, handlers.Snapshot(call, request));
  return [pager = std::move(pager)](PagedStream::PieceDone done) {
    auto response = std::make_shared<etcdserverpb::SnapshotResponse>();
    pager->Next(response.get(), [response, done = std::move(done)](absl::StatusOr<bool> last) mutable {
      if (!last.ok()) return done(std::move(last).status());
      done(PagedStream::Piece{.message = ToPayload(*response), .last = *last});
    });
  };
}

}  // namespace

void MaintenanceService::AddTo(RpcMethods* methods) const {
  AddUnary(methods, base_, MaintenanceRpc("Alarm"), &handlers_, &MaintenanceHandlers::Alarm);
  AddUnary(methods, base_, MaintenanceRpc("Status"), &handlers_, &MaintenanceHandlers::Status);
  AddUnary(methods, base_, MaintenanceRpc("Defragment"), &handlers_, &MaintenanceHandlers::Defragment);
  AddPatient(methods, base_, MaintenanceRpc("Hash"), &handlers_, &MaintenanceHandlers::Hash);
  AddPatient(methods, base_, MaintenanceRpc("HashKV"), &handlers_, &MaintenanceHandlers::HashKV);
  AddUnary(methods, base_, MaintenanceRpc("MoveLeader"), &handlers_, &MaintenanceHandlers::MoveLeader);
  AddUnary(methods, base_, MaintenanceRpc("Downgrade"), &handlers_, &MaintenanceHandlers::Downgrade);
  AddServerStream<etcdserverpb::SnapshotRequest, PagedStream>(
      methods, base_, MaintenanceRpc("Snapshot"), CallClass::kLearnersToo,
      [this](PagedStream& stream, const Call& call, const etcdserverpb::SnapshotRequest& request) {
        stream.Serve(call, [&](const Call& asked) { return SnapshotPieces(handlers_, asked, request); });
      });
}

}  // namespace keel::server
