#include "server/cluster/membership/member_changer.h"

#include <algorithm>
#include <deque>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/synchronization/mutex.h"
#include "absl/synchronization/notification.h"
#include "base/errors.h"
#include "base/job.h"
#include "base/log.h"
#include "base/status_macros.h"
#include "base/timed_wait.h"
#include "base/url.h"
#include "raft/membership.h"
#include "server/cluster/membership/ids.h"
#include "server/cluster/membership/stored_membership.h"
#include "server/cluster/peer/member_forward.h"

namespace keel::server {
namespace {

using peer::ChangeRequest;
using peer::ChangeResponse;

absl::Status CallerTimedOut() { return absl::DeadlineExceededError("context deadline exceeded"); }

// What a change comes to.
using Plan = MemberPlan;

// As a member that is started with them writes them; what is no URL is refused later.
std::vector<std::string> Texts(const google::protobuf::RepeatedPtrField<std::string>& urls) {
  std::vector<std::string> texts;
  for (const std::string& text : urls) {
    const absl::StatusOr<Url> url = ParseUrl(text);
    texts.push_back(url.ok() ? url->ToString() : text);
  }
  std::sort(texts.begin(), texts.end());
  texts.erase(std::unique(texts.begin(), texts.end()), texts.end());
  return texts;
}

// Flags and endpoints may end with "/"; of a new member that is a path, and there must be none.
absl::Status CheckPaths(const google::protobuf::RepeatedPtrField<std::string>& urls) {
  for (const std::string& text : urls) {
    const absl::StatusOr<Url> url = ParseUrl(text);
    if (url.ok() && !url->is_unix() && text.ends_with('/')) {
      return errors::kBadPeerUrls();
    }
  }
  return absl::OkStatus();
}

// Later, not never.
bool ShouldRetry(const absl::Status& status) {
  if (absl::IsUnavailable(status) || absl::IsResourceExhausted(status)) return true;
  return absl::IsFailedPrecondition(status) &&
         (status.message() == raft::kChangeInFlight || status.message() == raft::kTermNotReady);
}

// Two jobs: one takes what clients of this member ask and sees it to the leader, the other does the leader's part.
// They are two because the first waits for leaders, whose second must not wait for anybody's first.
class MemberChangerImpl final : public MemberChanger {
 public:
  MemberChangerImpl(const Options& options, const Clock* clock, raft::Node* node, storage::StateStore* store,
                    Proposer* proposer, PeerNetwork* peers)
      : options_(options), clock_(*clock), node_(*node), store_(*store), proposer_(*proposer), peers_(*peers) {
    router_.Start(Job::kUntilWoken);
    leader_.Start(PauseBetweenVotes());
  }
  ~MemberChangerImpl() override { Stop(); }

  void Change(ChangeRequest request, const Call& call, ChangeDone done) override {
    request.set_cluster_id(options_.cluster_id);
    // A promotion is the leader's to judge.
    if (!request.has_promote()) request.set_strict(options_.rules.strict);
    Enqueue(&routing_, {.request = std::move(request), .call = call, .done = std::move(done)});
  }

  void ChangeAsLeader(ChangeRequest request, absl::Time deadline, ChangeDone done) override {
    Call call;
    call.client_deadline = deadline;
    Enqueue(&leading_, {.request = std::move(request), .call = call, .done = std::move(done)});
  }

  void ChangeAsPlanned(Planner planner, absl::Time deadline, ChangeDone done) override {
    Enqueue(&leading_, {.call = {.client_deadline = deadline}, .done = std::move(done), .planner = std::move(planner)});
  }

  void Stop() override {
    {
      absl::MutexLock lock(&mu_);
      stopping_ = true;
    }
    // The router may be waiting for an answer from the leader's queue.
    leader_.Stop();
    while (ServeNext(&leading_)) continue;
    router_.Stop();
    while (ServeNext(&routing_)) continue;
  }

 private:
  struct Task {
    ChangeRequest request;
    Call call;
    ChangeDone done;
    Planner planner;  // If it is set, it takes the place of `request`.
  };
  using Queue = std::deque<Task>;

  void Enqueue(Queue* queue, Task task) {
    absl::Status refused;
    {
      absl::MutexLock lock(&mu_);
      if (stopping_) {
        refused = errors::kStopped();
      } else if (queue->size() >= options_.waiting_max) {
        refused = errors::kTooManyRequests();
      } else {
        queue->push_back(std::move(task));
        return (queue == &leading_ ? leader_ : router_).Wake();
      }
    }
    task.done(options_.word_error(refused));
  }

