#include "server/frontend/ops/http_router.h"

#include <algorithm>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/version.h"
#include "server/frontend/ops/debug_vars.h"
#include "server/frontend/ops/health.h"
#include "server/store/metrics.h"
#include "server/transport/http/http_text.h"
#include "server/transport/http/query.h"
#include "server/transport/net/gzip.h"
#include "storage/state/auth_book.h"

namespace keel::server {
namespace {

HttpResponse WithCors(HttpResponse response, const std::string& origin) {
  if (origin.empty()) return response;
  response.headers.emplace_back("Access-Control-Allow-Methods", "POST, GET, OPTIONS, PUT, DELETE");
  response.headers.emplace_back("Access-Control-Allow-Origin", origin);
  response.headers.emplace_back("Access-Control-Allow-Headers", "accept, content-type, authorization");
  response.headers.emplace_back("Vary", "Origin");
  return response;
}

using Done = absl::AnyInvocable<void(HttpResponse)>;

class HttpHandlerImpl final : public HttpHandler {
 public:
  HttpHandlerImpl(const Member* member, HttpScope scope, HttpHandler* gateway, HttpAccess access, HttpHandler* console)
      : member_(*member),
        scope_(scope),
        gateway_(gateway),
        console_(console),
        access_(std::move(access)),
        health_(member) {}

  void Handle(HttpRequest request, Done done) override {
    if (scope_ == HttpScope::kClient) {
      if (std::optional<HttpResponse> refusal = access_.Refusal(request)) return done(*std::move(refusal));
      std::string origin = access_.AllowedOrigin(request);
      HandleForClients(std::move(request),
                       [done = std::move(done), origin = std::move(origin)](HttpResponse response) mutable {
                         done(WithCors(std::move(response), origin));
                       });
    } else if (!HandleForMetrics(request, &done)) {
      done(NotFound());
    }
  }

  bool TakesWebSocket(std::string_view path) const override {
    return scope_ == HttpScope::kClient && gateway_ != nullptr && IsGatewayPath(path);
  }

 private:
  // A certificate names no user here, because it may be a proxy's. A caller that relies on it is told so.
  bool RefusedCertificateUser(const HttpRequest& request, Done* done) const {
    if (!member_.certificate_users || request.origin == nullptr || request.origin->common_name.empty() ||
        !member_.state->auth()->enabled()) {
      return false;
    }
    if (request.path.ends_with("/auth/authenticate") || !HeaderOf(request, "Authorization").empty() ||
        !HeaderOf(request, "Grpc-Metadata-Token").empty()) {
      return false;
    }
    (*done)(ErrorText(
        400, "CommonName of client sending a request against gateway will be ignored and not used as expected"));
    return true;
  }

  void HandleForClients(HttpRequest request, Done done) {
    if (request.method == "OPTIONS") {
      done({.status = 200});
    } else if (request.path == "/version") {
      if (!RefusedMethod(request, &done)) done(Version());
    } else if (request.path == "/debug/vars") {
      if (!RefusedMethod(request, &done)) {
        done({.headers = {{"Content-Type", "application/json; charset=utf-8"}}, .body = DebugVars(member_)});
      }
    } else if (gateway_ != nullptr && IsGatewayPath(request.path)) {
      if (!RefusedCertificateUser(request, &done)) gateway_->Handle(std::move(request), std::move(done));
    } else if (console_ != nullptr && IsConsolePath(request.path)) {
      if (request.path.starts_with(kConsoleApiRoot) && RefusedCertificateUser(request, &done)) return;
      console_->Handle(std::move(request), std::move(done));
    } else if (!HandleForMetrics(request, &done)) {
      done(NotFound());
    }
  }

  // False when it is none of these paths; `done` is then untouched.
  bool HandleForMetrics(const HttpRequest& request, Done* done) {
    if (request.path == "/health") {
      if (!RefusedMethod(request, done)) Health(ParseQuery(request.query), std::move(*done));
    } else if (IsProbePath(request.path, "/livez")) {
      Probe(ProbeKind::kLive, request, std::move(*done));
    } else if (IsProbePath(request.path, "/readyz")) {
      Probe(ProbeKind::kReady, request, std::move(*done));
    } else if (request.path == "/metrics") {
      HttpResponse response{.headers = {{"Content-Type", "text/plain; version=0.0.4; charset=utf-8"}},
                            .body = member_.metrics->Render(member_)};
      if (absl::StrContains(HeaderOf(request, "Accept-Encoding"), "gzip")) {
        response.body = Gzip(response.body);
        response.headers.emplace_back("Content-Encoding", "gzip");
      }
      (*done)(std::move(response));
    } else {
      return false;
    }
    return true;
  }

  static bool RefusedMethod(const HttpRequest& request, Done* done) {
    if (request.method == "GET") return false;
    (*done)(MethodNotAllowed());
    return true;
  }

  static bool IsProbePath(const std::string& path, absl::string_view root) {
    return path == root || (path.size() > root.size() && path.compare(0, root.size(), root.data(), root.size()) == 0 &&
                            path[root.size()] == '/');
  }

  void Health(const Query& query, Done done) {
    health_.Check(query, [this, done = std::move(done)](std::string reason) mutable {
      member_.metrics->HealthChecked(reason.empty());
      if (reason.empty()) {
        done(Text(200, R"({"health":"true","reason":""})"));
      } else {
        done(ErrorText(503, absl::StrCat(R"({"health":"false","reason":")", reason, R"("})")));
      }
    });
  }

  void Probe(ProbeKind kind, const HttpRequest& request, Done done) {
    const absl::string_view root = kind == ProbeKind::kLive ? "/livez" : "/readyz";
    std::vector<ProbeCheck> checks = ChecksOf(kind);
    if (request.path.size() > root.size()) {
      const std::string wanted = request.path.substr(root.size() + 1);
      std::erase_if(checks, [&](ProbeCheck check) { return wanted != NameOf(check); });
      if (checks.empty()) return done(NotFound());
    }
    if (RefusedMethod(request, &done)) return;
    const Query query = ParseQuery(request.query);
    const bool verbose = query.Has("verbose");
    health_.Probe(kind, std::move(checks), query.All("exclude"),
                  [verbose, done = std::move(done)](ProbeResult result) mutable {
                    if (!result.ok) return done(ErrorText(503, result.lines));
                    HttpResponse response = Text(200, verbose ? result.lines + "ok\n" : "ok\n");
                    response.headers.emplace_back("X-Content-Type-Options", "nosniff");
                    done(std::move(response));
                  });
  }

  HttpResponse Version() const {
    // Before its first election a new cluster has agreed on nothing, its version included.
    const bool decided = member_.node->commit().value() > 1;  // 1 is the bootstrap itself.
    return {.status = 200,
            .headers = {{"Content-Type", "application/json"}},
            .body = absl::StrCat(R"({"etcdserver":")", kProtocolVersion, R"(","etcdcluster":")",
                                 decided ? kProtocolClusterVersion : "not_decided", R"(","storage":")",
                                 decided ? kProtocolClusterVersion : "unknown", R"("})")};
  }

  const Member& member_;
  const HttpScope scope_;
  HttpHandler* const gateway_;
  HttpHandler* const console_;
  const HttpAccess access_;
  HealthChecks health_;
};

}  // namespace

std::unique_ptr<HttpHandler> CreateHttpRouter(const Member* member, HttpScope scope, HttpHandler* gateway,
                                              HttpAccess access, HttpHandler* console) {
  return std::make_unique<HttpHandlerImpl>(member, scope, gateway, std::move(access), console);
}

}  // namespace keel::server
