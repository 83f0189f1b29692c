#include "server/frontend/etcd/maintenance_service.h"

#include <memory>
#include <string>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "server/frontend/etcd/paged_stream.h"
#include "server/frontend/etcd/rpc_call.h"

namespace keel::server {
namespace {

constexpr RpcName MaintenanceRpc(const char* method) { return {"etcdserverpb.Maintenance", method}; }

absl::StatusOr<SnapshotFormat> SnapshotFormatFor(const RpcHeaders& headers) {
  if (!headers.snapshot_format.has_value()) {
    // The first release of keelctl and the C++ library names no format, restores only Keel's, and differs from etcd's
    // clients by nothing but its user agent.
    return headers.is_plain_grpc_cpp ? SnapshotFormat::kKeel : SnapshotFormat::kEtcd;
  }
  const std::string& name = *headers.snapshot_format;
  if (name == "keel") return SnapshotFormat::kKeel;
  if (name == "etcd") return SnapshotFormat::kEtcd;
  constexpr size_t kShownBytesMax = 32;
  return absl::InvalidArgumentError(absl::StrCat(R"(metadata keel-snapshot-format is ")",
                                                 absl::CHexEscape(name.substr(0, kShownBytesMax)),
                                                 R"("; use "keel" or "etcd")"));
}

absl::StatusOr<PagedStream::Pieces> SnapshotPieces(const MaintenanceHandlers& handlers, const Call& call,
                                                   const RpcHeaders& headers) {
  KEEL_ASSIGN_OR_RETURN(const SnapshotFormat format, SnapshotFormatFor(headers));
  KEEL_ASSIGN_OR_RETURN(std::shared_ptr<SnapshotPager> pager, handlers.Snapshot(call, format));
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
      [this](PagedStream& stream, const Call& call, const etcdserverpb::SnapshotRequest&) {
        stream.Serve(call, [&](const Call& asked) { return SnapshotPieces(handlers_, asked, stream.headers()); });
      });
}

}  // namespace keel::server
