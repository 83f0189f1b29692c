#include "server/frontend/console/console.h"

#include <atomic>
#include <functional>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "base/errors.h"
#include "base/run_queue.h"
#include "server/frontend/console/key_finder.h"
#include "server/frontend/console/overview.h"
#include "server/frontend/console/static_files.h"
#include "server/frontend/etcd/gateway/errors.h"
#include "server/frontend/etcd/gateway/gateway_call.h"
#include "server/frontend/etcd/rpc_call.h"
#include "server/frontend/ops/cluster_sampler.h"
#include "server/frontend/rest/json_text.h"
#include "server/store/store.h"
#include "server/transport/http/http_text.h"
#include "server/transport/http/query.h"

namespace keel::server {
namespace {

// However many pages are open, the members are sampled no more often than this.
constexpr absl::Duration kOverviewLifetime = absl::Milliseconds(900);
constexpr int kQueuedRequestsMax = 64;  // The limit applies to each worker.
constexpr size_t kRevisionsMax = 500;

// Requires Trusted Types but allows no policy, so assigning a string to innerHTML or a similar property is an error.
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

// Describes the etcd RPC as which a console request is authorized and audited.
struct ConsoleRead {
  RpcName name = {"etcdserverpb.Maintenance", "Status"};
  RequestTerms terms = {.needs = NeedsOf(etcdserverpb::StatusRequest()), .call_class = CallClass::kLearnersToo};
  bool shows_keys = false;  // If true, the read waits until the member has caught up after its start.
};

// A serial queue, and the number of requests in it.
struct RequestWorker {
  std::atomic<int> queued = 0;
  RunQueue queue{"console"};
};

class ConsoleImpl final : public Console {
 public:
  ConsoleImpl(Store* store, std::unique_ptr<ClusterSampler> sampler) : store_(*store), sampler_(std::move(sampler)) {}
  ~ConsoleImpl() override { ConsoleImpl::Stop(); }

  void Handle(HttpRequest request, HttpDone plain) override {
    HttpDone done = [plain = std::move(plain)](HttpResponse response) mutable {
      plain(WithSecurityHeaders(std::move(response)));
    };
    if (request.method != "GET" && request.method != "HEAD") return done(MethodNotAllowed());
    // The redirect is relative, like all addresses of the console, so that a proxy may serve it below another path.
    if (!request.path.starts_with(kConsoleRoot)) return done({.status = 302, .headers = {{"Location", "ui/"}}});
    if (!request.path.starts_with(kConsoleApiRoot)) {
      return done(StaticFile(std::string_view(request.path).substr(kConsoleRoot.size()), request));
    }
    const std::string name = request.path.substr(kConsoleApiRoot.size());
    const Query query = ParseQuery(request.query);
    if (name == "overview") {
      Answer(request, {}, &gatherer_, std::move(done), [this](const auto& state) { return CurrentOverview(state); });
    } else if (name == "ages") {
      Answer(request, {}, &searcher_, std::move(done),
             [this, query](const auto&) { return Ages(query.All("revision")); });
    } else if (name == "search") {
      Search(request, query, std::move(done));
    } else {
      done(NotFound());
    }
  }

  void Stop() override {
    sampler_->Stop();
    gatherer_.queue.Stop();
    searcher_.queue.Stop();
  }

 private:
  // The state of one console request while the store handles it.
  struct Reading {
    RpcHeaders headers;
    ConsoleRead read;
    RequestWorker* worker;
    std::function<HttpResponse(const storage::StateStore&)> answer;
    HttpResponse response = {};
  };

  // Authorizes the request as the RPC that `read` describes, then runs `answer` on `worker`.
  void Answer(const HttpRequest& request, const ConsoleRead& read, RequestWorker* worker, HttpDone done,
              std::function<HttpResponse(const storage::StateStore&)> answer) {
    const absl::Time now = store_.clock().Now();
    const absl::StatusOr<CallHeaders> headers = ReadCallHeaders(request, now);
    if (!headers.ok()) return done(ErrorResponse(headers.status()));
    const auto reading =
        std::make_shared<Reading>(Reading{ToRpcHeaders(*headers, {}, now), read, worker, std::move(answer)});
    auto work = [this, reading](Caller caller, Done end) {
      if (!reading->read.shows_keys) return Enqueue(reading.get(), caller, std::move(end));
      caller.client_deadline = caller.deadline;
      store_.AwaitStarted(caller, [this, reading, caller, end = std::move(end)](absl::Status started) mutable {
        started.ok() ? Enqueue(reading.get(), caller, std::move(end)) : end(std::move(started));
      });
    };
    store_.Guard(ReadCaller(reading->headers, read.name, now), read.terms, std::move(work),
                 [reading, done = std::move(done)](const absl::Status& status) mutable {
                   done(status.ok() ? std::move(reading->response) : ErrorResponse(status));
                 });
  }

