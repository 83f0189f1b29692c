#pragma once

#include <functional>
#include <vector>
#include "absl/functional/any_invocable.h"
#include "absl/synchronization/mutex.h"
#include "server/transport/http/client_listener.h"
#include "server/transport/http/http_handler.h"

namespace keel::server {

// Wraps a port's handler during startup. Until Open(), health probes report "alive but not ready", and all other
// requests and HTTP/2 connections wait. Thread-safe.
class StartingHandler final : public HttpHandler {
 public:
  using TakeHttp2 = std::function<void(Connection connection, std::string_view read)>;

  // `listener` must outlive this handler, and must be stopped before the handler is destroyed.
  StartingHandler(ClientListener* listener, bool takes_http2);

  // Starts the listener, unless it has been started. `tls` may be null if no URL asks for it.
  void Listen(const std::shared_ptr<TlsSource>& tls);
  // Forwards the waiting and all later requests to `handler`, and HTTP/2 connections to `take_http2`.
  void Open(HttpHandler* handler, TakeHttp2 take_http2 = nullptr);
  // Stops holding requests, because the wait may be long. Until Open() they are refused with `reason`, except
  // that /metrics serves the given page.
  void Refuse(std::string reason, std::string metrics);

  void Handle(HttpRequest request, HttpDone done) override;
  bool TakesWebSocket(std::string_view path) const override;

 private:
  // Calls work(true) as soon as Open() has been called. Calls work(false) at once if the wait queue is full, or after
  // Refuse().
  void WhenOpen(absl::AnyInvocable<void(bool)> work);
  std::string reason();
  HttpResponse Refusal(const HttpRequest& request);

  ClientListener& listener_;
  bool is_listening_ = false;
  TakeHttp2 take_http2_;  // It is written before `handler_`, so it needs no lock once `handler_` is set.
  std::atomic<HttpHandler*> handler_{nullptr};
  absl::Mutex mu_;
  std::string metrics_ ABSL_GUARDED_BY(mu_);
  std::string refusal_ ABSL_GUARDED_BY(mu_);
  std::vector<absl::AnyInvocable<void(bool)>> waiting_ ABSL_GUARDED_BY(mu_);
};

}  // namespace keel::server
