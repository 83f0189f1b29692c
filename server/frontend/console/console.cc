#include "server/frontend/console/console.h"

#include <atomic>
#include <functional>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <thread>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "base/thread_name.h"
#include "base/timed_wait.h"
#include "server/frontend/console/json_text.h"
#include "server/frontend/console/key_finder.h"
#include "server/frontend/console/overview.h"
#include "server/frontend/console/revision_times.h"
#include "server/frontend/console/static_files.h"
#include "server/frontend/etcd/gateway/errors.h"
#include "server/frontend/ops/cluster_sampler.h"
#include "server/store/worker_pool.h"
#include "server/transport/http/http_text.h"
#include "server/transport/http/query.h"

namespace keel::server {
namespace {

// However many pages are open, the members are sampled no more often than this.
constexpr absl::Duration kOverviewLifetime = absl::Milliseconds(900);
constexpr absl::Duration kRevisionSampleInterval = absl::Seconds(1);
constexpr int kQueuedRequestsMax = 64;  // For each worker.
constexpr size_t kLockNamesMax = 100;
constexpr size_t kRevisionsMax = 500;

// Trusted Types without a policy make every assignment of a string to innerHTML and its like an error.
constexpr char kContentSecurityPolicy[] =
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; "
    "form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'";

HttpResponse WithSecurityHeaders(HttpResponse response) {
  response.headers.emplace_back("Content-Security-Policy", kContentSecurityPolicy);
  response.headers.emplace_back("Referrer-Policy", "no-referrer");
  response.headers.emplace_back("Cross-Origin-Opener-Policy", "same-origin");
  const std::pair<std::string, std::string> nosniff("X-Content-Type-Options", "nosniff");
  std::erase(response.headers, nosniff);
  response.headers.push_back(nosniff);
  return response;
}

HttpResponse JsonResponse(std::string body) {
  return {.headers = {{"Content-Type", "application/json"}, {"Cache-Control", "no-store"}}, .body = std::move(body)};
}

// The call of the gateway whose rights a request needs.
HttpRequest GatewayRequest(const HttpRequest& original, std::string path, std::string body = "{}") {
  return {.method = "POST",
          .path = std::move(path),
          .headers = original.headers,
          .body = std::move(body),
          .is_tls = original.is_tls,
          .origin = original.origin};
}

// One thread, with a bound on the requests that wait for it. Thread-safe.
class RequestWorker {
 public:
  void Run(std::function<HttpResponse()> answer, HttpDone done) {
    if (queued_.fetch_add(1) >= kQueuedRequestsMax) {
      queued_.fetch_sub(1);
      return done(ErrorResponse(absl::ResourceExhaustedError("too many console requests are waiting; try again")));
    }
    pool_.Run([this, answer = std::move(answer), done = std::move(done)]() mutable {
      done(answer());
      queued_.fetch_sub(1);
    });
  }
  void Stop() { pool_.Stop(); }

 private:
  std::atomic<int> queued_ = 0;
  WorkerPool pool_{1};
};

class ConsoleImpl final : public Console {
 public:
  ConsoleImpl(const Member* member, HttpHandler* gateway, std::shared_ptr<TlsSource> peer_tls)
      : member_(*member), gateway_(*gateway), sampler_(member, std::move(peer_tls)) {
    revision_sampler_ = std::thread([this] { SampleRevisions(); });
  }
  ~ConsoleImpl() override { ConsoleImpl::Stop(); }

  void Handle(HttpRequest request, HttpDone plain) override {
    HttpDone done = [plain = std::move(plain)](HttpResponse response) mutable {
      plain(WithSecurityHeaders(std::move(response)));
    };
    if (request.method != "GET" && request.method != "HEAD") return done(MethodNotAllowed());
    // Relative, as all addresses of the console are, so that a proxy may serve it below a path of its own.
    if (!request.path.starts_with(kConsoleRoot)) return done({.status = 302, .headers = {{"Location", "ui/"}}});
    if (!request.path.starts_with(kConsoleApiRoot)) {
      return done(StaticFile(std::string_view(request.path).substr(kConsoleRoot.size()), request));
    }
    const std::string name = request.path.substr(kConsoleApiRoot.size());
    const Query query = ParseQuery(request.query);
    if (name == "overview") {
      Answer(GatewayRequest(request, "/v3/maintenance/status"), &gatherer_, std::move(done),
             [this] { return CurrentOverview(); });
    } else if (name == "ages") {
      Answer(GatewayRequest(request, "/v3/maintenance/status"), &searcher_, std::move(done),
             [this, query] { return Ages(query.All("revision")); });
    } else if (name == "lock-leases") {
      Answer(GatewayRequest(request, "/v3/lease/leases"), &searcher_, std::move(done),
             [this, query] { return LeasesOfLocks(query.First("text")); });
    } else if (name == "search") {
      Search(request, query, std::move(done));
    } else {
      done(NotFound());
    }
  }

  void Stop() override {
    if (!revision_sampler_.joinable()) return;
    stopping_.Notify();
    revision_sampler_.join();
    sampler_.Stop();
    gatherer_.Stop();
    searcher_.Stop();
  }

 private:
  // Runs `answer` on `worker` if the gateway accepts `permit`; else the gateway's refusal is the answer.
  void Answer(HttpRequest permit, RequestWorker* worker, HttpDone done, std::function<HttpResponse()> answer) {
    gateway_.Handle(std::move(permit),
                    [worker, done = std::move(done), answer = std::move(answer)](HttpResponse verdict) mutable {
                      if (verdict.status != 200) return done(std::move(verdict));
                      worker->Run(std::move(answer), std::move(done));
                    });
  }