  void Enqueue(Reading* reading, const Caller& caller, Done done) {
    if (++reading->worker->queued > kQueuedRequestsMax) {
      --reading->worker->queued;
      return done(absl::ResourceExhaustedError("too many console requests are waiting; try again"));
    }
    reading->worker->queue.Run([this, reading, caller, done = std::move(done)]() mutable {
      const auto state = store_.Read(caller, reading->read.terms.needs);
      if (state.ok()) reading->response = reading->answer(**state);
      --reading->worker->queued;
      done(state.status());
    });
  }

  void Search(const HttpRequest& request, const Query& query, HttpDone done) {
    KeySearch search{.key = query.First("key"), .range_end = query.First("range_end"), .text = query.First("text")};
    if (query.Has("skip") && !absl::SimpleAtoi(query.First("skip"), &search.skip)) {
      return done(ErrorResponse(absl::InvalidArgumentError("skip must be a number of bytes")));
    }
    if (search.key.empty()) return done(ErrorResponse(errors::kEmptyKey()));
    const auto kept = std::make_shared<const KeySearch>(std::move(search));
    ConsoleRead read{.name = {"etcdserverpb.KV", "Range"}, .shows_keys = true};
    read.terms.needs = NeedsToRead(kept->key, kept->range_end);
    Answer(request, read, &searcher_, std::move(done), [kept](const auto& state) { return Matches(state, *kept); });
  }

  static HttpResponse Matches(const storage::StateStore& state, const KeySearch& search) {
    const absl::StatusOr<KeyMatches> found = SearchKeys(state.View(), search);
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

  // Returns how many seconds ago each revision was applied. Ages stay right even if the browser's clock is off.
  HttpResponse Ages(const std::vector<std::string>& revisions) {
    if (revisions.size() > kRevisionsMax) {
      return ErrorResponse(absl::InvalidArgumentError(absl::StrCat("ask for at most ", kRevisionsMax, " revisions")));
    }
    nlohmann::json json = nlohmann::json::object();
    const absl::Time now = store_.clock().Now();
    for (const std::string& text : revisions) {
      int64_t revision = 0;
      if (!absl::SimpleAtoi(text, &revision)) {
        return ErrorResponse(absl::InvalidArgumentError(absl::StrCat("'", text, "' is not a revision")));
      }
      const std::optional<RevisionTimes::Interval> applied = store_.revision_times().Find(revision);
      if (!applied.has_value()) continue;
      json[text]["min"] = absl::ToDoubleSeconds(now - std::min(applied->latest, now));
      if (applied->earliest != absl::InfinitePast()) json[text]["max"] = absl::ToDoubleSeconds(now - applied->earliest);
    }
    return JsonResponse(JsonText(json));
  }

  HttpResponse CurrentOverview(const storage::StateStore& state) {
    if (const absl::Time begin = store_.clock().Now(); begin - overview_made_ >= kOverviewLifetime) {
      const std::vector<storage::MemberRecord> members = state.members();
      overview_json_ = overview_.Render(members, sampler_->Gather(members), begin);
      overview_made_ = store_.clock().Now();
    }
    return JsonResponse(overview_json_);
  }

  Store& store_;

  // Only gatherer_ uses these fields.
  const std::unique_ptr<ClusterSampler> sampler_;
  Overview overview_;
  std::string overview_json_;
  absl::Time overview_made_ = absl::InfinitePast();

  RequestWorker gatherer_;  // Runs the requests that wait for peers.
  RequestWorker searcher_;
};

}  // namespace

std::unique_ptr<Console> Console::Start(Store* store, std::unique_ptr<ClusterSampler> sampler) {
  return std::make_unique<ConsoleImpl>(store, std::move(sampler));
}

}  // namespace keel::server
