#include "server/layers/config/config_api.h"

#include <atomic>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "base/run_queue.h"
#include "base/status_macros.h"
#include "base/string_view.h"
#include "server/frontend/etcd/gateway/errors.h"
#include "server/frontend/rest/json_text.h"
#include "server/layers/config/console_routes.h"
#include "server/layers/config/instance_routes.h"

namespace keel::server {
namespace {

constexpr std::string_view kConfigRoot = "/v3/config/";

// Runs the routes that block on the store, a few at a time. Thread-safe.
class ConfigWorkers {
 public:
  struct Limits {
    int threads;
    int requests;
    size_t body_bytes;
  };

  explicit ConfigWorkers(Limits limits) : limits_(limits), queue_("config", &Scheduler::Real(), limits.threads) {}

  // Only a caller whom the store knows gets a place in the queue.
  void Admit(const std::shared_ptr<rest::Call>& call, configs::Route route) {
    if (call->request.method != "POST") return call->Respond(MethodNotAllowed());
    if (call->request.body.size() > limits_.body_bytes) return call->Fail(errors::kRequestTooLarge());
    const auto user = std::make_shared<std::string>();
    const auto identify = [user](const Caller& checked, Done end) {
      *user = checked.who().user();
      end(absl::OkStatus());
    };
    call->backend.store.Guard(call->caller, {.needs = rest::NeedsToList({})}, identify,
                              [this, call, user, route](const absl::Status& status) {
                                status.ok() ? Enqueue(call, *user, route) : call->Fail(status);
                              });
  }

  void Stop() { queue_.Stop(); }

 private:
  void Enqueue(const std::shared_ptr<rest::Call>& call, const std::string& user, configs::Route route) {
    if (++queued_ > limits_.requests) {
      --queued_;
      return call->Fail(absl::ResourceExhaustedError("too many requests about configurations are waiting; try again"));
    }
    const bool is_queued = queue_.Run([this, call, user, route] {
      absl::StatusOr<HttpResponse> response = Serve(*call, user, route);
      --queued_;
      response.ok() ? call->Respond(*std::move(response)) : call->Fail(response.status());
    });
    if (!is_queued) call->Fail(errors::kStopped());
  }

  static absl::StatusOr<HttpResponse> Serve(const rest::Call& call, const std::string& user, configs::Route route) {
    KEEL_ASSIGN_OR_RETURN(const rest::Json body, rest::ParseJson(call.request.body));
    configs::BlockingCall blocking(call, user, body);
    rest::Json answer = rest::Json::object();
    try {
      KEEL_RETURN_IF_ERROR(route(blocking, answer));
    } catch (const rest::Json::exception& error) {
      // The routes run users' schemas on users' documents, and no surprise in either may end the member.
      return absl::InternalError(absl::StrCat("the request could not be processed: ", error.what()));
    }
    HttpResponse response = rest::JsonResponse(JsonText(answer));
    response.held = blocking.largest_share();
    return response;
  }

  const Limits limits_;
  std::atomic<int> queued_ = 0;
  RunQueue queue_;
};

// Returns a view into the request. As at the gateway, "Bearer" may stand before the token.
std::string_view GatewayTokenOf(const HttpRequest& request) {
  for (const auto& [name, value] : request.headers) {
    if (absl::EqualsIgnoreCase(name, "Authorization")) return ToStd(absl::StripPrefix(value, "Bearer "));
  }
  return {};
}

class ConfigApiImpl final : public ConfigApi {
 public:
  ConfigApiImpl(Store* store, HttpHandler* gateway, bool serves_console)
      : store_(*store), gateway_(*gateway), serves_console_(serves_console) {}

  void Handle(HttpRequest request, HttpDone done) override {
    if (!request.path.starts_with(kConfigRoot)) return gateway_.Handle(std::move(request), std::move(done));
    rest::Backend* const backend = Backend();
    if (backend == nullptr) return done(ErrorResponse(errors::kStopped()));
    const std::string name = request.path.substr(kConfigRoot.size());
    HttpDone with_headers = [done = std::move(done)](HttpResponse response) mutable {
      response.headers.emplace_back("Cache-Control", "no-store");
      if (response.status == 200) response.headers.emplace_back("X-Content-Type-Options", "nosniff");
      done(std::move(response));
    };
    const auto call = std::make_shared<rest::Call>(backend, std::move(request), std::move(with_headers));
    call->word_error = ErrorResponse;
    call->caller.token = GatewayTokenOf(call->request);
    if (name == "release") {
      call->caller.name = {"keel.Config", "Release"};
      call->request.method == "GET" ? configs::ServeRelease(*call) : call->Respond(MethodNotAllowed());
    } else if (name == "report") {
      call->caller.name = {"keel.Config", "Report"};
      call->caller.is_renewal = true;
      reports_.Admit(call, configs::TakeReport);
    } else if (const configs::Route route = configs::FindConsoleRoute(name); route != nullptr && serves_console_) {
      call->caller.name = {"keel.Config", "Console"};
      console_.Admit(call, route);
    } else {
      call->Respond(NotFound());
    }
  }

  void Stop() override {
    absl::ReleasableMutexLock lock(&mu_);
    is_stopped_ = true;
    rest::Backend* const backend = backend_.get();
    lock.Release();
    if (backend != nullptr) backend->waiters.Stop();
    reports_.Stop();
    console_.Stop();
  }

 private:
  // The backend opens a watch stream, so it is made at the first request. Returns null after Stop().
  rest::Backend* Backend() {
    absl::MutexLock lock(&mu_);
    if (is_stopped_) return nullptr;
    if (backend_ == nullptr) backend_ = std::make_unique<rest::Backend>(&store_, "/keel/config/");
    return backend_.get();
  }

  Store& store_;
  HttpHandler& gateway_;
  const bool serves_console_;

  absl::Mutex mu_;
  bool is_stopped_ ABSL_GUARDED_BY(mu_) = false;
  std::unique_ptr<rest::Backend> backend_ ABSL_GUARDED_BY(mu_);

  ConfigWorkers reports_{{.threads = 16, .requests = 8192, .body_bytes = 8U << 10U}};
  // One thread bounds the processor time and the memory that schema checks can take.
  ConfigWorkers console_{{.threads = 1, .requests = 32, .body_bytes = 2U << 20U}};
};

}  // namespace

std::unique_ptr<ConfigApi> ConfigApi::Start(Store* store, HttpHandler* gateway, bool serves_console) {
  return std::make_unique<ConfigApiImpl>(store, gateway, serves_console);
}

}  // namespace keel::server
