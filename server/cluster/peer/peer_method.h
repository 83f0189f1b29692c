#pragma once

// Unary methods of the peer port.

#include <algorithm>
#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "base/clock.h"
#include "server/transport/rpc/rpc_methods.h"

namespace keel::server {

// Sends the answer. It must be called once, on any thread.
template <typename Response>
using PeerAnswer = std::function<void(absl::StatusOr<Response>)>;

// A callback that receives the headers and the outcome of each call.
using PeerCallObserver = std::function<void(const RpcHeaders& headers, const absl::Status& outcome)>;

// This registers serve(request, deadline, answer) for a method. `serve` must not block. The deadline is a time of
// Clock::Real(), at most a day ahead. Cancellation is not reported; the answer to a cancelled call is dropped.
template <typename Request, typename Response, typename Serve>
void AddPeerMethod(RpcMethods* methods, const char* service, const char* method, Serve serve,
                   const PeerCallObserver& observer = nullptr) {
  methods->Add(
      service, method,
      {.serve = [serve = std::move(serve), observer](std::shared_ptr<ServerCall> call, const std::string& bytes) {
        Request request;
        if (!request.ParseFromString(bytes)) {
          return call->Finish(absl::InternalError(absl::StrCat("not a ", request.GetTypeName())));
        }
        constexpr absl::Duration kForEver = absl::Hours(24);
        const absl::Duration timeout = std::min(call->headers().timeout.value_or(kForEver), kForEver);
        serve(std::move(request), Clock::Real().Now() + timeout,
              PeerAnswer<Response>([call = std::move(call), observer](const absl::StatusOr<Response>& response) {
                if (observer) observer(call->headers(), response.status());
                if (!response.ok()) return call->Finish(response.status());
                call->Finish(absl::OkStatus(), Payload(response->SerializeAsString()));
              }));
      }});
}

}  // namespace keel::server
