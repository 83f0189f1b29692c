#include "server/frontend/rest/port.h"

#include <utility>
#include "base/log.h"
#include "base/status_macros.h"

namespace keel::server::rest {

Port::Port(Options options, std::string own_prefix, Serve serve)
    : options_(std::move(options)), own_prefix_(std::move(own_prefix)), serve_(std::move(serve)) {
  Metrics* const metrics = options_.metrics;
  const std::string prefix = "keel_" + options_.name;
  const std::string subject = "Requests at --listen-" + options_.name + "-urls that got ";
  metrics->AddCounter(prefix + "_requests_total", subject + "an answer.", &requests_);
  metrics->AddCounter(prefix + "_refusals_total", subject + "the status 403 or 429.", &refusals_);
  metrics->AddCounter(prefix + "_failures_total", subject + "the status 500.", &failures_);
}

absl::Status Port::Bind() {
  if (options_.listener.listen.empty()) return absl::OkStatus();
  backend_.emplace(options_.store, own_prefix_);
  KEEL_ASSIGN_OR_RETURN(listener_, ClientListener::Bind(options_.listener));
  if (options_.tls != nullptr) listener_->UseTls(options_.tls);
  return absl::OkStatus();
}

void Port::Start() {
  if (listener_ == nullptr) return;
  listener_->Start(this);
  for (const Url& url : listener_->addresses())
    KEEL_LOG_INFO("serving a further API", {{"api", options_.name}, {"address", url.ToString()}});
}

void Port::Stop() {
  if (backend_.has_value()) backend_->waiters.Stop();
  if (listener_ != nullptr) listener_->Stop();
}

void Port::Handle(HttpRequest request, HttpDone done) {
  HttpDone counted = [this, done = std::move(done)](HttpResponse response) mutable {
    ++requests_;
    if (response.status == 403 || response.status == 429) ++refusals_;
    if (response.status == 500) ++failures_;
    // A browser must not take a stored value or an echoed name for a page.
    response.headers.emplace_back("X-Content-Type-Options", "nosniff");
    done(std::move(response));
  };
  if (std::optional<HttpResponse> refusal = options_.refusal(request)) return counted(*std::move(refusal));
  serve_(&*backend_, std::move(request), std::move(counted));
}

}  // namespace keel::server::rest
