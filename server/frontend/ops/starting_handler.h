#pragma once

#include <functional>
#include <vector>
#include "absl/functional/any_invocable.h"
#include "absl/synchronization/mutex.h"
#include "server/transport/http/client_listener.h"
#include "server/transport/http/http_handler.h"

namespace keel::server {

// Stands in front of a port's handler, so that the port can answer probes while the member opens its data. Until
// Open(), the member is alive but not ready, and all other requests and HTTP/2 connections wait. Thread-safe.
class StartingHandler final : public HttpHandler {
 public:
  using TakeHttp2 = std::function<void(Connection connection, std::string_view read)>;

  // `listener` outlives it, and has stopped before it is destroyed.
  StartingHandler(ClientListener* listener, bool takes_http2);

  // Starts the listener, unless it has been started. `tls` may be null if no URL asks for it.
  void Listen(const std::shared_ptr<TlsSource>& tls);
  // Passes on what has waited, and everything from now on.
  void Open(HttpHandler* handler, TakeHttp2 take_http2 = nullptr);

  void Handle(HttpRequest request, HttpDone done) override;
  bool TakesWebSocket(std::string_view path) const override;

 private:
  // Runs work(true) now or in Open(). If too much waits already, it runs work(false) instead.
  void WhenOpen(absl::AnyInvocable<void(bool)> work);

  ClientListener& listener_;
  bool is_listening_ = false;
  TakeHttp2 take_http2_;  // It is set before `handler_`.
  std::atomic<HttpHandler*> handler_{nullptr};
  absl::Mutex mu_;
  std::vector<absl::AnyInvocable<void(bool)>> waiting_ ABSL_GUARDED_BY(mu_);
};

}  // namespace keel::server
