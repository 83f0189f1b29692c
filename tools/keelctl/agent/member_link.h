#pragma once

#include <atomic>
#include <future>
#include <map>
#include <memory>
#include "absl/synchronization/mutex.h"
#include "base/job.h"
#include "server/transport/http/curl_transfer.h"
#include "server/transport/net/http_message.h"
#include "tools/keelctl/agent/agent.h"

namespace keel::ctl::agent {

// A heartbeat must reach the next member well before its TTL is over.
inline constexpr absl::Duration kRenewalPatience = absl::Seconds(3);
// Each request gets this answer after MemberLink::Stop().
inline constexpr char kStoppingText[] = "the agent is stopping";

// Returns whether an answer of MemberLink only says that the cluster cannot serve this agent at present.
bool IsOutage(const server::HttpResponse& response);

// Sends requests to one member at a time in the node's name, and moves on to the next when that one fails. Thread-safe.
class MemberLink {
 public:
  // `options` outlives the link.
  explicit MemberLink(const Options* options);
  ~MemberLink();

  // Calls `done` once, and with the status 500 if no member has answered. A request goes to a further member only if
  // it cannot take effect twice. `patience` is the time for each member.
  void Send(server::HttpRequest request, absl::Duration patience, server::HttpDone done);
  std::future<server::HttpResponse> Start(server::HttpRequest request, absl::Duration patience);
  // Does the same, and blocks.
  server::HttpResponse Ask(server::HttpRequest request, absl::Duration patience) {
    return Start(std::move(request), patience).get();
  }
  // Fails all requests, also the later ones.
  void Stop();

  // Returns the IP address from which a member was last reached.
  std::string local_address() const;

 private:
  struct Exchange;

  absl::Duration Step();
  void Begin(std::unique_ptr<Exchange> exchange);
  std::unique_ptr<Exchange> Take(CURL* handle);
  void Finish(std::unique_ptr<Exchange> exchange, CURLcode code);

  const Options& options_;
  const std::string secret_;
  mutable absl::Mutex mu_;
  std::vector<std::unique_ptr<Exchange>> queued_ ABSL_GUARDED_BY(mu_);
  std::string local_address_ ABSL_GUARDED_BY(mu_);
  bool is_stopped_ ABSL_GUARDED_BY(mu_) = false;

  // Only the job uses these.
  CurlMulti multi_ = NewCurlMulti();
  std::map<CURL*, std::unique_ptr<Exchange>> running_;
  size_t current_;
  size_t buffered_bytes_ = 0;
  Job job_{"members", [this] { return Step(); }};
};

}  // namespace keel::ctl::agent
