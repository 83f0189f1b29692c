#include "server/cluster/founding/founding_service.h"

#include <algorithm>
#include <optional>
#include <set>
#include <utility>

#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "absl/synchronization/mutex.h"
#include "base/log.h"
#include "base/run_queue.h"
#include "base/timed_wait.h"
#include "server/cluster/founding/founding_peers.h"
#include "server/cluster/founding/sponsor.h"
#include "server/cluster/peer/peer_method.h"

namespace keel::server {
namespace {

class FoundingServiceImpl final : public FoundingService {
 public:
  FoundingServiceImpl(Options options, FoundingFile* file, const storage::StateStore* store, Proposer* proposer)
      : options_(std::move(options)), store_(*store), proposer_(*proposer), file_(*file) {
    if (!file_.record().admitted()) founder_ = std::make_unique<Founder>(options_.founder, file_.record());
  }
  ~FoundingServiceImpl() override { Stop(); }

  void AddTo(RpcMethods* methods) override {
    AddPeerMethod<founding::Request, founding::Response>(
        methods, "keel.founding.Founding", "Ask",
        [this](const founding::Request& request, absl::Time deadline, const PeerAnswer<founding::Response>& answer) {
          Answer(request, deadline, answer);
        });
  }

  void Start(const raft::Node* node, Events events) override {
    absl::MutexLock lock(&mu_);
    node_ = node;
    if (founder_ != nullptr) rounds_.Run([this, events = std::move(events)] { Run(events); });
  }

  void Stop() override {
    {
      absl::MutexLock lock(&mu_);
      stopping_ = is_woken_ = true;
      node_ = nullptr;
      if (peers_ != nullptr) peers_->Stop();
    }
    rounds_.Stop();
  }

  std::string waits_for() override {
    absl::MutexLock lock(&mu_);
    return file_.record().admitted() ? "" : waits_for_;
  }

 private:
  // Answers a peer's request. Syncing the Paxos state blocks the peer port's thread, which is acceptable because that
  // thread is nearly idle until this member is admitted.
  void Answer(const founding::Request& request, absl::Time deadline, const PeerAnswer<founding::Response>& answer) {
    if (absl::Status same = CheckCluster(request.cluster_id(), options_.founder.cluster_id); !same.ok()) {
      return answer(std::move(same));
    }
    absl::MutexLock lock(&mu_);
    if (stopping_ || !saved_.ok()) return answer(absl::UnavailableError("the member is stopping"));
    if (file_.record().admitted()) {
      const Sponsor sponsor{.member_id = options_.founder.member_id,
                            .founding_id = file_.id(),
                            .has_leader = node_ != nullptr && node_->leader() != raft::kNobody,
                            .store = &store_,
                            .proposer = &proposer_};
      return AnswerAsSponsor(sponsor, request, deadline, answer);
    }
    if (options_.founder.listed.contains(request.member_id())) {
      callers_[request.member_id()] = UsableUrls({request.peer_urls().begin(), request.peer_urls().end()});
    }
    founding::Response response = founder_->Answer(request, Clock::Real().Now());
    if (!Save()) return answer(saved_);
    if (request.kind() == founding::Request::ACCEPT) is_woken_ = true;
    answer(std::move(response));
  }

  // Saves the founder's record. A failed save is never retried, because the disk may hold the old or the new record.
  bool Save() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) {
    if (saved_.ok()) saved_ = file_.Save(founder_->record());
    return saved_.ok();
  }

  void Run(const Events& events) {
    FoundingPeers peers(options_.tls);
    for (const PeerAddress& peer : options_.peers) {
      for (const Url& url : peer.urls) peers.Add(peer.id.value(), url);
    }
    absl::MutexLock lock(&mu_);
    peers_ = &peers;
    while (!stopping_ && RunRound(&peers)) {
      AwaitFor(&mu_, absl::Condition(&is_woken_), founder_->pause());
      is_woken_ = false;
    }
    peers_ = nullptr;
    if (stopping_) return;
    if (!saved_.ok()) return events.failed(saved_);
    if (const std::optional<Founder::Refusal>& refusal = founder_->refusal(); refusal.has_value()) {
      return refusal->is_removed ? events.removed() : events.failed(absl::FailedPreconditionError(refusal->reason));
    }
    LogAdmission();
    events.admitted(file_.id());
  }

