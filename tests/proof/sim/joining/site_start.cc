// The part of the site that stands in for the lobby and the lookout: it carries out what server::Decide() says.

#include <algorithm>
#include "server/cluster/healing/remember.h"
#include "tests/proof/sim/joining/site.h"

namespace keel::sim::join {

using Step = server::Decision::Step;

namespace {

std::vector<int64_t> WritesOnDisk(const Host& host) {
  std::vector<int64_t> writes = host.data->state.writes;
  if (host.has_log_volume) std::ranges::copy(WritesInLog(*host.data), std::back_inserter(writes));
  return writes;
}

}  // namespace

joining::Standing Site::StandingOf(const Host& host, uint64_t caller) const {
  joining::Standing standing = host.member != nullptr
                                   ? host.member->StandingFor(caller)
                                   : StandingAtRest(*host.data, host.has_log_volume && host.is_readable,
                                                    host.has_state_volume && host.is_readable);
  if (host.member == nullptr && !host.is_readable) standing.set_state(joining::Standing::UNREADABLE);
  standing.set_name(host.name);
  standing.set_process(host.process);
  standing.add_peer_urls(host.url);
  if (host.member != nullptr && mistake_ != Mistake::kRivalsServeOn) standing.set_serves_since(host.serves_since);
  if (host.member != nullptr && !host.data->is_rolled_back && std::ranges::any_of(hosts, [caller](const Host& other) {
        return other.data != nullptr && other.data->member_id == caller && other.data->is_rolled_back;
      })) {
    standing.set_caller_is_outdated("a later start of this directory was seen");
  }
  standing.set_is_set_back(server::CanVote(standing) && standing.last_index() < host.data->noted_index);
  if (standing.is_set_back()) {
    standing.set_synced_index(host.data->noted_index);
    standing.mutable_noted_members()->Add(host.data->noted_members.begin(), host.data->noted_members.end());
  }
  server::DescribeRecord(host.record, &standing);
  if (mistake_ == Mistake::kTokenOutlivesOutage && !standing.recovery_token().empty())
    standing.set_recovery_token(absl::StrCat(standing.member_id(), "-", standing.founding_id()));
  if (mistake_ == Mistake::kAdviceSkipsDamagedLogs) standing.clear_loss_token();
  if (mistake_ == Mistake::kAdviceSkipsFormerMembers) standing.clear_former_data();
  return standing;
}

std::vector<int64_t> Site::FormerWritesOf(const Host& host) const {
  if (host.data == nullptr) return host.former_writes;
  const joining::Standing standing = StandingOf(host);
  return standing.is_outside() && server::HasAdmittedState(standing) ? WritesOnDisk(host) : host.former_writes;
}

server::Survey Site::SurveyFor(const Host& host) const {
  server::Survey survey;
  for (const Host& other : hosts) {
    if (&other != &host && (other.member != nullptr || !other.waits_for.empty()))
      survey.answers.push_back(StandingOf(other, host.data->member_id));
    if (other.applicant == nullptr || !other.record.has_former_data() || mistake_ == Mistake::kAdviceSkipsFormerMembers)
      continue;
    joining::Standing& empty = survey.answers.emplace_back();
    empty.set_name(other.name);
    *empty.mutable_former_data() = other.record.former_data();
  }
  return survey;
}

server::Situation Site::SituationOf(const Host& host) const {
  const joining::Standing own = StandingOf(host);
  return {.own = own,
          .record = host.record,
          .is_removed = server::HasState(own) && host.data->state.members.removed().contains(own.member_id()),
          .waited = static_cast<double>(world_.now() - host.led_at) / kSecond,
          .flags = {.joins = true, .forces = host.forces, .recover = token}};
}

void Site::Watch(Host& host) {
  if (host.member != nullptr && host.member->core().status().leader != raft::kNobody) {
    host.led_at = world_.now();
    if (host.data->state.applied.term == host.data->hard_state.term) host.record.clear_owed_rollback();
    if (std::exchange(host.is_in_outage, false)) server::EndOutage(&host.record);
    if (host.serves_since == 0) host.serves_since = world_.now();
    // A member with a leader looks for rivals about every three seconds.
    if (!random_.Chance(0.1)) return Later(host, kRound, [this, &host] { Watch(host); });
  } else {
    host.is_in_outage = true;
  }
  server::Applicant::Round round;
  round.request.set_member_id(host.data->member_id);
  Ask(host, round, [this, &host](const server::Survey& survey) { Judge(host, survey); });
}

void Site::Judge(Host& host, const server::Survey& survey) {
  const server::Situation situation = SituationOf(host);
  server::Decision decision = server::Decide(situation, survey);
  if (mistake_ == Mistake::kRepairsWithoutLeader && situation.own.log() == joining::Standing::MISSING)
    decision = {Step::kRepair};
  if (decision.reason.find("from other data") != std::string::npos) {
    Require(lossy_foundings_.contains(host.data->founding_id), "no-fork-unasked");
    if (mistake_ == Mistake::kGivesForkUpUnasked) decision = {.step = Step::kRepair, .drops_fork = true};
  }
  Require(decision.reason.find("--join leads only to") == std::string::npos, "own-volume-is-not-foreign");
  if (decision.step == Step::kLeave && server::HasAdmittedState(situation.own)) host.former_writes = WritesOnDisk(host);
  server::Remember(situation, survey, decision, &host.record);
  if (MayCrash(host)) return;
  if (host.member == nullptr) return CarryOut(host, decision);
  decision.step == Step::kRun && !decision.accepts_loss ? Watch(host) : Restart(host);
}

void Site::CarryOut(Host& host, const server::Decision& decision) {
  if (std::exchange(host.waits_for, decision.reason) != decision.reason) world_.Trace(host.name, ": ", decision.reason);
  switch (decision.step) {
    case Step::kWait:
      return Watch(host);
    case Step::kMarkOutdated:
      host.data->is_marked_outdated = true;
      return Watch(host);
    case Step::kLeave:
      Count(host, decision.reason);
      return Leave(host);
    case Step::kCopyState:
      for (Host& donor : hosts) {
        if (donor.process != decision.donors.front() || is_cut[host.index][donor.index] ||
            !server::HasState(StandingOf(donor)))
          continue;
        if (donor.data->state.applied.index.value() < StandingOf(host).log_start()) continue;
        Count(host, "copies a state");
        host.data->state = host.data->flushed = donor.data->flushed = donor.data->state;
        host.data->state_is_damaged = false;
        host.has_state_volume = true;
      }
      return Watch(host);
    case Step::kRun:
    case Step::kRepair:
    case Step::kRecover:
      return Run(host, decision);
    default:
      Require(false, "a-joining-member-stays-up");
  }
}

void Site::Run(Host& host, const server::Decision& decision) {
  Data& data = *host.data;
  data.noted_index = 0;
  if (decision.drops_fork) Count(host, "gives a fork up");
  if (decision.step == Step::kRepair || decision.accepts_loss) {
    Count(host, decision.accepts_loss ? "accepts a loss" : "is repaired");
    if (decision.drops_fork || StandingOf(host).state() != joining::Standing::SOUND) data.state = data.flushed = {};
    if (!host.has_log_volume) data.log.clear();
    data.state_is_damaged = data.log_is_damaged = false;
    host.has_log_volume = host.has_state_volume = true;
    data.hard_state.abstains = true;
    data.hard_state.commit = data.state.applied.index;
    ++data.incidents;
  }
  if (decision.accepts_loss) {
    lossy_foundings_.insert(data.founding_id);
    host.record.mutable_owed_rollback();
    data.hard_state = {.term = data.hard_state.term + 1};
  }
  if (!data.hard_state.abstains) ++data.incidents;
  Reconcile(&data);
  if (decision.step == Step::kRecover) {
    Count(host, "recovers");
    data.hard_state.abstains = data.is_rolled_back = data.is_marked_outdated = false;
    RecoverAlone(&data);
    if (MayCrash(host)) return;
    data.founding_id = ++last_id_;
  }
  host.record.clear_recovers();
  if (random_.Chance(0.2)) {  // The log has been truncated.
    std::erase_if(data.log, [&data](const raft::Entry& entry) { return entry.id.index <= data.state.applied.index; });
    data.base = data.state.applied;
  }
  host.waits_for.clear();
  host.member = std::make_unique<Member>(&data, &host.record, random_.Next());
  host.led_at = world_.now();
  host.serves_since = 0;
  host.counted_writes = data.state.writes.size();
  Later(host, kTick, [this, &host] { Tick(host); });
  Watch(host);
}

// A restart within the process flushes the state, and takes no time.
void Site::Restart(Host& host) {
  host.data->flushed = host.data->state;
  Crash(host);
  host.process = ++last_id_;
  Start(host);
}

void Site::StartCopy(const Host& original) {
  Count(original, "is copied");
  Host copy{.name = original.name,
            .url = "https://drill:2380",
            .record = original.record,
            .data = std::make_unique<Data>(*original.data)};
  // The copy's supervisor starts it again and again, at last while the original is away.
  for (const bool original_answers : {mistake_ != Mistake::kCopyIgnoresOriginal, true, false}) {
    const server::Survey survey = SurveyFor(original_answers ? copy : original);
    const server::Situation situation = SituationOf(copy);
    const server::Decision decision = server::Decide(situation, survey);
    server::Remember(situation, survey, decision, &copy.record);
    Require(decision.step == Step::kMarkCopy || decision.step == Step::kRefuse, "no-copy-takes-a-seat");
  }
}

}  // namespace keel::sim::join