  // Returns false if the queue is empty.
  bool ServeNext(Queue* queue) {
    const bool leads = queue == &leading_;
    Task task;
    {
      absl::MutexLock lock(&mu_);
      if (queue->empty()) return false;
      task = std::move(queue->front());
      queue->pop_front();
    }
    absl::StatusOr<ChangeResponse> answer =
        leads ? Lead(task) : Route(task.request, task.call);
    if (!leads && IsNotLeader(answer.status())) {
      if (Pause()) {
        // Those behind it may not need to wait.
        absl::MutexLock lock(&mu_);
        queue->push_back(std::move(task));
        return true;
      }
      answer = errors::kStopped();
    }
    if (leads && !answer.ok()) answer = options_.word_error(answer.status());
    if (leads && task.request.has_promote() && options_.promoted && !IsNotLeader(answer.status())) {
      options_.promoted(answer.status());
    }
    task.done(std::move(answer));
    return true;
  }

  // Between changes the leader looks after members that await their vote.
  absl::Duration LeaderStep() {
    if (ServeNext(&leading_)) return absl::ZeroDuration();
    GiveVotes();
    return PauseBetweenVotes();
  }

  // Long while no member awaits its vote, to spare an idle member the wake-ups.
  absl::Duration PauseBetweenVotes() const {
    return options_.poll * (std::ranges::any_of(store_.members(), &storage::MemberRecord::awaits_vote) ? 5 : 50);
  }

  bool stopping() const {
    absl::MutexLock lock(&mu_);
    return stopping_;
  }
  // False: stopping.
  bool Pause() {
    absl::MutexLock lock(&mu_);
    return !AwaitFor(&mu_, absl::Condition(&stopping_), options_.poll);
  }
  bool Leads() const { return node_.leader() == raft::MemberId(options_.member_id); }

  // --- The router.

  // NotLeaderError(): nobody leads, and the change is to be tried again.
  absl::StatusOr<ChangeResponse> Route(const ChangeRequest& request, const Call& call) {
    const absl::Time now = clock_.Now();
    if (now >= call.client_deadline) return CallerTimedOut();
    if (call.is_cancelled()) return absl::CancelledError("context canceled");
    if (request.has_add_observer()) KEEL_RETURN_IF_ERROR(options_.allows_observers());
    absl::StatusOr<ChangeResponse> answer = NotLeaderError();
    if (Leads()) {
      answer = LeadHere(request, call.client_deadline);
    } else if (const raft::MemberId leader = node_.leader(); leader != raft::kNobody) {
      answer = peers_.ForwardChange(leader, request, call.client_deadline);
      if (answer.ok()) {
        CatchUp(call.client_deadline);
      } else {
        answer = SayForwarded(answer.status());
      }
    }
    if (!IsNotLeader(answer.status())) return answer;
    if (node_.leader() == raft::kNobody) KEEL_RETURN_IF_ERROR(CheckWithoutQuorum(request));
    if (request.has_promote() && now >= call.deadline) return errors::kNoLeader();
    return answer;
  }

  // What the leader has said. When it fails, or the way to it, gRPC has words of its own, which only mean that nobody
  // knows what was done.
  static absl::Status SayForwarded(const absl::Status& status) {
    if (IsNotLeader(status) || IsFinal(status)) return status;
    if (absl::IsDeadlineExceeded(status)) return CallerTimedOut();
    return absl::IsUnavailable(status) || absl::IsCancelled(status) ? errors::kTimedOut() : status;
  }

  // What the leader has applied is applied here too, so that who asks this member next sees its own change. When that
  // cannot be had the change is no less true: one who is removed may never hear of it.
  void CatchUp(absl::Time client_deadline) {
    BeginRead(std::min(client_deadline, clock_.Now() + options_.catch_up_max))->answered.Wait();
  }

  absl::StatusOr<ChangeResponse> LeadHere(const ChangeRequest& request, absl::Time deadline) {
    struct Answer {
      absl::Notification come;
      absl::StatusOr<ChangeResponse> response = errors::kStopped();
    };
    auto answer = std::make_shared<Answer>();
    ChangeAsLeader(request, deadline, [answer](absl::StatusOr<ChangeResponse> response) {
      answer->response = std::move(response);
      answer->come.Notify();
    });
    answer->come.WaitForNotification();  // The leader's thread ends everything, at a stop too.
    return std::move(answer->response);
  }