  // Returns true if another round is needed. Releases the lock while it waits for the peers.
  bool RunRound(FoundingPeers* peers) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) {
    for (const auto& [id, urls] : std::exchange(callers_, {})) {
      for (const Url& url : urls) peers->Add(id, url);
    }
    Founder::Round round = founder_->Begin(Clock::Real().Now());
    if (!Save()) return false;
    for (const std::string& url : options_.peer_urls) round.request.add_peer_urls(url);
    round.request.set_version(options_.version);
    mu_.Unlock();
    const std::vector<founding::Response> responses = peers->Ask(round, options_.call_timeout);
    mu_.Lock();
    if (stopping_) return false;
    founder_->End(responses, Clock::Real().Now());
    if (!Save() || file_.record().admitted() || founder_->refusal().has_value()) return false;
    if (round.to.empty()) LogWaiting(responses);
    return true;
  }

  // Returns the names of the other initial members missing from `present`. Its elements must have a member_id().
  template <typename Range>
  std::string NamesMissingFrom(const Range& present) const {
    std::set<std::string> names;
    for (const auto& [id, name] : options_.names) {
      const auto is_it = [id = id](const auto& each) { return each.member_id() == id; };
      if (id != options_.founder.member_id && std::none_of(present.begin(), present.end(), is_it)) names.insert(name);
    }
    return absl::StrJoin(names, ",");
  }

  void LogWaiting(const std::vector<founding::Response>& responses) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) {
    const std::string silent = NamesMissingFrom(responses);
    waits_for_ = founder_->waits_for() + (silent.empty() ? "" : "; no answer from " + silent);
    const absl::Time now = Clock::Real().Now();
    if (now < logged_at_ + log_interval_) return;
    logged_at_ = now;
    log_interval_ = std::min(2 * log_interval_, absl::Minutes(1));
    KEEL_LOG_WARN("no leader yet", {{"reason", founder_->waits_for()}, {"silent", silent}});
  }

  void LogAdmission() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) {
    const std::string id = absl::StrFormat("%016x", file_.id());
    const std::string silent = NamesMissingFrom(file_.record().charter().seats());
    if (founder_->admission() == Founder::Admission::kRecorded) {
      KEEL_LOG_INFO("the cluster has recorded this member's data directory", {{"founding-id", id}});
    } else if (founder_->admission() == Founder::Admission::kBesideReleased) {
      KEEL_LOG_WARN("a member runs version 0.2 or older, so this one starts without an agreement on the founding");
    } else if (silent.empty()) {
      KEEL_LOG_INFO("founded the cluster", {{"founding-id", id}});
    } else {
      KEEL_LOG_WARN(
          "founded the cluster without some of its initial members; if they hold data, this is a second cluster that "
          "lacks it, which --initial-cluster-wait-for-all prevents",
          {{"founding-id", id}, {"silent", silent}});
    }
  }

  const Options options_;
  const storage::StateStore& store_;
  Proposer& proposer_;

  absl::Mutex mu_;
  FoundingFile& file_ ABSL_GUARDED_BY(mu_);
  absl::Status saved_ ABSL_GUARDED_BY(mu_);
  std::unique_ptr<Founder> founder_ ABSL_GUARDED_BY(mu_);  // Null if the directory was admitted at an earlier start.
  // The URLs that initial members sent in their requests.
  std::map<uint64_t, std::vector<Url>> callers_ ABSL_GUARDED_BY(mu_);
  const raft::Node* node_ ABSL_GUARDED_BY(mu_) = nullptr;
  FoundingPeers* peers_ ABSL_GUARDED_BY(mu_) = nullptr;  // Set during Run().
  std::string waits_for_ ABSL_GUARDED_BY(mu_);
  absl::Time logged_at_ ABSL_GUARDED_BY(mu_) = Clock::Real().Now();
  absl::Duration log_interval_ ABSL_GUARDED_BY(mu_) = absl::Seconds(3);
  bool is_woken_ ABSL_GUARDED_BY(mu_) = false;
  bool stopping_ ABSL_GUARDED_BY(mu_) = false;
  RunQueue rounds_{"founding"};
};

}  // namespace

std::unique_ptr<FoundingService> FoundingService::Create(Options options, FoundingFile* file,
                                                         const storage::StateStore* store, Proposer* proposer) {
  return std::make_unique<FoundingServiceImpl>(std::move(options), file, store, proposer);
}

}  // namespace keel::server
