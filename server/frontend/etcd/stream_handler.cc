#include "server/frontend/etcd/stream_handler.h"

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "server/frontend/etcd/etcd_errors.h"

namespace keel::server {

bool StreamHandler::Open(CallClass call_class, size_t request_bytes) {
  call_->Listen(shared_from_this());
  caller_.request_bytes = request_bytes;
  const auto admitted = frontend_.store.AdmitStream(caller_, call_class, weak_from_this());
  admitted_ = admitted.value_or(nullptr);
  if (!admitted.ok()) End(admitted.status());
  return admitted.ok();
}

bool StreamHandler::Send(Payload message, bool more_follows) {
  if (ending_) return false;
  record_.Sent(message.size());
  return call_->Send(std::move(message), more_follows);
}

void StreamHandler::End(absl::Status status) {
  if (ending_.exchange(true)) return;
  caller_.cancellation->Cancel();
  status = InEtcdWords(status);
  frontend_.observer.Observe({.service = caller_.name.service,
                              .method = caller_.name.method,
                              .headers = headers(),
                              .status = status,
                              .interval = record_.Handled(status)});
  call_->Finish(std::move(status));
}

void StreamHandler::OnClosed() {
  End(CancelStatus());
  admitted_ = nullptr;
}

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

}  // namespace keel::server
