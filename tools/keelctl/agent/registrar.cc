#include "tools/keelctl/agent/registrar.h"

#include <algorithm>
#include <future>
#include "absl/strings/str_cat.h"
#include "base/clock.h"
#include "server/layers/discovery/consul/agent_protocol.h"
#include "server/transport/http/http_text.h"

namespace keel::ctl::agent {
namespace {

constexpr absl::Duration kChangePatience = absl::Seconds(10);
constexpr absl::Duration kChangeRetry = absl::Seconds(1);
constexpr absl::Duration kRepairPeriod = absl::Seconds(5);
// A refusal may pass, as that of a rate does, but it must not hold up the later changes for long.
constexpr int kChangeFailuresMax = 5;

bool IsSameRequest(const server::HttpRequest& a, const server::HttpRequest& b) {
  return a.path == b.path && a.query == b.query && a.headers == b.headers && a.body == b.body;
}

bool Interferes(const HostChange& a, const HostChange& b) {
  return a.instance == b.instance ||
         std::ranges::any_of(a.checks, [&b](const std::string& check) { return b.checks.contains(check); });
}

}  // namespace

void Registrar::Submit(HostChange change, server::HttpDone done) {
  absl::ReleasableMutexLock lock(&mu_);
  size_t bytes = 0;
  for (const Waiting& each : waiting_) bytes += each.change.Bytes();
  if (waiting_.size() >= kHostChangesMax || bytes >= kHostChangeBytesMax) {
    lock.Release();
    return done(server::Text(429, "too many changes wait in the agent for a member; try again later"));
  }
  waiting_.push_back({std::move(change), std::move(done)});
  job_.Wake();
}

server::HttpResponse Registrar::Ask(HostChange change) {
  std::promise<server::HttpResponse> promise;
  std::future<server::HttpResponse> answer = promise.get_future();
  Submit(std::move(change),
         [own = std::move(promise)](server::HttpResponse response) mutable { own.set_value(std::move(response)); });
  return answer.get();
}

void Registrar::ForgetFilesExcept(const std::set<std::string>& kept) {
  absl::MutexLock lock(&mu_);
  wanted_.ForgetFilesExcept(kept);
}

void Registrar::Defer(const server::HttpResponse& failure) {
  std::vector<std::pair<server::HttpDone, server::HttpResponse>> answers;
  // The change is only in memory, so it must not be reported as done.
  const server::HttpResponse deferred =
      server::Text(500, absl::StrCat("the agent will send this once a member serves it: ", failure.body));
  {
    absl::MutexLock lock(&mu_);
    for (auto next = waiting_.begin(); next != waiting_.end();) {
      const auto each = next++;
      if (each->done == nullptr) continue;
      const HostChange& change = each->change;
      answers.emplace_back(std::exchange(each->done, nullptr), change.file.empty() ? deferred : failure);
      // A program that repeats its registration must not fill the queue.
      const auto last = std::find_if(std::make_reverse_iterator(each), waiting_.rend(),
                                     [&change](const Waiting& other) { return Interferes(change, other.change); });
      const bool repeats = last != waiting_.rend() && IsSameRequest(last->change.request, change.request);
      if (repeats || !change.file.empty()) waiting_.erase(each);
    }
  }
  for (auto& [done, answer] : answers) done(std::move(answer));
}

bool Registrar::SendFirst() {
  Waiting* first = nullptr;
  {
    absl::MutexLock lock(&mu_);
    if (waiting_.empty()) return true;
    first = &waiting_.front();
  }
  server::HttpResponse answer = link_.Ask(first->change.request, kChangePatience);
  if (IsOutage(answer)) {
    Defer(answer);
    return false;
  }
  const std::string what = absl::StrCat(first->change.request.path, " (", first->change.instance, ")");
  server::HttpDone done = std::exchange(first->done, nullptr);
  if (done == nullptr && answer.status != 200) {
    if (answer.status >= 429 && ++first->failures < kChangeFailuresMax) return false;
    say_(absl::StrCat(what, " has waited through an outage, and is refused now: ", answer.body.substr(0, 500)));
  }
  {
    absl::MutexLock lock(&mu_);
    if (answer.status == 200 && !wanted_.Note(first->change))
      say_(what + " is done, but the agent has no room to remember it, and will not restore it");
    waiting_.pop_front();
  }
  if (done != nullptr) done(std::move(answer));
  return true;
}

void Registrar::Repair() {
  if (absl::MutexLock lock(&mu_); wanted_.empty()) return;
  const server::HttpResponse listed =
      link_.Ask({.method = "GET", .path = absl::StrCat(server::consul::kAgentRoutes, "state"), .query = "ids=1"},
                kChangePatience);
  consulpb::NodeState state;
  if (IsOutage(listed)) return Defer(listed);
  if (listed.status != 200 || !state.ParseFromString(listed.body) || state.records().empty()) return;
  std::vector<server::HttpRequest> repairs;
  {
    absl::MutexLock lock(&mu_);
    repairs = wanted_.Repairs(state, Clock::Real().Now());
  }
  std::string line = repairs.empty() ? "" : "restored what the catalog had lost of this node";
  for (server::HttpRequest& request : repairs) {
    const server::HttpResponse answer = link_.Ask(std::move(request), kChangePatience);
    if (answer.status != 200) line = "cannot restore a registration, and will try again: " + answer.body.substr(0, 500);
    if (IsOutage(answer)) break;
  }
  if (std::exchange(last_repair_, line) != line && !line.empty()) say_(line);
}

absl::Duration Registrar::Step() {
  if (!SendFirst()) return kChangeRetry;
  if (absl::MutexLock lock(&mu_); !waiting_.empty()) return absl::ZeroDuration();
  if (const absl::Duration left = repair_at_ - Clock::Real().Now(); left > absl::ZeroDuration()) return left;
  Repair();
  repair_at_ = Clock::Real().Now() + kRepairPeriod;
  return absl::ZeroDuration();
}

}  // namespace keel::ctl::agent