  // --- The leader.

  absl::StatusOr<ChangeResponse> Lead(const Task& task) {
    const ChangeRequest& request = task.request;
    const absl::Time client_deadline = task.call.client_deadline;
    const absl::Time deadline = std::min(client_deadline, clock_.Now() + options_.request_timeout);
    while (true) {
      KEEL_RETURN_IF_ERROR(AwaitCurrent(request, deadline));
      // The member that was asked may lag behind a revocation.
      if (request.has_caller()) {
        KEEL_RETURN_IF_ERROR(options_.authorize(request.caller()));
      }
      absl::StatusOr<Plan> made = task.planner ? task.planner() : MakePlan(request, View());
      if (made.status() == errors::kLearnerLags()) {
        if (!AwaitNews()) return errors::kStopped();
        made = MakePlan(request, View());
      }
      KEEL_ASSIGN_OR_RETURN(Plan plan, std::move(made));
      const std::optional<uint64_t> newcomer = plan.newcomer;
      if (plan.empty()) return Answer(newcomer);
      if (!task.planner) KEEL_RETURN_IF_ERROR(options_.check_plan(plan));
      const absl::Status done = Carry(std::move(plan), deadline);
      if (done.ok()) return Answer(newcomer);
      if (!ShouldRetry(done) || IsFinal(done)) return Say(done, client_deadline);
      if (clock_.Now() >= deadline) return Say(absl::DeadlineExceededError(""), client_deadline);
      if (!Pause()) return errors::kStopped();
    }
  }

  // How far the others are is known as of the last tick, and a learner may have caught up since, and said so to whoever
  // asks for its vote. Waits until it is known anew. False: stopping.
  bool AwaitNews() {
    for (int ticks = 0; ticks < 2; ++ticks) {  // One may be under way.
      const absl::Duration last = node_.raft_time();
      while (node_.raft_time() == last) {
        if (!Pause()) return false;
      }
    }
    return true;
  }

  // The state here holds everything that was committed before. NotLeaderError(): not in this time, or not by this one.
  absl::Status AwaitCurrent(const ChangeRequest& request, absl::Time deadline) {
    if (!Leads()) return NotLeaderError();
    const std::shared_ptr<const Read> read = BeginRead(deadline);
    // Without a quorum the answer never comes; a leader may go on for an election timeout before it notices.
    while (!read->answered.WaitFor(5 * options_.poll)) {
      if (stopping()) return errors::kStopped();
      if (!Leads()) return NotLeaderError();
      KEEL_RETURN_IF_ERROR(CheckWithoutQuorum(request));
    }
    if (read->status.ok()) return Leads() ? absl::OkStatus() : NotLeaderError();
    if (absl::IsDeadlineExceeded(read->status)) return NotLeaderError();
    return absl::IsUnavailable(read->status) ? errors::kStopped() : read->status;
  }

  struct Read {
    Notification answered;
    absl::Status status;  // When it is.
  };
  std::shared_ptr<const Read> BeginRead(absl::Time deadline) {
    auto read = std::make_shared<Read>();
    node_.ReadIndex(deadline, [read](const absl::Status& status, raft::Index) {
      read->status = status;
      read->answered.Notify();
    });
    return read;
  }

  // What can be said without a quorum: that the request is none, or that the rules of safety forbid the change by this
  // member's own connections. The other rules need a state that is current.
  absl::Status CheckWithoutQuorum(const ChangeRequest& request) const {
    if (request.change_case() == ChangeRequest::CHANGE_NOT_SET) return absl::OkStatus();
    const absl::Status allowed = MakePlan(request, View()).status();
    const bool is_certain =
        absl::IsInvalidArgument(allowed) || absl::IsUnavailable(allowed) || allowed == errors::kTooFewStarted();
    return is_certain ? allowed : absl::OkStatus();
  }

