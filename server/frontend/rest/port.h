#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include "server/frontend/rest/call.h"
#include "server/store/metrics.h"
#include "server/transport/http/client_listener.h"

namespace keel::server::rest {

// The listener of one HTTP API. Without URLs it only shows its metrics.
class Port final : public HttpHandler {
 public:
  struct Options {
    std::string name;  // It is part of the metrics' names.
    ClientListener::Options listener;
    std::shared_ptr<TlsSource> tls;
    // Applies --cors and --host-whitelist.
    std::function<std::optional<HttpResponse>(const HttpRequest&)> refusal;
    Store* store = nullptr;
    Metrics* metrics = nullptr;
  };
  using Serve = std::function<void(Backend*, HttpRequest, HttpDone)>;

  // `own_prefix` is as in Backend.
  Port(Options options, std::string own_prefix, Serve serve);

  absl::Status Bind();
  void Start();
  void Stop();

  void Handle(HttpRequest request, HttpDone done) override;

 private:
  const Options options_;
  const std::string own_prefix_;
  const Serve serve_;
  std::atomic<uint64_t> requests_ = 0;
  std::atomic<uint64_t> refusals_ = 0;
  std::atomic<uint64_t> failures_ = 0;
  std::optional<Backend> backend_;
  std::unique_ptr<ClientListener> listener_;
};

}  // namespace keel::server::rest
