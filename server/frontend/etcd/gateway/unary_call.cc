#include "server/frontend/etcd/gateway/unary_call.h"

#include <optional>
#include <utility>

#include "base/errors.h"
#include "server/frontend/etcd/gateway/errors.h"

namespace keel::server {

void UnaryCall::Start(std::string_view json) {
  absl::StatusOr<std::optional<std::string>> wire = parts_.codec.Next(*route_.descriptor->input_type(), &json);
  if (!wire.ok()) return done_(ErrorResponse(wire.status()));
  std::string request = wire->value_or("");  // No body is an empty request.
  if (absl::Status status = CheckRequest(parts_, headers_, request); !status.ok()) return done_(ErrorResponse(status));
  const RpcMethod* const method = parts_.methods.Find(route_.method);
  if (method == nullptr) return done_(ErrorResponse(parts_.methods.Unknown(route_.method)));
  if (!parts_.open.Add(this, weak_from_this())) return done_(ErrorResponse(errors::kStopped()));
  call_->Next();
  call_->Begin(shared_from_this(), method, std::move(request));
}

void UnaryCall::OnEnd(const absl::Status& status) {
  done_(ToResponse(status));
  parts_.open.Remove(this);
}

HttpResponse UnaryCall::ToResponse(const absl::Status& status) {
  if (!status.ok()) return ErrorResponse(status);
  absl::StatusOr<std::string> json = parts_.codec.ToJson(*route_.descriptor->output_type(), answer_);
  if (!json.ok()) return ErrorResponse(json.status());
  return {.status = 200,
          .headers = {{"Content-Type", "application/json"}},
          .body = *std::move(json),
          .held = std::move(held_)};
}

}  // namespace keel::server
