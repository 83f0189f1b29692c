#include "server/layers/discovery/consul/api_call.h"

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "base/random.h"
#include "base/status_macros.h"
#include "server/frontend/rest/json_text.h"
#include "server/layers/discovery/consul/agent_protocol.h"

namespace keel::server::consul {
namespace {

constexpr size_t kGzipFromBytes = 1400;  // A smaller answer fits into one packet.

}  // namespace

void JsonList::Add(const rest::Json& entry, const std::string& name) {
  if (!filter_(entry)) return;
  const std::string text =
      absl::StrCat(empty() ? "" : ",", kind_ == Kind::kObject ? JsonText(name) + ":" : "", JsonText(entry));
  reading_.Reserve(text.size());
  if (!reading_.is_cut()) text_ += text;
}

ApiCall::ApiCall(const ApiOptions* given, rest::Backend* of, HttpRequest asked, HttpDone done)
    : CatalogCall(of, std::move(asked), std::move(done)),
      options(*given),
      address(AddressOfCaller(request, options.callers.trusted_proxies)),
      is_agent(!HeaderOf(request, kSecretHeader).empty()),
      node(is_agent ? HeaderOf(request, kNodeHeader) : address) {}

absl::Status ApiCall::Block(rest::BlockingQuery blocking) {
  blocking.consistency = consistency();
  // The holder of a lock or a semaphore watches its key so, and takes any refusal for the loss of the lock.
  blocking.waits_for_rate = request.path.starts_with("/v1/kv/") && (query.Has("consistent") || query.Has("index"));
  blocking.add_headers = [this](int64_t index, HttpResponse* response) { AddReadHeaders(index, response); };
  if (rest::AcceptsGzip(request)) blocking.gzip_from_bytes = kGzipFromBytes;
  if (const std::string index = query.First("index"); !index.empty() && !absl::SimpleAtoi(index, &blocking.known_index))
    return absl::InvalidArgumentError("Invalid index");
  const std::optional<absl::Duration> wait =
      query.First("wait").empty() ? absl::ZeroDuration() : rest::ParseGoDuration(query.First("wait"));
  if (!wait.has_value()) return absl::InvalidArgumentError("Invalid wait time");
  blocking.wait = wait == absl::ZeroDuration() ? absl::Minutes(5) : std::min(*wait, absl::Minutes(10));
  // The jitter keeps clients that began together from returning together.
  thread_local Random random(Random::EntropySeed());
  blocking.wait += blocking.wait / 16 * random.Between(0, 1000) / 1000;
  if (blocking.needs.is_checked_later) {
    blocking.name =
        absl::StrCat(request.path.starts_with("/v1/agent/") ? absl::StrCat(is_agent, node.size(), " ", node) : "", " ",
                     request.path.size(), request.path);
    for (const auto& [name, value] : query.pairs) {
      if (name != "index" && name != "wait" && name != "token")
        absl::StrAppend(&blocking.name, name.size(), " ", name, value.size(), " ", value);
    }
  }
  request.headers = {};  // A waiting query keeps only what counts against its caller's share.
  rest::Answer(*this, std::move(blocking));
  return absl::OkStatus();
}

absl::StatusOr<JsonList> ApiCall::NewList(rest::Reading& reading, const rest::Json& sample, JsonList::Kind kind) const {
  KEEL_ASSIGN_OR_RETURN(Filter filter, CompileFilter(query.First("filter"), sample));
  return JsonList(&reading, std::move(filter), kind);
}

void ApiCall::AddReadHeaders(int64_t index, HttpResponse* response) const {
  const bool has_leader = backend.store.IsFollowing();
  response->headers.emplace_back("X-Consul-Index", absl::StrCat(index));
  response->headers.emplace_back("X-Consul-KnownLeader", has_leader ? "true" : "false");
  response->headers.emplace_back("X-Consul-LastContact",
                                 absl::StrCat(absl::ToInt64Milliseconds(backend.store.TimeWithoutLeader())));
}

absl::StatusOr<bool> ApiCall::Flag(const char* name) const {
  bool is_set = query.Has(name);
  if (query.First(name).empty() || absl::SimpleAtob(query.First(name), &is_set)) return is_set;
  return absl::InvalidArgumentError(absl::StrCat("Invalid value for ?", name));
}

}  // namespace keel::server::consul