  void Search(const HttpRequest& request, const Query& query, HttpDone done) {
    KeySearch search{.key = query.First("key"), .range_end = query.First("range_end"), .text = query.First("text")};
    if (query.Has("skip") && !absl::SimpleAtoi(query.First("skip"), &search.skip)) {
      return done(ErrorResponse(absl::InvalidArgumentError("skip must be a number of bytes")));
    }
    HttpRequest permit = GatewayRequest(request, "/v3/kv/range",
                                        JsonText({{"key", absl::Base64Escape(search.key)},
                                                  {"range_end", absl::Base64Escape(search.range_end)},
                                                  {"count_only", true},
                                                  {"serializable", true}}));
    // As for any read, the rights are checked again before the answer leaves.
    HttpDone check_again = [this, permit, done = std::move(done)](HttpResponse found) mutable {
      if (found.status != 200) return done(std::move(found));
      gateway_.Handle(std::move(permit),
                      [found = std::move(found), done = std::move(done)](HttpResponse verdict) mutable {
                        done(std::move(verdict.status == 200 ? found : verdict));
                      });
    };
    Answer(std::move(permit), &searcher_, std::move(check_again), [this, search] { return Matches(search); });
  }

  HttpResponse Matches(const KeySearch& search) const {
    const absl::StatusOr<KeyMatches> found = SearchKeys(member_.store->View(), search);
    if (!found.ok()) return ErrorResponse(found.status());
    nlohmann::json json = {{"kvs", nlohmann::json::array()}, {"examined", found->examined}};
    for (const KeyMatches::Match& match : found->matches) {
      json["kvs"].push_back({{"key", absl::Base64Escape(match.key)},
                             {"create_revision", absl::StrCat(match.facts.create.value())},
                             {"mod_revision", absl::StrCat(match.facts.mod.revision.value())},
                             {"version", absl::StrCat(match.facts.version)},
                             {"lease", absl::StrCat(match.facts.lease.value())}});
    }
    if (const std::optional<std::string>& next = found->next; next.has_value())
      json["next"] = absl::Base64Escape(*next);
    return JsonResponse(JsonText(json));
  }

  // Lease ids only: the page asks the gateway for their keys.
  HttpResponse LeasesOfLocks(const std::string& text) const {
    const LockLeases found = FindLockLeases(*member_.store, text, kLockNamesMax);
    nlohmann::json json = {{"leases", nlohmann::json::array()}, {"names", found.names}};
    for (const int64_t lease : found.leases) json["leases"].push_back(absl::StrCat(lease));
    return JsonResponse(JsonText(json));
  }

  // Seconds, not times of day: the browser's clock may differ from the member's.
  HttpResponse Ages(const std::vector<std::string>& revisions) {
    if (revisions.size() > kRevisionsMax) {
      return ErrorResponse(absl::InvalidArgumentError(absl::StrCat("ask for at most ", kRevisionsMax, " revisions")));
    }
    nlohmann::json json = nlohmann::json::object();
    absl::MutexLock lock(&times_mu_);
    const absl::Time now = member_.clock->Now();
    for (const std::string& text : revisions) {
      int64_t revision = 0;
      if (!absl::SimpleAtoi(text, &revision)) {
        return ErrorResponse(absl::InvalidArgumentError(absl::StrCat("'", text, "' is not a revision")));
      }
      const std::optional<RevisionTimes::Interval> applied = times_.Find(revision);
      if (!applied.has_value()) continue;
      json[text]["min"] = absl::ToDoubleSeconds(now - std::min(applied->latest, now));
      if (applied->earliest != absl::InfinitePast()) json[text]["max"] = absl::ToDoubleSeconds(now - applied->earliest);
    }
    return JsonResponse(JsonText(json));
  }

  HttpResponse CurrentOverview() {
    if (const absl::Time begin = member_.clock->Now(); begin - overview_made_ >= kOverviewLifetime) {
      const std::vector<storage::MemberRecord> members = member_.store->members();
      overview_json_ = overview_.Render(members, sampler_.Gather(members), begin);
      overview_made_ = member_.clock->Now();
    }
    return JsonResponse(overview_json_);
  }

  void SampleRevisions() {
    NameThread("console-times");
    do {
      // What a member applies after a start or a partition may have happened at any time while it was away.
      if (!member_.HasCaughtUp() || member_.node->leader() == raft::kNobody) continue;
      const int64_t revision = member_.store->current_revision().value();
      absl::MutexLock lock(&times_mu_);
      times_.Sample(revision, member_.clock->Now());
    } while (!stopping_.WaitFor(kRevisionSampleInterval));
  }

  const Member& member_;
  HttpHandler& gateway_;

  // The gatherer's.
  ClusterSampler sampler_;
  Overview overview_;
  std::string overview_json_;
  absl::Time overview_made_ = absl::InfinitePast();

  absl::Mutex times_mu_;
  RevisionTimes times_ ABSL_GUARDED_BY(times_mu_);

  RequestWorker gatherer_;  // Waits for peers.
  RequestWorker searcher_;
  Notification stopping_;
  std::thread revision_sampler_;
};

}  // namespace

std::unique_ptr<Console> Console::Start(const Member* member, HttpHandler* gateway,
                                        std::shared_ptr<TlsSource> peer_tls) {
  return std::make_unique<ConsoleImpl>(member, gateway, std::move(peer_tls));
}

}  // namespace keel::server
