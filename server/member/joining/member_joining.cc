#include "server/member/joining/member_joining.h"

#include <algorithm>
#include <utility>
#include "absl/strings/str_cat.h"
#include "server/cluster/joining/layout.h"
#include "server/member/joining/join_flags.h"
#include "server/member/joining/lobby.h"
#include "server/member/server.h"

namespace keel::server {
namespace {

constexpr absl::Duration kJoiningPoll = absl::Milliseconds(500);
constexpr absl::Duration kSurveyIntervalAlone = absl::Seconds(10);
constexpr double kTimeoutsBeforeAdvice = 3;

joining::Profile OwnProfile(const Config& config, uint64_t member_id) {
  joining::Profile profile;
  profile.set_member_id(member_id);
  profile.set_zone(config.zone);
  if (const auto listed = std::ranges::find(config.leader_zones, config.zone); listed != config.leader_zones.end()) {
    profile.set_leader_rank(static_cast<uint32_t>(listed - config.leader_zones.begin() + 1));
  }
  return profile;
}

}  // namespace

MemberJoining::MemberJoining(const Config* config, const PeerTls& tls, JoinFile* file,
                             std::function<void(absl::Status)> end)
    : config_(*config),
      file_(*file),
      end_(std::move(end)),
      peers_(JoinPeersOptionsOf(*config, tls)),
      declared_size_(ReadClusterSize(*config).value_or(0)) {}

void MemberJoining::AddTo(RpcMethods* methods, const PeerCallObserver& on_grant) {
  if (!config_.join.empty()) peers_.AddTo(methods, std::bind_front(&MemberJoining::Serve, this), on_grant);
}

void MemberJoining::Start(const Member* member, PeerNetwork* network) {
  member_ = member;
  network_ = network;
  if (!config_.leader_zones.empty() && config_.zone.empty())
    KEEL_LOG_WARN("--leader-zones cannot prefer this member, because it has no --zone");
  const joining::Record record = file_.record();
  const auto declared_size = [this] {
    // While the size file is unusable, the last published value stands.
    if (declared_size_ != 0 || config_.join.empty()) return declared_size_.load();
    return ProfileOf(LayoutOf(*member_->state), member_->member_id).declared_size();
  };
  keeper_ = std::make_unique<LayoutKeeper>(
      LayoutKeeper::Options{
          .profile = OwnProfile(config_, member->member_id),
          .declared_size = declared_size,
          .former_foundings = {record.former_foundings().begin(), record.former_foundings().end()},
          .autopilot = {.stable = config_.stabilization_time, .remove_dead_after = config_.remove_dead_after},
          .request_timeout = member->limits.request_timeout,
          .has_caught_up = [member] { return member->HasCaughtUp(); }},
      LayoutKeeper::Parts{member->node, member->state, member->proposer, network, member->changer, member->versions});
  AddMetrics();
  is_running_ = true;
  led_at_ = Clock::Real().Now();
  if (!config_.join.empty()) job_.Start(kJoiningPoll);
}

void MemberJoining::Stop() {
  is_running_ = false;
  peers_.Stop();
  // A name server that does not answer can hold a survey for seconds, so the member stops this part after its handover.
  job_.Stop();
  keeper_->Stop();
}

void MemberJoining::AddMetrics() {
  Metrics& metrics = *member_->metrics;
  metrics.AddSeries({.name = "keel_cluster_size",
                     .help = "The wanted number of voters; 0 without --join.",
                     .value = [this] { return config_.join.empty() ? 0 : LayoutOf(*member_->state).size(); }});
  metrics.AddSeries(
      {.name = "keel_former_data_directories",
       .help = "Directories named former-* that wait in the data directory for an operator to remove them.",
       .value = [this] { return CountFormerData(config_.data_dir); }});
  metrics.AddInfo("keel_member_zone_info", "1 if this member has a --zone, which the label zone names.", [this] {
    return config_.zone.empty() ? Metrics::Labels() : Metrics::Labels{{"zone", config_.zone}};
  });
  metrics.AddInfo(
      "keel_recovery_info",
      "1 while a cluster with --join has no quorum. The labels name the member with the newest log and its token.",
      [this] {
        absl::MutexLock lock(&mu_);
        return advice_;
      });
}

void MemberJoining::Serve(const joining::Request& request, absl::Time deadline,
                          const PeerAnswer<joining::Standing>& answer) {
  if (!is_running_) return answer(absl::UnavailableError("the member is starting or stopping"));
  if (request.kind() != joining::Request::JOIN) return answer(StandingFor(request.member_id()));
  keeper_->Admit(request, deadline, [this, answer](const absl::StatusOr<uint64_t>& id) {
    if (!id.ok()) return answer(id.status());
    joining::Standing standing = StandingFor(*id);
    standing.set_granted_id(*id);
    answer(std::move(standing));
  });
}

joining::Standing MemberJoining::StandingFor(uint64_t caller) const {
  const storage::StateStore& state = *member_->state;
  joining::Standing standing =
      StandingOf({.cluster_id = member_->cluster_id,
                  .founding_id = network_->founding_id(),
                  .raft = member_->node->status().core,
                  .membership_index = state.membership().index,
                  .members = state.members(),
                  .layout = LayoutOf(state),
                  .caller_is_removed = std::ranges::binary_search(state.removed_members(), caller),
                  .is_damaged = !member_->data_health().ok()});
  standing.set_name(config_.name);
  for (const Url& url : config_.initial_advertise_peer_urls) standing.add_peer_urls(url.ToString());
  return standing;
}

absl::Duration MemberJoining::Step() {
  FollowSizeFile();
  const absl::Time now = Clock::Real().Now();
  if (member_->node->leader() != raft::kNobody) {
    led_at_ = now;
    SetAdvice({});
    peers_.Rest();
    // A member that leads alone still surveys, because its volume may be that of another cluster.
    if (network_->connected() > 0 || now < next_survey_alone_) return kJoiningPoll;
    next_survey_alone_ = now + kSurveyIntervalAlone;
  }
  const JoinSurvey survey = Survey();
  if (!is_running_) return Job::kUntilWoken;  // Stop() has cut the survey short.
  const joining::Standing own = StandingFor(0);
  const double leaderless = absl::FDivDuration(now - led_at_, member_->limits.election_timeout);
  const std::string token = ReadRecoveryToken(config_);
  const StandingVerdict verdict = JudgeStanding(own, survey, leaderless, token);
  switch (verdict.kind) {
    case StandingVerdict::Kind::kStay:
      if (!own.has_leader() && leaderless >= kTimeoutsBeforeAdvice) AdviseRecovery(own, survey, token);
      return kJoiningPoll;
    case StandingVerdict::Kind::kForeign:
      KEEL_LOG_ERROR("this member stops serving", {{"reason", verdict.reason}});
      end_(RestartRequest());
      break;
    case StandingVerdict::Kind::kRejoin:
      Rejoin(verdict.reason);
      break;
    case StandingVerdict::Kind::kRecover:
      KEEL_LOG_WARN("recovering the cluster from this member; writes that only the others held are lost",
                    {{"token", token}});
      Restart([&own](joining::Record& record) {
        record.set_recovers(true);
        // A crash may have kept the last recovery from the layout, so that one is kept too.
        auto& former = *record.mutable_former_foundings();
        if (former.size() > 1) former.erase(former.begin());
        if (own.founding_id() != 0) record.add_former_foundings(own.founding_id());
      });
      break;
  }
  return Job::kUntilWoken;
}

void MemberJoining::FollowSizeFile() {
  const absl::StatusOr<uint32_t> size = ReadClusterSize(config_);
  if (!size.ok()) return size_log_.Say(std::string(size.status().message()));
  if (declared_size_.exchange(*size) != *size) keeper_->Wake();
}

// Also passes on where the members are now, because all their addresses may have changed at once.
JoinSurvey MemberJoining::Survey() {
  Applicant::Round round;
  round.request.set_member_id(member_->member_id);
  for (const Url& url : config_.initial_advertise_peer_urls) round.request.add_peer_urls(url.ToString());
  JoinSurvey survey = peers_.Ask(round);
  raftpb::PeerAck found;
  for (const joining::Standing& other : survey.answers) {
    if (other.cluster_id() != member_->cluster_id) continue;
    raftpb::PeerAck::Address* const address = found.add_addresses();
    address->set_member_id(other.member_id());
    *address->mutable_peer_urls() = other.peer_urls();
  }
  network_->LearnAddresses(found);
  return survey;
}

void MemberJoining::AdviseRecovery(const joining::Standing& own, const JoinSurvey& survey, const std::string& token) {
  if (HasLeaderElsewhere(own, survey)) return SetAdvice({});
  const joining::Standing* const newest = NewestLog(own, survey);
  if (newest == nullptr) {
    quorum_log_.Say("no member that answers has sound data; start the others, or see docs/joining.md, \"Lost quorum\"");
    return SetAdvice({});
  }
  SetAdvice({{"member", newest->name()},
             {"token", newest->recovery_token()},
             {"file", config_.recover_file},
             {"term", absl::StrCat(newest->last_term())},
             {"index", absl::StrCat(newest->last_index())}});
  quorum_log_.Say(absl::StrCat(
      "start the missing members; if a majority is lost for good, ", newest->name(),
      " has the newest log of those that answer, and --recover=", newest->recovery_token(),
      " rebuilds the cluster from it",
      token.empty() || token == newest->recovery_token() ? "" : "; the token that is set now is another one",
      survey.silent.empty() ? "" : "; " + survey.silent.front()));
}

void MemberJoining::SetAdvice(Metrics::Labels advice) {
  absl::MutexLock lock(&mu_);
  advice_ = std::move(advice);
}

void MemberJoining::Rejoin(const std::string& reason) {
  KEEL_LOG_WARN("joining anew", {{"reason", reason}});
  Restart([](joining::Record& record) { record.set_leaves(true); });
}

void MemberJoining::Restart(const std::function<void(joining::Record&)>& edit) {
  const absl::Status saved = file_.Update(edit);
  end_(saved.ok() ? RestartRequest() : saved);
}

}  // namespace keel::server