  MemberView View() const override {
    MemberView view;
    view.members = store_.members();
    view.self = options_.member_id;
    const absl::Time now = Clock::Real().Now();
    for (const storage::MemberRecord& member : view.members) {
      std::vector<std::string> moved_to = peers_.moved_to(raft::MemberId(member.id));
      if (!moved_to.empty()) view.moved_to[member.id] = std::move(moved_to);
      const absl::Time since = peers_.connected_since(raft::MemberId(member.id));
      if (since != absl::InfiniteFuture()) view.connected[member.id] = now - since;
    }
    const raft::NodeStatus status = node_.status();
    view.last_index = status.core.last.index.value();
    view.membership_index = store_.membership().index;
    for (const raft::FollowerStatus& follower : status.followers)
      view.match[follower.id.value()] = follower.match.value();
    return view;
  }

  absl::StatusOr<Plan> MakePlan(const ChangeRequest& request, const MemberView& view) const {
    MemberRules rules = options_.rules;
    if (request.has_strict()) rules.strict = request.strict();
    Plan plan;
    switch (request.change_case()) {
      case ChangeRequest::kAdd: {
        KEEL_RETURN_IF_ERROR(CheckPaths(request.add().peerurls()));
        const std::vector<std::string> urls = Texts(request.add().peerurls());
        const bool learner = request.add().islearner();
        KEEL_RETURN_IF_ERROR(CheckAdd(rules, view, urls, learner));
        plan.newcomer = NewId(urls);
        plan.change.add_learners = {raft::MemberId(*plan.newcomer)};
        plan.Describe(*plan.newcomer, urls, learner);
        return plan;
      }
      case ChangeRequest::kAddObserver: {
        if (request.add_observer().islearner()) {
          return errors::kLearnerAndObserver();
        }
        KEEL_RETURN_IF_ERROR(CheckPaths(request.add_observer().peerurls()));
        const std::vector<std::string> urls = Texts(request.add_observer().peerurls());
        KEEL_RETURN_IF_ERROR(CheckAddObserver(view, urls));
        plan.newcomer = NewId(urls);
        plan.change.add_observers = {raft::MemberId(*plan.newcomer)};
        plan.Describe(*plan.newcomer, urls, /*learner=*/false);
        return plan;
      }
      case ChangeRequest::kRemove:
        KEEL_RETURN_IF_ERROR(CheckRemove(rules, view, request.remove().id()));
        plan.change.remove = {raft::MemberId(request.remove().id())};
        return plan;
      case ChangeRequest::kUpdate: {
        const uint64_t id = request.update().id();
        const std::vector<std::string> urls = Texts(request.update().peerurls());
        KEEL_RETURN_IF_ERROR(CheckUpdate(view, id, urls));
        for (const auto& [moved, to] : MovesWith(view, id, urls)) {
          plan.Describe(moved, to, view.Find(moved)->learner);
        }
        return plan;
      }
      case ChangeRequest::kPromote: {
        KEEL_RETURN_IF_ERROR(CheckPromote(rules, view, request.promote().id()));
        const storage::MemberRecord& member = *view.Find(request.promote().id());
        (member.observer ? plan.change.add_learners : plan.change.add_voters).emplace_back(member.id);
        if (member.observer) plan.Describe(member.id, member.peer_urls, /*learner=*/false);
        return plan;
      }
      case ChangeRequest::kReplace: {
        const uint64_t id = request.replace().id();
        const std::vector<std::string> urls = Texts(request.replace().peer_urls());
        KEEL_RETURN_IF_ERROR(CheckReplace(rules, view, id, urls));
        const storage::MemberRecord& old = *view.Find(id);
        plan.newcomer = NewId(urls);
        std::vector<raft::MemberId>& group = old.observer  ? plan.change.add_observers
                                             : old.votes() ? plan.change.add_voters
                                                           : plan.change.add_learners;
        group.emplace_back(*plan.newcomer);
        plan.change.remove = {raft::MemberId(id)};
        plan.Describe(*plan.newcomer, urls, old.learner);
        return plan;
      }
      case ChangeRequest::CHANGE_NOT_SET:
        break;
    }
    return errors::kUnknownCommand();
  }

  // One that no member has or had: removed ids never return.
  uint64_t NewId(const std::vector<std::string>& peer_urls) const {
    const std::vector<uint64_t> removed = store_.removed_members();
    const std::vector<storage::MemberRecord> members = store_.members();
    for (int64_t seconds = absl::ToUnixSeconds(absl::Now());; ++seconds) {
      const uint64_t id = ComputeMemberId(UsableUrls(peer_urls), absl::StrCat(options_.token, seconds));
      const bool taken = id == 0 || std::binary_search(removed.begin(), removed.end(), id) ||
                         std::any_of(members.begin(), members.end(), [id](const auto& m) { return m.id == id; });
      if (!taken) return id;
    }
  }

