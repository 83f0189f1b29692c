#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "absl/base/thread_annotations.h"
#include "absl/functional/any_invocable.h"
#include "absl/synchronization/mutex.h"
#include "base/clock.h"
#include "server/frontend/etcd/gateway/gateway_call.h"
#include "server/frontend/etcd/gateway/local_call.h"
#include "server/frontend/etcd/gateway/routes.h"
#include "server/transport/http/http_handler.h"

namespace keel::server {

// A call that answers with messages, one line of JSON each. The next message is read when the connection asks for the
// next piece, so a client that reads slowly holds up the stream and nothing gathers here.
//
// Requests are taken off the body, and then off what the client sends after it, one by one as the call accepts them;
// after the last one it is half-closed, which ends a keep-alive and leaves a watch running. Text that is no request
// ends them, too, unless it is the first.
//
// Kept alive by the call until that has ended, and by the connection that it answers.
class StreamCall final : public HttpStream,
                         public GatewayCall,
                         public LocalCall::Caller,
                         public std::enable_shared_from_this<StreamCall> {
 public:
  using Done = absl::AnyInvocable<void(HttpResponse)>;
  using Piece = absl::AnyInvocable<void(std::optional<std::string>)>;

  // `input`: what follows the body; may be null.
  StreamCall(GatewayParts* parts, const Route* route, CallHeaders headers, std::string body,
             std::shared_ptr<HttpInput> input, Done done)
      : parts_(*parts),
        route_(*route),
        headers_(std::move(headers)),
        call_(std::make_shared<LocalCall>(&parts->workers, ToRpcHeaders(headers_, *route, Clock::Real().Now()))),
        body_(std::move(body)),
        rest_(body_),
        input_(std::move(input)),
        done_(std::move(done)) {}

  // On a worker. `done` is called once: with the first message on its way, or with the error instead of it.
  void Start();

  void Next(Piece piece) override;
  void Cancel() override { call_->Cancel(absl::CancelledError("context canceled")); }

 private:
  Done TakeDone();
  // Offers the next request, waits for more of the body, or ends the requests. On a worker.
  void SendNext();
  void AwaitInput();
  void EndRequests();

  void OnTaken() override { SendNext(); }
  void OnAnswer(std::string wire, std::shared_ptr<const void> held) override;
  void OnEnd(const absl::Status& status) override;

  // Tells whoever waits that there are no messages any more, and why. REQUIRES: status_ is there.
  void DeliverEnd();

  GatewayParts& parts_;
  const Route& route_;
  const CallHeaders headers_;
  const std::shared_ptr<LocalCall> call_;
  // Whoever offers owns these.
  std::string body_;
  std::string_view rest_;  // Of the body.
  const std::shared_ptr<HttpInput> input_;

  absl::Mutex mu_;
  Done done_ ABSL_GUARDED_BY(mu_);                         // Until the first message or the end.
  std::optional<std::string> first_ ABSL_GUARDED_BY(mu_);  // The first message, until it is asked for.
  // Of the message that was given out last: the next one is asked for when it has been written.
  std::shared_ptr<const void> held_ ABSL_GUARDED_BY(mu_);
  Piece piece_ ABSL_GUARDED_BY(mu_);                         // Asked for.
  std::optional<absl::Status> status_ ABSL_GUARDED_BY(mu_);  // How the call has ended.
  bool error_told_ ABSL_GUARDED_BY(mu_) = false;
};

}  // namespace keel::server
