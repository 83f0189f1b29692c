#include "server/member/start/lookout.h"

#include <algorithm>
#include <utility>
#include <vector>
#include "absl/time/clock.h"
#include "raft/divergence.h"
#include "server/cluster/healing/known_urls.h"
#include "server/cluster/healing/remember.h"
#include "server/cluster/healing/turns.h"
#include "server/cluster/joining/layout.h"
#include "server/member/member_archive.h"
#include "server/member/server.h"
#include "server/member/start/last_write.h"
#include "server/member/start/volume_note.h"

namespace keel::server {
namespace {

constexpr absl::Duration kLookoutPoll = absl::Milliseconds(500);
constexpr absl::Duration kSurveyIntervalAlone = absl::Seconds(10);
constexpr absl::Duration kSurveyIntervalForRivals = absl::Seconds(3);
constexpr absl::Duration kFormerUrlsInterval = absl::Seconds(30);
constexpr absl::Duration kVolumeNoteInterval = absl::Seconds(5);
constexpr absl::Duration kLeaderTestInterval = absl::Seconds(5);

}  // namespace

Lookout::Lookout(const Config* config, const PeerTls& tls, const Bootstrapped* data,
                 std::function<void(absl::Status)> end)
    : config_(*config),
      data_(*data),
      end_(std::move(end)),
      inquiry_(config, tls),
      lender_(config->data_dir + "/log", [this] { return is_running_ ? DescribeData() : joining::Standing(); }),
      seed_watch_(kPatienceTimeouts * absl::Milliseconds(config->election_ms)) {}

void Lookout::AddTo(RpcMethods* methods, const PeerCallObserver& on_grant) {
  inquiry_.peers().AddTo(methods, std::bind_front(&Lookout::Serve, this), on_grant);
  donor_.AddTo(methods);
  lender_.AddTo(methods);
}

void Lookout::Start(Parts parts) {
  parts_ = std::move(parts);
  Metrics& metrics = *parts_.member->metrics;
  metrics.AddInfo("keel_recovery_info",
                  "1 while the cluster has no quorum. The labels give the next step, with its member and token.",
                  [this] { return inquiry_.advice(); });
  metrics.AddInfo("keel_member_waiting_info",
                  "1 while this member waits before its start, for the cause in the label reason.",
                  [] { return Metrics::Labels(); });
  metrics.AddInfo("keel_gone_back_info",
                  "1 for an hour after a start that has passed over later writes, for the cause in the label reason.",
                  [reason = data_.gone_back, end = Clock::Real().Now() + absl::Hours(1)] {
                    return reason.empty() || Clock::Real().Now() > end ? Metrics::Labels()
                                                                       : Metrics::Labels{{"reason", reason}};
                  });
  metrics.AddInfo(
      "keel_other_founding_info",
      "1 while a member is missing that has called with the data of another founding. The label member has its ID.",
      [this] {
        const uint64_t id = RefusedId();
        return id != 0 ? Metrics::Labels{{"member", HexId(id)}} : Metrics::Labels();
      });
  metrics.AddInfo("keel_second_leader_info",
                  "1 while this leader finds another one of its cluster at the former peer URL in the label url.",
                  [this] {
                    absl::MutexLock lock(&mu_);
                    return second_leader_.empty() ? Metrics::Labels() : Metrics::Labels{{"url", second_leader_}};
                  });
  metrics.AddInfo("keel_join_astray_info",
                  "1 while the --join of this leader leads to no member. The label cluster has the ID of another "
                  "cluster that serves there, or none.",
                  [this] { return seed_watch_.labels(); });
  metrics.AddSeries({.name = "keel_member_drills",
                     .help = "1 if this member runs with --drill, so that its writes end with the process.",
                     .value = [this] { return config_.drill ? 1 : 0; }});
  metrics.AddSeries({.name = "keel_member_could_found_alone",
                     .help = "1 if this member has others, but its flags would found a new cluster without them.",
                     .value = [this] { return CouldFoundAlone() ? 1 : 0; }});
  if (config_.drill) return;
  NoteMembers();
  donor_.Offer(data_.store.get(), data_.data_dir->incoming_dir());
  looked_at_ = absl::ToUnixMicros(absl::Now());
  if (data_.tenure.since != Tenure::kNever) {
    serves_since_ = data_.tenure.since;
    serves_after_ = data_.tenure.rollback_index;
  }
  is_running_ = true;
  noted_at_ = led_at_ = Clock::Real().Now();
  job_.Start(kLookoutPoll);
}

void Lookout::Stop() {
  is_running_ = false;
  inquiry_.peers().Stop();
  // A name server that does not answer can hold a survey for seconds, so the member stops this part after its handover.
  job_.Stop();
  donor_.Withdraw();
  const bool has_leader = parts_.member->node->leader() != raft::kNobody;
  NoteLeader(has_leader);
  if (has_leader) NoteAbsentMembers(Clock::Real().Now());
  NoteProgress(config_, data_.identity, *data_.store, data_.ancestry->Get());
}

void Lookout::Serve(const joining::Request& request, absl::Time deadline,
                    const PeerAnswer<joining::Standing>& answer) const {
  if (!is_running_)
    return answer(absl::UnavailableError(config_.drill ? "this is a drill" : "the member is starting or stopping"));
  if (request.gives_writes_up() && parts_.member->node->leader() == raft::kNobody)
    parts_.rollback->Expect(request.member_id());
  if (!request.gives_writes_up()) parts_.rollback->ExpectNone(request.member_id());
  if (request.kind() != joining::Request::JOIN) return answer(StandingFor(request));
  parts_.joining->Admit(request, inquiry_.peer_options(), deadline, [this, answer](const absl::StatusOr<uint64_t>& id) {
    if (!id.ok()) return answer(id.status());
    joining::Standing standing = StandingFor({});
    standing.set_granted_id(*id);
    answer(std::move(standing));
  });
}

absl::Status Lookout::CheckSide(const std::string& ancestry) const {
  joining::Ancestry theirs;
  if (!theirs.ParseFromString(ancestry) || !FindFork(data_.ancestry->Get(), theirs).has_value())
    return absl::OkStatus();
  has_refused_ = true;
  return absl::FailedPreconditionError("the logs of the two members have forked; run `keelctl doctor`");
}

absl::Status Lookout::CheckLaterSide(const joining::Ancestry& theirs) const {
  // The refusal must last until the member has stopped, or a leader's snapshot could still replace its state.
  if (has_forgotten_) return raft::DivergedError();
  if (!is_running_) return absl::OkStatus();
  // A follower may commit an entry before this member's published status shows that entry.
  const raft::Index sent = std::max(parts_.member->node->status().core.last.index, parts_.member->node->commit_bound());
  const auto is_forgotten = [this, sent](const joining::Ancestry::Term& term) {
    return term.leader_process() == data_.process && term.last_index() > sent.value();
  };
  if (std::ranges::none_of(theirs.terms(), is_forgotten)) return absl::OkStatus();
  has_forgotten_ = true;
  parts_.repairer->OnFailure(raft::DivergedError());
  return raft::DivergedError();
}

joining::Standing Lookout::DescribeData() const {
  joining::Standing own;
  own.set_cluster_id(data_.identity.cluster_id);
  own.set_member_id(data_.identity.member_id);
  own.set_directory_id(data_.identity.directory_id);
  own.set_is_outside(!parts_.network->is_admitted());
  // Until its admission, the network has the hash of the initial state in place of a founding.
  if (!own.is_outside()) own.set_founding_id(parts_.network->founding_id());
  DescribeState(FactsOf(*data_.store), &own);
  DescribeStarts(parts_.network->SeenStarts(), &own);
  DescribeRaft(parts_.member->node->status().core, &own);
  own.set_written_index(FindLastWrite(*data_.log).value());
  *own.mutable_ancestry() = data_.ancestry->Get();
  if (parts_.member->HasCaughtUp())
    own.set_serves_since(own.rollback_index() == serves_after_ ? serves_since_ : looked_at_);
  if (!data_.store->damage().ok() || data_.damage.keeps_damaged_state) own.set_state(joining::Standing::DOUBTFUL);
  if (parts_.repairer->lacks_state()) own.set_state(joining::Standing::MISSING);
  // Without its log the member may take only a state that a leader keeps up to date, or it would lose its own writes.
  if (own.state() != joining::Standing::SOUND && !data_.log->KeepsAppends()) own.set_log(joining::Standing::MISSING);
  if (own.log() != joining::Standing::SOUND) {
    if (!data_.store->bootstrapped()) own.set_state(joining::Standing::MISSING);
    own.set_loss_token(
        data_.damage.doubt.value_or(DamageNote::OfUnfinishedRepair(data_.identity.starts)).Token(own.directory_id()));
  }
  return own;
}

joining::Standing Lookout::StandingFor(const joining::Request& request) const {
  joining::Standing own = DescribeData();
  inquiry_.Describe(data_.join_file->record(), &own);
  own.set_asks_to_leave(asks_to_leave_);
  if (own.leads()) own.set_hello(parts_.network->Hello().SerializeAsString());
  own.set_caller_is_removed(std::ranges::binary_search(data_.store->removed_members(), request.member_id()));
  if (raftpb::PeerHello hello; !request.hello().empty() && hello.ParseFromString(request.hello())) {
    const raftpb::PeerAck ack = parts_.network->Introduce(hello);
    DescribeRefusal(ack, &own);
    if (ack.refusal() != raftpb::PeerAck::NONE) has_refused_ = true;
    joining::Ancestry theirs;
    const bool has_lost_writes = own.caller_is_removed() && hello.beginning() != own.founding_id() &&
                                 theirs.ParseFromString(hello.ancestry()) && MayHaveForked(own.ancestry(), theirs);
    if (config_.join.empty() && (has_lost_writes || ack.refusal() == raftpb::PeerAck::OTHER_HISTORY))
      refused_.Note(request, data_.store->members(), Clock::Real().Now());
  }
  return own;
}

absl::Duration Lookout::Step() {
  if (const absl::Status pinned = storage::VolumePin::Check(config_.data_dir); !pinned.ok()) {
    end_(pinned);
    return Job::kUntilWoken;
  }
  const absl::Time now = Clock::Real().Now();
  const bool has_caught_up = parts_.member->HasCaughtUp();
  const uint64_t rollback_index = LayoutOf(*data_.store).rollback().index();
  if (has_caught_up && serves_after_ != rollback_index) {
    serves_since_ = looked_at_.load();
    serves_after_ = rollback_index;
  }
  const size_t started =
      std::ranges::count_if(data_.store->members(), [](const auto& each) { return !each.name.empty(); });
  const std::tuple milestone(has_caught_up, rollback_index, started);
  looked_at_ = absl::ToUnixMicros(absl::Now());
  NoteMembers();
  asks_to_leave_ = parts_.repairer->awaits_turn() && !stands_back_;
  RefusedId();  // The record ends even if nobody reads the metric while the member is back.
  if (std::exchange(noted_milestone_, milestone) != milestone || now - noted_at_ >= kVolumeNoteInterval) {
    noted_at_ = now;
    NoteProgress(config_, data_.identity, *data_.store, data_.ancestry->Get());
  }
  seed_watch_.Observe(FactsOfSeeds(), now);
  if (now >= next_look_at_former_urls_) {
    next_look_at_former_urls_ = now + kFormerUrlsInterval;
    LookForSecondLeader();
  }
  if (parts_.member->node->leader() != raft::kNobody) {
    led_at_ = now;
    NoteLeader(true);
    NoteAbsentMembers(now);
    TestLeader(now);
    inquiry_.Rest();
    if (now - surveyed_at_ <= SurveyInterval()) return kLookoutPoll;
  }
  surveyed_at_ = now;
  has_refused_ = false;
  const auto current = [this] {
    Situation situation{.own = DescribeData(), .has_served = parts_.member->HasCaughtUp()};
    situation.leader_id = parts_.member->node->leader().value();
    inquiry_.Complete(data_.join_file->record(), led_at_, &situation);
    return situation;
  };
  const Situation before = current();  // It is read first, so that an admitted member sends no earlier hello.
  const raftpb::PeerHello hello = parts_.network->Hello();
  const bool needs_donor = parts_.repairer->NeedsDonor();
  const Survey survey = inquiry_.Ask(before, &hello);
  if (!is_running_) return Job::kUntilWoken;  // Stop() has cut the survey short.
  Situation situation = current();
  // Members that have removed this one do not call it.
  for (const joining::Standing& other : survey.answers) {
    if (other.membership_index() > situation.own.membership_index() && !CheckLaterSide(other.ancestry()).ok())
      return Job::kUntilWoken;
  }
  const absl::Time answered_at = Clock::Real().Now();
  rivalled_since_ =
      ElderRival(situation.own, survey) != nullptr ? std::min(rivalled_since_, answered_at) : absl::InfiniteFuture();
  situation.rivalled =
      std::max(0.0, absl::FDivDuration(now - rivalled_since_, absl::Milliseconds(config_.election_ms)));
  const Fellows fellows(situation.own, survey);
  LearnAddresses(fellows);
  if (const joining::Standing* const leader = fellows.Newest(&joining::Standing::leads);
      leader != nullptr && situation.own.has_leader() && SeeksLeaderProcess())
    data_.ancestry->Inherit(leader->ancestry());
  for (const joining::Standing* const other : fellows.all()) data_.ancestry->InheritMarks(other->ancestry().marks());
  // An older version lends no state, but as a leader it replaces a damaged one together with the log.
  const bool is_replaceable = !parts_.repairer->lacks_state() && fellows.Newest(IsOlderVersion) != nullptr;
  parts_.repairer->set_has_donor(needs_donor && (is_replaceable || !fellows.DonorsFor(situation.own).empty()));
  NoteLeader(std::ranges::any_of(fellows.all(), &joining::Standing::has_leader));

  const Decision decision = Decide(situation, survey);
  const absl::Status saved =
      data_.join_file->Update([&](joining::Record& record) { Remember(situation, survey, decision, &record); });
  if (saved.ok() && (decision.step != Decision::Step::kRun || decision.accepts_loss)) {
    CarryOut(decision);
    return Job::kUntilWoken;
  }
  if (situation.waited >= kPatienceTimeouts && RefusesLeader(fellows)) return Job::kUntilWoken;
  if (TakesTurn(situation.own, survey)) return Job::kUntilWoken;
  inquiry_.Advise(situation, survey);
  return kLookoutPoll;
}

absl::Duration Lookout::SurveyInterval() const {
  if (parts_.repairer->awaits_turn() || seed_watch_.is_astray()) return absl::ZeroDuration();
  if (has_refused_ || rivalled_since_ != absl::InfiniteFuture() || parts_.repairer->NeedsDonor() ||
      SeeksLeaderProcess())
    return 2 * kLookoutPoll;
  // Only its feeder may have the marks that an absent observer will be compared with.
  if (MissesMember()) return kSurveyIntervalForRivals;
  if (parts_.network->connected() > 0) return absl::InfiniteDuration();
  // After a recovery, the members that were given up may serve on, and do not call one that they have removed or that
  // has moved.
  if (data_.join_file->record().has_recovery()) return kSurveyIntervalForRivals;
  // With --join, the volume of a member that leads alone may be that of another cluster.
  return config_.join.empty() ? absl::InfiniteDuration() : kSurveyIntervalAlone;
}

SeedWatch::Facts Lookout::FactsOfSeeds() {
  if (config_.join.empty() || parts_.member->node->leader().value() != data_.identity.member_id) return {};
  return {.leads = true,
          .cluster_id = data_.identity.cluster_id,
          .members = data_.store->members(),
          .misses_member = MissesMember(),
          .seeds = inquiry_.peers().seeds()};
}

bool Lookout::SeeksLeaderProcess() const {
  return IsArchiving(config_) && data_.ancestry->NewestTerm().leader_process() == 0;
}

bool Lookout::IsConnected(uint64_t member_id) const {
  return member_id == data_.identity.member_id ||
         parts_.network->connected_since(raft::MemberId(member_id)) != absl::InfiniteFuture();
}

bool Lookout::MissesMember() const {
  const raft::Membership membership = parts_.member->node->status().core.membership;
  for (const auto* const ids : {&membership.voters, &membership.learners, &membership.observers}) {
    if (std::ranges::any_of(*ids, [this](raft::MemberId id) { return !IsConnected(id.value()); })) return true;
  }
  return false;
}

uint64_t Lookout::RefusedId() const {
  return refused_.Current(data_.store->members(), std::bind_front(&Lookout::IsConnected, this), Clock::Real().Now());
}

bool Lookout::CouldFoundAlone() const {
  if (config_.drill || config_.initial_cluster_state == InitialClusterState::kExisting) return false;
  if (config_.join.empty()) return config_.initial_cluster.size() == 1 && data_.store->members().size() > 1;
  const joining::Layout layout = LayoutOf(*data_.store);
  return config_.join.size() == 1 && layout.size() > 1 &&
         ProfileOf(layout, data_.identity.member_id).declared_size() == 1;
}

// A write that fails is repeated at the next call.
void Lookout::NoteMembers() {
  joining::Standing own;
  DescribeState(FactsOf(*data_.store), &own);
  data_.join_file->Update([&own](joining::Record& record) { NoteKnownUrls(own, &record); }).IgnoreError();
  if (!CouldFoundAlone() || std::exchange(has_warned_of_flags_, true)) return;
  KEEL_LOG_WARN(
      "the flags of this member describe a cluster of one, which it would found again on a new host while the others "
      "are down; add --initial-cluster-state=existing");
}

// Members that are stopped together do not count as absent. A write that fails is repeated at the next call.
void Lookout::NoteAbsentMembers(absl::Time now) {
  const std::map<uint64_t, absl::Time> before = std::exchange(connected_at_, {});
  std::vector<uint64_t> absent;
  for (const storage::MemberRecord& member : data_.store->members()) {
    absl::Time seen = before.contains(member.id) ? before.at(member.id) : absl::InfinitePast();
    if (IsConnected(member.id)) seen = now;
    connected_at_[member.id] = seen;
    if (now - seen > kPatienceTimeouts * absl::Milliseconds(config_.election_ms)) absent.push_back(member.id);
  }
  const auto note = [&absent](joining::Record& record) {
    record.mutable_served_without()->Assign(absent.begin(), absent.end());
  };
  data_.join_file->Update(note).IgnoreError();
}

// Raft refuses a read index that lacks this member's entries. Without clients, a follower would not learn in time that
// its leader was set back with its memory.
void Lookout::TestLeader(absl::Time now) {
  if (now < next_test_of_leader_ || !parts_.member->HasCaughtUp()) return;
  next_test_of_leader_ = now + kLeaderTestInterval;
  parts_.member->AwaitCurrent(parts_.member->clock->Now() + kLeaderTestInterval, [](const absl::Status&) {});
}

// The look is anonymous, and stops neither side: the retired hosts may have started first.
void Lookout::LookForSecondLeader() {
  const joining::Standing own = StandingFor({});
  std::string found;
  if (own.leads()) {
    for (const auto& [url, answer] : inquiry_.peers().LookAt(FormerUrls(own))) {
      if (answer.ok() && IsSecondLeader(own, *answer)) found = url;
    }
  }
  absl::MutexLock lock(&mu_);
  if (std::exchange(second_leader_, found) != found && !found.empty())
    KEEL_LOG_WARN("another leader of this cluster serves at a former address; see `keelctl doctor`", {{"url", found}});
}

bool Lookout::TakesTurn(joining::Standing own, const Survey& survey) {
  own.set_asks_to_leave(asks_to_leave_);
  const TurnStep turn = parts_.repairer->awaits_turn() ? NextTurn(own, survey) : TurnStep::kAsk;
  stands_back_ = turn == TurnStep::kStandBack;
  if (turn == TurnStep::kLeave) parts_.repairer->Restart();
  return turn == TurnStep::kLeave;
}

// An observer does not learn which process leads a term, so only the count of starts may show it a fork.
bool Lookout::RefusesLeader(const Fellows& fellows) const {
  const joining::Standing* const leader = fellows.Newest(&joining::Standing::leads);
  raftpb::PeerHello hello;
  if (leader == nullptr || !hello.ParseFromString(leader->hello())) return false;
  const raftpb::PeerAck ack = parts_.network->Introduce(std::move(hello));
  if (ack.refusal() != raftpb::PeerAck::FORGETFUL) return false;
  parts_.repairer->RefuseLeaderOf(raft::Term(leader->last_term()), absl::FailedPreconditionError(ack.reason()));
  return true;
}

// A write that fails is repeated at the next call.
void Lookout::NoteLeader(bool is_there) {
  if (is_there && is_in_outage_ && !data_.join_file->Update([](joining::Record& record) { EndOutage(&record); }).ok())
    return;
  is_in_outage_ = !is_there;
}

// With --join, all addresses may have changed at once.
void Lookout::LearnAddresses(const Fellows& fellows) const {
  if (config_.join.empty() && parts_.member->node->leader() != raft::kNobody) return;
  raftpb::PeerAck found;
  for (const joining::Standing* const other : fellows.all()) {
    if (other->waits() || (config_.join.empty() && !other->has_leader())) continue;
    raftpb::PeerAck::Address* const address = found.add_addresses();
    address->set_member_id(other->member_id());
    *address->mutable_peer_urls() = other->peer_urls();
  }
  parts_.network->LearnAddresses(found);
}

void Lookout::CarryOut(const Decision& decision) const {
  const absl::Status why(decision.code, decision.reason);
  if (decision.step == Decision::Step::kRetire) return parts_.retire();
  if (decision.step == Decision::Step::kRefuse) return end_(why);
  if (decision.step == Decision::Step::kMarkOutdated) return parts_.repairer->OnForgotten(why);
  KEEL_LOG_WARN("this member stops serving", {{"reason", decision.reason}});
  parts_.repairer->Restart();
}

void Lookout::Rejoin(const std::string& reason) const {
  KEEL_LOG_WARN("this member stops serving", {{"reason", reason}});
  const absl::Status saved = data_.join_file->Update([](joining::Record& record) { record.set_leaves(true); });
  end_(saved.ok() ? RestartRequest() : saved);
}

}  // namespace keel::server