  // Proposes and waits until it is applied here, the leaving of a joint configuration included.
  absl::Status Carry(Plan plan, absl::Time deadline) {
    struct Outcome {
      absl::Mutex mu;
      std::optional<absl::Status> result ABSL_GUARDED_BY(mu);
      bool Known() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu) { return result.has_value(); }
    };
    auto outcome = std::make_shared<Outcome>();
    KEEL_ASSIGN_OR_RETURN(const uint64_t id, proposer_.Await(deadline, [outcome](absl::StatusOr<ApplyResult> applied) {
      absl::MutexLock lock(&outcome->mu);
      outcome->result = applied.ok() ? applied->status : applied.status();
    }));
    plan.context.set_request_id(id);
    node_.ProposeMembership(std::move(plan.change), raft::Payload(plan.context.SerializeAsString()), deadline,
                            [this, id](const absl::Status& status) {
                              if (!status.ok()) proposer_.Abandon(id, status);
                            });
    absl::MutexLock lock(&outcome->mu);
    outcome->mu.Await(absl::Condition(outcome.get(), &Outcome::Known));
    return *outcome->result;
  }

  // An error for the client is not repeated. One that a peer has sent is known by its wording.
  static bool IsFinal(const absl::Status& status) {
    return ErrorTypeOf(status).has_value() || status.message().substr(0, 11) == "etcdserver:";
  }

  absl::Status Say(const absl::Status& status, absl::Time client_deadline) const {
    if (status.message() == raft::kNotLeader) return NotLeaderError();
    if (status.message() == raft::kNoVoterLeft) {
      return errors::kTooFewStarted();
    }
    if (absl::IsDeadlineExceeded(status)) {
      if (clock_.Now() >= client_deadline) return CallerTimedOut();
      return errors::kTimedOut();
    }
    return status;
  }

  ChangeResponse Answer(std::optional<uint64_t> newcomer) const {
    ChangeResponse response;
    for (const storage::MemberRecord& record : store_.members()) {
      *response.add_members() = ToMessage(record);
      if (newcomer == record.id) *response.mutable_member() = ToMessage(record);
    }
    return response;
  }

  // Members that were added as voters and have caught up become voters.
  void GiveVotes() {
    if (!Leads() || !options_.gives_votes) return;
    const MemberView view = View();
    for (const storage::MemberRecord& member : view.members) {
      if (!member.awaits_vote || !IsReadyToVote(view, member.id)) continue;
      Plan plan;
      plan.change.add_voters = {raft::MemberId(member.id)};
      const absl::Status status = Carry(std::move(plan), clock_.Now() + options_.request_timeout);
      if (status.ok()) {
        KEEL_LOG_INFO("a new member has caught up and votes from now on", {{"peer", raft::MemberId(member.id)}});
      } else if (!ShouldRetry(status)) {
        KEEL_LOG_WARN("cannot give a new member its vote yet",
                      {{"peer", raft::MemberId(member.id)}, {"error", status}});
      }
      return;  // One at a time.
    }
  }

  const Options options_;
  const Clock& clock_;
  raft::Node& node_;
  storage::StateStore& store_;
  Proposer& proposer_;
  PeerNetwork& peers_;

  mutable absl::Mutex mu_;
  bool stopping_ ABSL_GUARDED_BY(mu_) = false;
  Queue routing_ ABSL_GUARDED_BY(mu_);
  Queue leading_ ABSL_GUARDED_BY(mu_);
  Job router_{"member-route", [this] { return ServeNext(&routing_) ? absl::ZeroDuration() : Job::kUntilWoken; }};
  Job leader_{"member-change", [this] { return LeaderStep(); }};
};

}  // namespace

std::unique_ptr<MemberChanger> MemberChanger::Start(const Options& options, const Clock* clock, raft::Node* node,
                                                    storage::StateStore* store, Proposer* proposer,
                                                    PeerNetwork* peers) {
  return std::make_unique<MemberChangerImpl>(options, clock, node, store, proposer, peers);
}

}  // namespace keel::server
