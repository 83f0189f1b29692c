#include "server/http/http_handler.h"

#include <algorithm>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/version.h"
#include "server/http/debug_vars.h"
#include "server/http/health.h"
#include "server/http/http_text.h"
#include "server/http/query.h"
#include "server/metrics.h"
#include "server/net/gzip.h"
#include "storage/state/auth_book.h"

namespace keel::server {
namespace {

// The member's name as a client writes it, without the port.
absl::string_view HostNameOf(absl::string_view host) {
  if (absl::StartsWith(host, "[")) return host.substr(0, host.find(']') + 1);
  return host.substr(0, host.find(':'));
}

class AccessRules {
 public:
  explicit AccessRules(HttpAccess access) : access_(std::move(access)) {}

  bool AdmitsHost(absl::string_view host) const { return Admits(access_.hosts, HostNameOf(host)); }
  // What browsers are told whose pages may read the answer; empty: they are told nothing, and so let nobody.
  std::string AllowedOrigin(const HttpRequest& request) const {
    if (Admits(access_.origins, "*")) return "*";
    const std::string origin = HeaderOf(request, "Origin");
    return Admits(access_.origins, origin) ? origin : "";
  }

 private:
  static bool Admits(const std::vector<std::string>& list, absl::string_view who) {
    if (list.empty()) return true;
    return std::any_of(list.begin(), list.end(), [&](const std::string& each) { return each == "*" || each == who; });
  }

  const HttpAccess access_;
};

HttpResponse WithCors(HttpResponse response, const std::string& origin) {
  if (origin.empty()) return response;
  response.headers.emplace_back("Access-Control-Allow-Methods", "POST, GET, OPTIONS, PUT, DELETE");
  response.headers.emplace_back("Access-Control-Allow-Origin", origin);
  response.headers.emplace_back("Access-Control-Allow-Headers", "accept, content-type, authorization");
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
      if (const std::string host = HeaderOf(request, "Host"); !request.is_tls && !access_.AdmitsHost(host)) {
        return done(ErrorText(421, absl::StrCat("this member is not known as '", host,
                                                "'; name it in --host-whitelist, or ask under a name that is there")));
      }
      std::string origin = access_.AllowedOrigin(request);
      // Browsers ask for leave before a script may read any other answer, but not for this.
      if (request.input != nullptr && origin.empty() && !HeaderOf(request, "Origin").empty() &&
          !IsFromConsole(request)) {
        return done(ErrorText(403, absl::StrCat("pages of ", HeaderOf(request, "Origin"), " are not in --cors")));
      }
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
  // The console's page has the origin of the port that it asks, and needs no entry in --cors.
  bool IsFromConsole(const HttpRequest& request) const {
    return console_ != nullptr && HeaderOf(request, "Origin") ==
                                      absl::StrCat(request.is_tls ? "https://" : "http://", HeaderOf(request, "Host"));
  }

  bool RefusedCertificateUser(const HttpRequest& request, Done* done) const {
    if (!member_.certificate_users || request.origin == nullptr || request.origin->common_name.empty() ||
        !member_.store->auth()->enabled()) {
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
  const AccessRules access_;
  HealthChecks health_;
};

}  // namespace

std::unique_ptr<HttpHandler> HttpHandler::Create(const Member* member, HttpScope scope, HttpHandler* gateway,
                                                 HttpAccess access, HttpHandler* console) {
  return std::make_unique<HttpHandlerImpl>(member, scope, gateway, std::move(access), console);
}

}  // namespace keel::server
