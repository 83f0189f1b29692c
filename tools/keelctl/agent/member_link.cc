#include "tools/keelctl/agent/member_link.h"

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/clock.h"
#include "base/errors.h"
#include "base/random.h"
#include "server/layers/discovery/consul/agent_protocol.h"
#include "server/transport/http/http_text.h"
#include "tools/keelctl/tls_setup.h"

namespace keel::ctl::agent {
namespace {

constexpr long kConnectTimeoutMs = 2000;
constexpr int kPollMs = 200;
constexpr long kIdleSecondsMax = 60;
constexpr size_t kBufferedBytesMax = 512u << 20;
constexpr char kNoAnswerText[] = "rpc error: the agent has no answer from ";

// A registration or a renewal may be repeated, unlike a conditional write or the creation of a session.
bool IsRepeatable(const server::HttpRequest& request) {
  return request.method == "GET" || request.path.starts_with("/v1/agent/") ||
         request.path.starts_with("/v1/session/renew/");
}

bool IsMembersFault(const server::HttpResponse& response) {
  return response.status == 502 || response.status == 504 ||
         (response.status == 500 &&
          (response.body == "No cluster leader" || response.body == errors::kStopped().message()));
}

server::HttpHeaders AnswerHeaders(CURL* curl) {
  server::HttpHeaders headers;
  for (curl_header* each = nullptr; (each = curl_easy_nextheader(curl, CURLH_HEADER, -1, each)) != nullptr;) {
    for (const char* kept : {"X-", "Content-Type", "Content-Encoding", "Location", "Vary"}) {
      if (absl::StartsWithIgnoreCase(each->name, kept)) headers.emplace_back(each->name, each->value);
    }
  }
  return headers;
}

}  // namespace

bool IsOutage(const server::HttpResponse& response) {
  if (IsMembersFault(response) || response.status == 503) return true;
  const std::string& text = response.body;
  return response.status == 500 &&
         (text.starts_with(kNoAnswerText) || text == kStoppingText || text == server::consul::kUnknownAgentText ||
          text == errors::kLeaderFailed().message() || text == errors::kNotStarted().message());
}

struct MemberLink::Exchange {
  bool Receive(std::string_view part) {
    if (*buffered_bytes + part.size() > kBufferedBytesMax) return false;
    *buffered_bytes += part.size();
    body += part;
    return true;
  }

  // libcurl sends any request again if a reused connection breaks.
  static int OnSending(void* self, char*, char*, int, int) {
    Exchange& exchange = *static_cast<Exchange*>(self);
    return std::exchange(exchange.was_sent, true) && !IsRepeatable(exchange.request) ? CURL_PREREQFUNC_ABORT
                                                                                     : CURL_PREREQFUNC_OK;
  }

