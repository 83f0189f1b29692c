#include "server/cluster/joining/join_peers.h"

#include <algorithm>
#include <ranges>
#include <utility>
#include "absl/algorithm/container.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/synchronization/blocking_counter.h"
#include "base/random.h"
#include "server/cluster/healing/known_urls.h"
#include "server/cluster/healing/rivals.h"
#include "server/cluster/healing/standing.h"
#include "server/cluster/peer/member_forward.h"
#include "server/transport/net/name_lookup.h"

namespace keel::server {
namespace {

constexpr char kJoiningService[] = "keel.joining.Joining";
constexpr size_t kMentionedMax = 256;
constexpr size_t kStandingBytesMax = 2 << 20;
constexpr int kTimeoutsToRememberCaller = 10;
constexpr int kTimeoutsForJoin = 5;   // The leader has to commit a change of members.
constexpr int kTimeoutsForCopy = 30;  // The donor has to flush its state, or to check a whole table.

joining::Standing StandingOfList(const std::string& url, const peer::ListResponse& list) {
  joining::Standing standing;
  standing.set_name(url);
  standing.add_peer_urls(url);
  standing.set_cluster_id(list.cluster_id());
  standing.set_membership_index(list.membership_index());
  for (const etcdserverpb::Member& member : list.members()) {
    joining::Standing::Member* const listed = standing.add_members();
    listed->set_id(member.id());
    listed->set_name(member.name());
    listed->set_is_observer(member.isobserver());
    *listed->mutable_peer_urls() = member.peerurls();
    for (const auto& directory : list.directories()) {
      if (directory.member_id() == member.id()) listed->set_directory_id(directory.directory_id());
    }
    if (!member.islearner() && !member.isobserver()) standing.add_voters(member.id());
    if (!absl::c_linear_search(member.peerurls(), url)) continue;
    standing.set_member_id(member.id());
    if (!member.name().empty()) standing.set_name(member.name());
  }
  standing.set_process(standing.member_id());
  return standing;
}

// In TLS 1.3 a server refuses a certificate after the caller's handshake has ended, so only the text shows its alert.
bool IsTlsRefusal(const absl::Status& status) {
  return absl::IsUnauthenticated(status) || absl::StrContains(status.message(), " alert ");
}

}  // namespace

JoinPeers::JoinPeers(Options options) : options_(std::move(options)), process_(Random::EntropySeed()) {}

void JoinPeers::AddTo(RpcMethods* methods, const Serve& serve, const PeerCallObserver& on_grant) {
  for (const bool joins : {false, true}) {
    if (joins && options_.addresses.empty()) continue;
    const auto handle = [this, serve, joins](const joining::Request& request, absl::Time deadline,
                                             const PeerAnswer<joining::Standing>& answer) {
      if (joins != (request.kind() == joining::Request::JOIN))
        return answer(absl::InvalidArgumentError("the request is for another method"));
      serve(request, deadline,
            [process = process_, callers = NoteCaller(request), request,
             answer](absl::StatusOr<joining::Standing> standing) {
              if (standing.ok()) {
                standing->set_process(process);
                if (MayTellOfCallers(*standing, request))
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

void JoinPeers::NoteRaftCallers(RpcMethods* methods) {
  class Greeting final : public CallHandler {
   public:
    Greeting(JoinPeers* peers, std::shared_ptr<ServerCall> call) : peers_(*peers), call_(std::move(call)) {}

   private:
    void OnMessage(std::string message) override {
      if (raftpb::PeerFrame frame; frame.ParseFromString(message) && !frame.hello().peer_urls().empty()) {
        joining::Request caller;
        *caller.mutable_peer_urls() = frame.hello().peer_urls();
        peers_.NoteCaller(caller);
        absl::MutexLock lock(&peers_.mu_);
        peers_.raft_callers_.insert(caller.peer_urls(0));
      }
      OnHalfClose();
    }
    void OnHalfClose() override {
      call_->Finish(absl::UnavailableError("the member is waiting; its log says for what"));
    }

    JoinPeers& peers_;
    const std::shared_ptr<ServerCall> call_;
  };
  methods->Add(
      "keel.raftpb.RaftTransport", "Stream",
      {.client_streams = true, .lasts = true, .serve = [this](const std::shared_ptr<ServerCall>& call, const auto&) {
         call->Listen(std::make_shared<Greeting>(this, call));
         call->Read();
       }});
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
  std::erase_if(raft_callers_,
                [this](const std::string& url) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) { return !callers_.contains(url); });
  std::vector<std::string> urls;
  urls.reserve(callers_.size());
  for (const auto& [url, time] : callers_) urls.push_back(url);
  return urls;
}

Survey JoinPeers::Ask(const Applicant::Round& round, const std::set<std::string>& known, Haste haste,
                      const joining::Standing* seeker) {
  timeout_ = haste == Haste::kQuick ? options_.timeout / 2 : options_.timeout;
  if (round.to.empty()) return AskEverybody(round.request, known, seeker);
  std::set<std::string> urls;
  for (const uint64_t process : round.to) urls.insert(found_at_[process]);
  Survey survey;
  for (auto& [url, result] : Call(urls, round.request)) {
    if (result.ok() && round.to.contains(result->process())) {
      survey.answers.push_back(*std::move(result));
    } else if (!result.ok() && round.request.kind() == joining::Request::JOIN) {
      survey.answers.emplace_back().set_refusal(std::string(result.status().message()));
    }
  }
  return survey;
}

JoinPeers::Results JoinPeers::LookAt(const std::set<std::string>& urls) {
  timeout_ = options_.timeout;
  return Call(urls, {});
}

template <typename Response, typename Request>
absl::StatusOr<Response> JoinPeers::Fetch(uint64_t process, const char* method, const Request& request) {
  return calls_.AskAndWait<Response>(channels_.at(found_at_.at(process)).get(),
                                     absl::StrCat("/", kJoiningService, "/", method), request,
                                     Clock::Real().Now() + kTimeoutsForCopy * options_.timeout);
}

absl::StatusOr<joining::CopyResponse> JoinPeers::Copy(uint64_t process, const joining::CopyRequest& request) {
  return Fetch<joining::CopyResponse>(process, "Copy", request);
}

absl::StatusOr<joining::LendResponse> JoinPeers::Lend(uint64_t process, const joining::LendRequest& request) {
  return Fetch<joining::LendResponse>(process, "Lend", request);
}

void JoinPeers::Rest() {
  channels_.clear();
  io_ = nullptr;
}

JoinPeers::Results JoinPeers::Call(const std::set<std::string>& urls, const joining::Request& request,
                                   const std::set<std::string>& strangers) {
  if (urls.empty()) return {};
  if (io_ == nullptr || !io_->status().ok()) io_ = std::make_unique<ClientIo>("joining-io");
  const bool joins = request.kind() == joining::Request::JOIN;
  const absl::Time deadline = Clock::Real().Now() + timeout_ * (joins ? kTimeoutsForJoin : 1);
  // With --join the host is not checked, because a name stands for many members. The authority vouches for each.
  const ClientConnection::Options connection{.message_bytes_max = kStandingBytesMax,
                                             .dial = {.tls = options_.tls, .checks_host = options_.addresses.empty()}};
  Results results;
  absl::BlockingCounter pending(static_cast<int>(urls.size()));
  for (const std::string& text : urls) {
    auto done = [&result = results[text], &pending](absl::StatusOr<joining::Standing> answer) {
      result = std::move(answer);
      pending.DecrementCount();
    };
    const absl::StatusOr<Url> url = ParseUrl(text);
    if (!url.ok() || !io_->status().ok()) {
      done(url.ok() ? io_->status() : url.status());
      continue;
    }
    std::unique_ptr<RpcChannel>& channel = channels_[text];
    if (channel == nullptr)
      channel = std::make_unique<RpcChannel>(io_.get(), std::vector{*url},
                                             connection.WithTimeoutsOfAtLeast(options_.timeout));
    calls_.Ask<joining::Standing>(channel.get(), absl::StrCat("/", kJoiningService, joins ? "/Join" : "/Ask"),
                                  strangers.contains(text) ? joining::Request() : request, deadline, done);
  }
  pending.Wait();
  return results;
}

JoinPeers::Results JoinPeers::CallAndSeek(std::set<std::string> urls, const joining::Request& request,
                                          const joining::Standing& seeker) {
  std::set<std::string> strangers;
  for (const std::string& url : FormerUrls(seeker)) {
    if (urls.insert(url).second) strangers.insert(url);
  }
  Results results = Call(urls, request, strangers);
  joining::Request found;
  for (const std::string& url : strangers) {
    if (const auto& result = results.at(url); result.ok() && IsStraggler(seeker, *result)) found.add_peer_urls(url);
    results.erase(url);
  }
  NoteCaller(found);
  return results;
}

// Without --join, versions before 0.4 tell only their members and whom they refuse. A majority of them is taken to have
// a leader.
void JoinPeers::AskOlderVersions(const joining::Request& request, Results* results) {
  std::vector<joining::Standing*> older;
  std::set<uint64_t> voters;
  for (auto& [url, result] : *results) {
    if (!absl::IsUnimplemented(result.status())) continue;
    const auto list = calls_.AskAndWait<peer::ListResponse>(channels_.at(url).get(), "/keel.peer.Members/List",
                                                            peer::ListRequest(), Clock::Real().Now() + timeout_);
    if (!list.ok()) continue;
    result = StandingOfList(url, *list);
    if (raftpb::PeerHello hello; !request.hello().empty() && hello.ParseFromString(request.hello())) {
      hello.set_to(result->member_id());
      const auto ack = calls_.AskAndWait<raftpb::PeerAck>(channels_.at(url).get(), "/keel.peer.Members/Introduce",
                                                          hello, Clock::Real().Now() + timeout_);
      if (ack.ok()) DescribeRefusal(*ack, &*result);
    }
    older.push_back(&*result);
    if (absl::c_linear_search(result->voters(), result->member_id())) voters.insert(result->member_id());
  }
  for (joining::Standing* const member : older)
    member->set_has_leader(std::cmp_greater(2 * voters.size(), member->voters_size()));
}

Survey JoinPeers::AskEverybody(const joining::Request& request, std::set<std::string> urls,
                               const joining::Standing* seeker) {
  Survey survey;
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
  Results results = seeker != nullptr ? CallAndSeek(urls, request, *seeker) : Call(urls, request);
  for (size_t i = 0; i < resolved.size(); ++i) NoteSilence(options_.addresses[i], resolved[i], results, &survey);
  seeds_.clear();
  for (const Url& url : resolved | std::views::join) {
    if (const auto& seed = results.at(url.ToString()); seed.ok())
      seeds_.push_back({seed->cluster_id(), seed->member_id(), seed->has_leader()});
  }
  results.merge(Call(Mentioned(results), request));
  AskOlderVersions(request, &results);
  // A connection that has failed may have stalled, so it is not used again.
  std::erase_if(channels_,
                [&](const auto& entry) { return !results.contains(entry.first) || !results.at(entry.first).ok(); });
  found_at_.clear();
  absl::MutexLock lock(&mu_);
  for (auto& [url, result] : results) {
    if (!result.ok()) {
      (raft_callers_.contains(url) ? survey.silent : survey.errors)
          .push_back(absl::StrCat(url, ": ", result.status().message()));
      if (IsTlsRefusal(result.status())) survey.barred.push_back(url);
    } else if (result->process() != process_ && found_at_.emplace(result->process(), url).second) {
      survey.answers.push_back(*std::move(result));
    }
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
  if (!options_.addresses.empty())
    std::erase_if(urls, [](const std::string& url) { return !url.starts_with("https:"); });
  while (urls.size() > kMentionedMax) urls.erase(std::prev(urls.end()));
  return urls;
}

// A name with IPv4 and IPv6 addresses has answered if all its addresses of one family have.
void JoinPeers::NoteSilence(const Url& address, const std::vector<Url>& resolved, const Results& results,
                            Survey* survey) const {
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

void DescribeRefusal(const raftpb::PeerAck& ack, joining::Standing* standing) {
  if (ack.refusal() == raftpb::PeerAck::REMOVED) standing->set_caller_is_removed(true);
  if (ack.refusal() == raftpb::PeerAck::FORGETFUL) standing->set_caller_is_outdated(ack.reason());
  if (ack.refusal() == raftpb::PeerAck::OTHER_HISTORY) standing->set_caller_is_forked(ack.reason());
}

absl::Status CallBack(const joining::Request& request, const JoinPeers::Options& options) {
  std::string why = "it names no peer URL";
  for (const Url& url : UsableUrls({request.peer_urls().begin(), request.peer_urls().end()})) {
    const auto standing = AskOnce<joining::Standing>(url, options.tls, absl::StrCat("/", kJoiningService, "/Ask"),
                                                     joining::Request(), options.timeout);
    if (standing.ok() && standing->attempt() == request.attempt()) return absl::OkStatus();
    why = absl::StrCat(url.ToString(), ": ",
                       standing.ok() ? "another process answers there" : standing.status().message());
  }
  return absl::FailedPreconditionError(
      absl::StrCat("it cannot reach this member (", why, "); correct --address or the peer URL"));
}

}  // namespace keel::server
