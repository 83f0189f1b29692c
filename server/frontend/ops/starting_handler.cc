#include "server/frontend/ops/starting_handler.h"

#include <utility>
#include "server/transport/http/http_text.h"

namespace keel::server {

StartingHandler::StartingHandler(ClientListener* listener, bool takes_http2) : listener_(*listener) {
  if (!takes_http2) return;
  listener_.HandOverHttp2([this](Connection connection, std::string_view read) {
    WhenOpen([this, connection = std::move(connection), first = std::string(read)](bool is_open) mutable {
      if (is_open) take_http2_(std::move(connection), first);
    });
  });
}

void StartingHandler::Listen(const std::shared_ptr<TlsSource>& tls) {
  if (std::exchange(is_listening_, true)) return;
  if (tls != nullptr) listener_.UseTls(tls);
  listener_.Start(this);
}

void StartingHandler::Open(HttpHandler* handler, TakeHttp2 take_http2) {
  absl::MutexLock lock(&mu_);
  take_http2_ = std::move(take_http2);
  handler_ = handler;
  for (auto& work : std::exchange(waiting_, {})) work(true);
}

void StartingHandler::WhenOpen(absl::AnyInvocable<void(bool)> work) {
  constexpr size_t kWaitingMax = 4096;  // Matches the kernel's listen backlog.
  absl::ReleasableMutexLock lock(&mu_);
  const bool is_open = handler_ != nullptr;
  if (!is_open && refusal_.empty() && waiting_.size() < kWaitingMax) return waiting_.push_back(std::move(work));
  lock.Release();
  work(is_open);
}

void StartingHandler::Refuse(std::string reason, std::string metrics) {
  absl::ReleasableMutexLock lock(&mu_);
  refusal_ = std::move(reason);
  metrics_ = std::move(metrics);
  auto waiting = std::exchange(waiting_, {});
  lock.Release();
  for (auto& work : waiting) work(false);
}

std::string StartingHandler::reason() {
  absl::MutexLock lock(&mu_);
  return refusal_.empty() ? "the member is opening its data" : refusal_;
}

HttpResponse StartingHandler::Refusal(const HttpRequest& request) {
  if (request.method == "GET" && request.path == "/metrics") {
    absl::MutexLock lock(&mu_);
    if (!metrics_.empty()) return Text(200, metrics_);
  }
  return ErrorText(503, reason());
}

void StartingHandler::Handle(HttpRequest request, HttpDone done) {
  if (HttpHandler* const handler = handler_) return handler->Handle(std::move(request), std::move(done));
  if (request.method == "GET" && request.path == "/livez") return done(Text(200, "ok\n"));
  if (request.method == "GET" && request.path == "/readyz") return done(ErrorText(503, reason()));
  WhenOpen([this, request = std::move(request), done = std::move(done)](bool is_open) mutable {
    if (!is_open) return done(Refusal(request));
    listener_.Serve(std::move(request), std::move(done));
  });
}

bool StartingHandler::TakesWebSocket(std::string_view path) const {
  const HttpHandler* const handler = handler_;
  return handler != nullptr ? handler->TakesWebSocket(path) : IsGatewayPath(path);
}

}  // namespace keel::server