  server::HttpRequest request;
  absl::Duration patience;
  server::HttpDone done;
  size_t* buffered_bytes = nullptr;
  std::shared_ptr<std::atomic<bool>> is_abandoned = std::make_shared<std::atomic<bool>>(false);
  // A write gets a moment even if its caller has left, because some callers do not wait for the answer.
  absl::Time kept_until = request.method == "GET" ? absl::InfinitePast() : Clock::Real().Now() + absl::Seconds(2);
  size_t member = 0;
  size_t attempts = 0;
  bool was_sent = false;
  std::string body = {};
  std::shared_ptr<void> trust = nullptr;
  std::vector<std::string> headers = {};
  std::unique_ptr<CurlTransfer> curl = nullptr;
};

MemberLink::MemberLink(const Options* options)
    : options_(*options),
      secret_(absl::StrCat(Random::EntropySeed(), "-", Random::EntropySeed())),
      current_(Random::EntropySeed() % options->members.size()) {
  job_.Start();
}

MemberLink::~MemberLink() { Stop(); }

void MemberLink::Stop() {
  job_.Stop();
  std::vector<std::unique_ptr<Exchange>> left;
  {
    absl::MutexLock lock(&mu_);
    is_stopped_ = true;
    left.swap(queued_);
  }
  while (!running_.empty()) left.push_back(Take(running_.begin()->first));
  for (const auto& exchange : left) exchange->done(server::Text(500, kStoppingText));
}

std::string MemberLink::local_address() const {
  absl::MutexLock lock(&mu_);
  return local_address_;
}

void MemberLink::Send(server::HttpRequest request, absl::Duration patience, server::HttpDone done) {
  // A token in the query counts before this header.
  if (HeaderOf(request, "X-Consul-Token").empty() && HeaderOf(request, "Authorization").empty())
    request.headers.emplace_back("X-Consul-Token", options_.token);
  request.headers.emplace_back(server::consul::kNodeHeader, options_.node);
  request.headers.emplace_back(server::consul::kSecretHeader, secret_);
  request.headers.emplace_back("Expect", "");  // libcurl leaves out a header without a value.
  auto exchange = std::make_unique<Exchange>(Exchange{std::move(request), patience, std::move(done), &buffered_bytes_});
  for (const auto& [name, value] : exchange->request.headers)
    exchange->headers.push_back(absl::StrCat(name, ":", value));
  if (exchange->request.caller != nullptr)
    exchange->request.caller->OnGone([flag = exchange->is_abandoned] { *flag = true; });
  absl::ReleasableMutexLock lock(&mu_);
  if (is_stopped_) {
    lock.Release();
    return exchange->done(server::Text(500, kStoppingText));
  }
  queued_.push_back(std::move(exchange));
  curl_multi_wakeup(multi_.get());
}

std::future<server::HttpResponse> MemberLink::Start(server::HttpRequest request, absl::Duration patience) {
  std::promise<server::HttpResponse> promise;
  std::future<server::HttpResponse> answer = promise.get_future();
  Send(std::move(request), patience,
       [own = std::move(promise)](server::HttpResponse response) mutable { own.set_value(std::move(response)); });
  return answer;
}

void MemberLink::Begin(std::unique_ptr<Exchange> exchange) {
  const server::HttpRequest& request = exchange->request;
  const Url& member = options_.members[exchange->member = current_];
  ++exchange->attempts;
  exchange->body.clear();
  exchange->curl = std::make_unique<CurlTransfer>();
  CurlTransfer& curl = *exchange->curl;
  const std::string url = absl::StrCat(member.ToString(), server::consul::EncodePath(request.path), "?", request.query);
  curl.Set(CURLOPT_URL, url);
  curl.Set(CURLOPT_CUSTOMREQUEST, request.method);
  if (request.method == "PUT") {
    curl.SendBody(request.body);
  }
  curl.Set(CURLOPT_HTTPHEADER, exchange->headers);
  curl.Set(CURLOPT_HTTP_VERSION, CURL_HTTP_VERSION_1_1);
  curl.Set(CURLOPT_TCP_KEEPALIVE, true);
  curl.Set(CURLOPT_MAXAGE_CONN, kIdleSecondsMax);
  curl.Set(CURLOPT_CONNECTTIMEOUT_MS, kConnectTimeoutMs);
  curl.SetTimeout(exchange->patience);
  curl.ReceiveBody(std::bind_front(&Exchange::Receive, exchange.get()));
  curl.Set(CURLOPT_PREREQFUNCTION, Exchange::OnSending);
  curl.Set(CURLOPT_PREREQDATA, exchange.get());
  if (member.is_tls()) {
    const absl::StatusOr<std::shared_ptr<void>> trust = UseTls(curl.handle(), options_.tls);
    if (!trust.ok()) return exchange->done(server::Text(500, std::string(trust.status().message())));
    exchange->trust = *trust;
  }
  if (curl_multi_add_handle(multi_.get(), curl.handle()) != CURLM_OK)
    return exchange->done(server::Text(500, "the agent cannot use libcurl"));
  running_.emplace(curl.handle(), std::move(exchange));
}

std::unique_ptr<MemberLink::Exchange> MemberLink::Take(CURL* handle) {
  curl_multi_remove_handle(multi_.get(), handle);
  std::unique_ptr<Exchange> exchange = std::move(running_.extract(handle).mapped());
  buffered_bytes_ -= exchange->body.size();
  return exchange;
}

void MemberLink::Finish(std::unique_ptr<Exchange> exchange, CURLcode code) {
  if (code == CURLE_WRITE_ERROR)
    return exchange->done(server::Text(429, "the answers are too large for the agent; ask a member"));
  if (code == CURLE_URL_MALFORMAT) return exchange->done(server::Text(400, "the query is malformed"));
  server::HttpResponse response;
  if (code == CURLE_OK) {
    const char* local = nullptr;
    curl_easy_getinfo(exchange->curl->handle(), CURLINFO_LOCAL_IP, &local);
    response = {static_cast<int>(exchange->curl->http_status()), AnswerHeaders(exchange->curl->handle()),
                std::move(exchange->body)};
    absl::MutexLock lock(&mu_);
    if (local != nullptr && *local != '\0') local_address_ = local;
  } else {
    response = server::Text(500, absl::StrCat(kNoAnswerText, options_.members[exchange->member].ToString(), ": ",
                                              curl_easy_strerror(code)));
  }
  // Whatever keeps a member from renewing the node's lease, another may do better.
  const bool is_own = exchange->request.path.starts_with(server::consul::kAgentRoutes);
  if (code != CURLE_OK || IsMembersFault(response) || (is_own && (response.status == 404 || response.status >= 500))) {
    if (exchange->member == current_) current_ = (current_ + 1) % options_.members.size();
    if (exchange->attempts < options_.members.size() && (!exchange->was_sent || IsRepeatable(exchange->request)))
      return Begin(std::move(exchange));
  }
  exchange->done(std::move(response));
}

absl::Duration MemberLink::Step() {
  curl_multi_poll(multi_.get(), nullptr, 0, kPollMs, nullptr);
  std::vector<std::unique_ptr<Exchange>> fresh;
  {
    absl::MutexLock lock(&mu_);
    fresh.swap(queued_);
  }
  for (auto next = running_.begin(); next != running_.end();) {
    const auto& [handle, exchange] = *next++;
    if (*exchange->is_abandoned && Clock::Real().Now() >= exchange->kept_until) {
      Take(handle)->done(server::Text(499, "the client has gone"));
    } else if (exchange->member != current_ && exchange->request.method == "GET") {
      // A query that waits at a member that hangs would miss every change.
      fresh.push_back(Take(handle));
    }
  }
  for (std::unique_ptr<Exchange>& exchange : fresh) {
    if (exchange->attempts > options_.members.size()) {
      exchange->done(server::Text(500, "No cluster leader"));
    } else {
      Begin(std::move(exchange));
    }
  }
  int unused = 0;
  curl_multi_perform(multi_.get(), &unused);
  while (const CURLMsg* message = curl_multi_info_read(multi_.get(), &unused)) {
    const CURLcode code = message->data.result;
    Finish(Take(message->easy_handle), code);
  }
  return absl::ZeroDuration();
}

}  // namespace keel::ctl::agent
