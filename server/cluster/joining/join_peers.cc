#include "server/cluster/joining/join_peers.h"

#include <utility>
#include "absl/strings/str_cat.h"
#include "absl/synchronization/blocking_counter.h"
#include "base/random.h"
#include "server/transport/net/name_lookup.h"

namespace keel::server {
namespace {

constexpr char kJoiningService[] = "keel.joining.Joining";
constexpr size_t kMentionedMax = 256;
constexpr size_t kStandingBytesMax = 1 << 20;
constexpr int kTimeoutsToRememberCaller = 10;
constexpr int kTimeoutsForJoin = 5;  // The leader has to commit a change of members.

}  // namespace

JoinPeers::JoinPeers(Options options) : options_(std::move(options)), process_(Random::EntropySeed()) {}

void JoinPeers::AddTo(RpcMethods* methods, const Serve& serve, const PeerCallObserver& on_grant) {
  for (const bool joins : {false, true}) {
    const auto handle = [this, serve, joins](const joining::Request& request, absl::Time deadline,
                                             const PeerAnswer<joining::Standing>& answer) {
      if (joins != (request.kind() == joining::Request::JOIN))
        return answer(absl::InvalidArgumentError("the request is for another method"));
      serve(request, deadline,
            [process = process_, callers = NoteCaller(request), answer](absl::StatusOr<joining::Standing> standing) {
              if (standing.ok()) {
                standing->set_process(process);
                standing->mutable_caller_urls()->Add(callers.begin(), callers.end());
              }
              answer(std::move(standing));
            });
    };
    AddPeerMethod<joining::Request, joining::Standing>(
        methods, kJoiningService, joins ? "Join" : "Ask", handle,
        [joins, on_grant](const RpcHeaders& headers, const absl::Status& outcome) {
          if (joins && on_grant && outcome.ok()) on_grant(headers, outcome);
        });
  }
}

// Returns the URLs of all recent callers.
std::vector<std::string> JoinPeers::NoteCaller(const joining::Request& request) {
  const absl::Time now = Clock::Real().Now();
  absl::MutexLock lock(&mu_);
  std::erase_if(callers_,
                [&](const auto& caller) { return now - caller.second > kTimeoutsToRememberCaller * options_.timeout; });
  for (const std::string& url : request.peer_urls()) {
    if (callers_.size() < kMentionedMax) callers_[url] = now;
  }
  std::vector<std::string> urls;
  urls.reserve(callers_.size());
  for (const auto& [url, time] : callers_) urls.push_back(url);
  return urls;
}

JoinSurvey JoinPeers::Ask(const Applicant::Round& round) {
  if (round.to.empty()) return Survey(round.request);
  std::set<std::string> urls;
  for (const uint64_t process : round.to) urls.insert(found_at_[process]);
  JoinSurvey survey;
  for (auto& [url, result] : Call(urls, round.request)) {
    if (result.ok() && round.to.contains(result->process())) {
      survey.answers.push_back(*std::move(result));
    } else if (!result.ok() && round.request.kind() == joining::Request::JOIN) {
      survey.answers.emplace_back().set_refusal(std::string(result.status().message()));
    }
  }
  return survey;
}

void JoinPeers::Rest() {
  channels_.clear();
  io_ = nullptr;
}

JoinPeers::Results JoinPeers::Call(const std::set<std::string>& urls, const joining::Request& request) {
  if (io_ == nullptr) io_ = std::make_unique<ClientIo>("joining-io");
  const bool joins = request.kind() == joining::Request::JOIN;
  const absl::Time deadline = Clock::Real().Now() + options_.timeout * (joins ? kTimeoutsForJoin : 1);
  // The host is not checked, because a name of --join stands for many members. The authority vouches for each.
  const ClientConnection::Options connection{.message_bytes_max = kStandingBytesMax,
                                             .dial = {.tls = options_.tls, .checks_host = false}};
  Results results;
  absl::BlockingCounter pending(static_cast<int>(urls.size()));
  for (const std::string& text : urls) {
    auto done = [&result = results[text], &pending](absl::StatusOr<joining::Standing> answer) {
      result = std::move(answer);
      pending.DecrementCount();
    };
    const absl::StatusOr<Url> url = ParseUrl(text);
    if (!url.ok() || !url->is_tls()) {
      done(absl::InvalidArgumentError("the address is no https URL"));
      continue;
    }
    std::unique_ptr<RpcChannel>& channel = channels_[text];
    if (channel == nullptr)
      channel = std::make_unique<RpcChannel>(io_.get(), std::vector{*url},
                                             connection.WithTimeoutsOfAtLeast(options_.timeout));
    calls_.Ask<joining::Standing>(channel.get(), absl::StrCat("/", kJoiningService, joins ? "/Join" : "/Ask"), request,
                                  deadline, done);
  }
  pending.Wait();
  return results;
}

JoinSurvey JoinPeers::Survey(const joining::Request& request) {
  JoinSurvey survey;
  std::set<std::string> urls;
  std::vector<std::vector<Url>> resolved;  // One list for each address of --join.
  for (const Url& address : options_.addresses) {
    const absl::StatusOr<std::vector<std::string>> hosts = AddressesOfHost(address.host);
    if (!hosts.ok()) survey.silent.emplace_back(hosts.status().message());
    resolved.emplace_back();
    for (const std::string& host : hosts.value_or(std::vector<std::string>())) {
      resolved.back().push_back({.scheme = address.scheme, .host = host, .port = address.port});
      urls.insert(resolved.back().back().ToString());
    }
  }
  Results results = Call(urls, request);
  for (size_t i = 0; i < resolved.size(); ++i) NoteSilence(options_.addresses[i], resolved[i], results, &survey);
  results.merge(Call(Mentioned(results), request));
  // A connection that has failed may have stalled, so it is not used again.
  std::erase_if(channels_,
                [&](const auto& entry) { return !results.contains(entry.first) || !results.at(entry.first).ok(); });
  found_at_.clear();
  for (auto& [url, result] : results) {
    if (result.ok() && result->process() != process_ && found_at_.emplace(result->process(), url).second)
      survey.answers.push_back(*std::move(result));
  }
  return survey;
}

// Returns the URLs of the known processes that have not been asked yet.
std::set<std::string> JoinPeers::Mentioned(const Results& results) {
  const std::vector<std::string> callers = NoteCaller({});
  std::set<std::string> urls(callers.begin(), callers.end());
  for (const auto& [url, result] : results) {
    if (!result.ok()) continue;
    urls.insert(result->caller_urls().begin(), result->caller_urls().end());
    for (const auto& member : result->members()) urls.insert(member.peer_urls().begin(), member.peer_urls().end());
  }
  for (const auto& [url, result] : results) {
    urls.erase(url);
    if (!result.ok()) continue;
    for (const std::string& own : result->peer_urls()) urls.erase(own);
  }
  while (urls.size() > kMentionedMax) urls.erase(std::prev(urls.end()));
  return urls;
}

// A name with IPv4 and IPv6 addresses has answered if all its addresses of one family have.
void JoinPeers::NoteSilence(const Url& address, const std::vector<Url>& resolved, const Results& results,
                            JoinSurvey* survey) const {
  std::map<bool, std::vector<std::string>> silent_by_family;
  for (const Url& url : resolved) {
    std::vector<std::string>& silent = silent_by_family[url.host.find(':') != std::string::npos];
    const absl::Status& status = results.at(url.ToString()).status();
    if (status.ok()) continue;
    silent.push_back(absl::StrCat(
        url.Target(), url.host == address.host ? "" : " (" + address.host + ")", ": ",
        absl::IsUnimplemented(status) ? "it is no peer port of a member that runs with --join" : status.message(),
        absl::IsUnauthenticated(status) ? " (" + options_.tls_advice + ")" : ""));
  }
  if (std::ranges::any_of(silent_by_family, [](const auto& family) { return family.second.empty(); })) return;
  for (const auto& [is_ipv6, silent] : silent_by_family)
    survey->silent.insert(survey->silent.end(), silent.begin(), silent.end());
}

}  // namespace keel::server
