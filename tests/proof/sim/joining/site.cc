#include "tests/proof/sim/joining/site.h"

#include <algorithm>
#include <stdexcept>
#include "raft/divergence.h"
#include "server/cluster/healing/remember.h"
#include "server/cluster/joining/layout.h"
#include "server/cluster/peer/ancestry.h"

namespace keel::sim::join {
namespace {

command::Command Attributes(const Data& data, const std::string& name) {
  command::Command command;
  command.mutable_member_attributes()->set_member_id(data.member_id);
  command.mutable_member_attributes()->set_directory_id(data.directory_id);
  command.mutable_member_attributes()->set_name(name);
  command.mutable_member_attributes()->set_starts(name.empty() ? 0 : 1);
  return command;
}

storage::MemberRecord RecordOf(const Host& host, uint64_t id) {
  return host.data->state.members.Find(id).value_or(storage::MemberRecord());
}

}  // namespace

void Require(bool holds, const char* invariant) {
  if (!holds) throw std::logic_error(invariant);
}

Site::Site(World* world, size_t host_count, uint32_t size, Mistake mistake)
    : hosts(host_count), world_(*world), random_(world->Stream("site")), mistake_(mistake) {
  for (size_t i = 0; i < hosts.size(); ++i) {
    hosts[i] = {.index = i,
                .name = absl::StrCat("n", 8 + i),
                .url = absl::StrCat("https://h", i, ":2380"),
                .declared_size = size};
    Crash(hosts[i]);
  }
}

void Site::Count(const Host& host, const std::string& what) {
  world_.Trace(host.name, " ", what);
  ++counts[what];
}

void Site::Later(Host& host, SimTime delay, std::function<void()> action) {
  world_.At(delay, [&host, process = host.process, action = std::move(action)] {
    if (host.process == process) action();
  });
}

// --- Processes and disks.

void Site::Crash(Host& host) {
  host.applicant = nullptr;
  host.member = nullptr;
  host.waits_for.clear();
  if (host.data != nullptr) host.data->state = host.data->flushed;
  host.process = ++last_id_;
  if (mistake_ == Mistake::kForgetsPromises) host.record.clear_promised_attempt();
  Later(host, static_cast<SimTime>(LogUniform(random_, 10 * kMillisecond, 6 * kSecond)),
        [this, &host] { Start(host); });
}

bool Site::MayCrash(Host& host) {
  if (!random_.Chance(crash_chance)) return false;
  Count(host, "crashes");
  Crash(host);
  return true;
}

void Site::Wipe(Host& host) {
  Count(host, "loses its volume");
  may_remove = true;
  Leave(host);
  host.record.Clear();
  host.former_writes.clear();
  host.has_founders_flags = false;
}

void Site::SetBack(Host& host, const Data& copy, bool has_note) {
  Count(host, "is set back");
  const joining::Standing reached = StandingOf(host);
  *host.data = copy;
  Crash(host);
  server::CutAncestry(copy.state.applied.index.value(), host.record.mutable_ancestry());
  if (has_note && mistake_ != Mistake::kIgnoresVolumeNote) {
    host.data->noted_index = reached.last_index();
    for (const auto& listed : reached.members()) {
      if (!listed.name().empty()) host.data->noted_members.push_back(listed.name());
    }
  } else {
    lossy_foundings_.insert(copy.founding_id);
  }
}

void Site::Leave(Host& host) {
  Crash(host);
  host.data = nullptr;
  host.forces = false;
  host.record =
      mistake_ == Mistake::kForgetsFormerCluster ? joining::Record() : server::RecordAfterLeaving(host.record);
}

void Site::Start(Host& host) {
  if (!host.is_powered) return Crash(host);
  if (host.data == nullptr) {
    host.applicant = std::make_unique<server::Applicant>(
        server::Applicant::Options{.name = host.name, .peer_urls = {host.url}, .seed = random_.Next()}, host.record);
    return Apply(host);
  }
  host.waits_for = "its first survey";
  host.led_at = world_.now();
  Watch(host);
}

// --- The protocol of joining.

void Site::Ask(Host& host, const server::Applicant::Round& round,
               const std::function<void(const server::Survey&)>& done) {
  const auto survey = std::make_shared<server::Survey>();
  for (Host& other : hosts) {
    const bool is_named = !is_unnamed[host.index][other.index] && !(host.has_founders_flags && host.data == nullptr);
    const bool is_known = is_named || std::ranges::count(host.record.former_peer_urls(), other.url) > 0;
    if (&other == &host || (round.to.empty() ? !is_known : !round.to.contains(other.process))) continue;
    if (is_named && mistake_ != Mistake::kTakesSilenceForEmpty) survey->silent.push_back(other.name);
    if (is_cut[host.index][other.index]) continue;
    const auto answer = [this, &host, &other, survey](joining::Standing standing) {
      if (MayCrash(other) || is_cut[other.index][host.index]) return;
      standing.set_process(other.process);
      survey->answers.push_back(std::move(standing));
      std::erase(survey->silent, other.name);
    };
    Later(other, random_.Between(0, random_.Chance(delay_chance) ? 10 * kSecond : kTick),
          [this, &other, request = round.request, answer] { Answer(other, request, answer); });
  }
  Later(host, kRound, [this, &host, survey, done] {
    if (!MayCrash(host)) done(*survey);
  });
}

void Site::Answer(Host& host, const joining::Request& request, const std::function<void(joining::Standing)>& answer) {
  if (host.applicant != nullptr) {
    joining::Standing standing = host.applicant->Answer(request);
    if (host.record.has_former_data()) *standing.mutable_former_data() = host.record.former_data();
    if (MayCrash(host)) return;
    host.record = host.applicant->record();
    return answer(standing);
  }
  if (!host.waits_for.empty()) return answer(StandingOf(host));
  if (host.member == nullptr) return;
  if (request.kind() != joining::Request::JOIN) return answer(StandingOf(host, request.member_id()));
  if (request.founding_id() != host.data->founding_id || !Observe(host)) return;
  // The leader calls the joiner back, and must find an empty process.
  if (std::ranges::find(hosts, request.name(), &Host::name)->applicant == nullptr) return;
  const absl::StatusOr<server::MemberPlan> plan = host.autopilot.Admit(request, ++last_id_);
  if (!plan.ok()) return world_.Trace(host.name, " refuses ", request.name(), ": ", plan.status().message());
  Count(host, plan->empty()                        ? "repeats an id"
              : !plan->change.remove.empty()       ? "replaces"
              : plan->change.add_observers.empty() ? "admits"
                                                   : "admits an observer");
  Later(host, kTick, [this, &host, id = plan->newcomer.value_or(0), answer] {
    joining::Standing standing = StandingOf(host);
    standing.set_granted_id(RecordOf(host, id).id);
    answer(standing);
  });
  Carry(host, *plan);
}

void Site::Apply(Host& host) {
  Ask(host, host.applicant->Begin(host.has_founders_flags ? 1 : host.declared_size, Now()),
      [this, &host](const server::Survey& survey) {
        host.applicant->End(survey, Now());
        if (const std::optional<joining::Standing>& grant = host.applicant->grant(); grant.has_value()) {
          host.has_log_volume = host.has_state_volume = true;
          host.data = std::make_unique<Data>(
              Data{.cluster_id = grant->cluster_id(), .member_id = grant->granted_id(), .directory_id = ++last_id_});
          return Crash(host);
        }
        if (!host.applicant->founds()) return Apply(host);
        // A restore may take a while.
        Later(host, random_.Between(0, 2 * kSecond), [this, &host] {
          if (MayCrash(host)) return;
          Count(host, "founds");
          for (const Host& other : hosts)
            Require(other.data == nullptr || other.data->founding_id == 0, "no-second-cluster");
          acknowledged.clear();  // No volume holds any of them.
          host.has_log_volume = host.has_state_volume = true;
          host.data = std::make_unique<Data>(FoundAlone(++last_id_, host.url));
          Crash(host);
        });
      });
}

// --- Running members.

// Returns the host that accepts Raft messages from `from` for this member id, or null.
Host* Site::Reach(const Host& from, uint64_t member_id) {
  for (Host& to : hosts) {
    if (to.member == nullptr || to.data->member_id != member_id || is_cut[from.index][to.index] || &to == &from)
      continue;
    if (lossy_foundings_.contains(to.data->founding_id) &&
        server::MayHaveForked(from.record.ancestry(), to.record.ancestry()))
      continue;
    if (to.data->founding_id == from.data->founding_id && !from.data->is_rolled_back &&
        !to.data->state.members.removed().contains(from.data->member_id))
      return &to;
  }
  return nullptr;
}

void Site::Tick(Host& host) {
  Later(host, kTick, [this, &host] { Tick(host); });
  if (host.data->founding_id == 0) return Enrol(host);
  if (host.data->state.members.removed().contains(host.data->member_id)) {
    host.record.set_leaves(true);
    return Restart(host);
  }
  if (random_.Chance(0.02)) host.data->flushed = host.data->state;
  std::vector<raft::FeederHint> hints;
  for (const Host& other : hosts) {
    // The first peer that an older copy dials refuses it.
    if (host.data->is_rolled_back && other.member != nullptr && Reach(other, host.data->member_id) != nullptr) {
      host.data->is_marked_outdated = true;
      return Restart(host);
    }
    if (other.member == nullptr || Reach(host, other.data->member_id) == nullptr) continue;
    hints.push_back({.id = raft::MemberId(other.data->member_id)});
    host.heard_at[other.data->member_id] = world_.now();
  }
  host.member->core().SetFeederHints(hints);
  host.member->core().Tick();
  Drain(host);
  if (random_.Chance(0.5)) return;
  Publish(host);
  if (Observe(host)) Lead(host);
}

// Stands in for the founding's admission of a directory, which the profile `full` runs.
void Site::Enrol(Host& host) {
  Host& sponsor = hosts[random_.Below(hosts.size())];
  if (sponsor.member == nullptr || is_cut[host.index][sponsor.index]) return;
  const storage::MemberRecord record = RecordOf(sponsor, host.data->member_id);
  if (record.id == 0) return;
  if (record.directory.id == 0) return Propose(sponsor, Attributes(*host.data, ""));
  if (record.directory.id != host.data->directory_id) {
    host.record.set_leaves(true);
    return Restart(host);
  }
  host.data->founding_id = sponsor.data->founding_id;
}

void Site::Publish(Host& host) {
  if (RecordOf(host, host.data->member_id).name.empty()) return Propose(host, Attributes(*host.data, host.name));
  joining::Profile profile;
  profile.set_member_id(host.data->member_id);
  profile.set_declared_size(host.declared_size);
  const auto& former = host.record.former_foundings();
  if (const auto change = server::MissingFromLayout(host.data->state.layout, profile, {former.begin(), former.end()});
      change.has_value())
    Propose(host, server::LayoutCommand(*change));
}

// Returns true if the host leads and has applied its whole log.
bool Site::Observe(Host& host) {
  const raft::CoreStatus status = host.member->core().status();
  if (status.role != raft::Role::kLeader) {
    server::Autopilot::Options options = rules;
    if (mistake_ == Mistake::kRemovesTheAbsent) options.remove_dead_after = options.stable;
    host.autopilot = server::Autopilot(options);
    return false;
  }
  const State& state = host.data->state;
  server::Autopilot::Facts facts{.now = Now(), .layout = state.layout, .declared_size = host.declared_size};
  facts.view = {.members = state.members.All(),
                .self = status.id.value(),
                .last_index = status.last.index.value(),
                .membership_index = state.members.membership().index};
  for (const auto& [id, time] : host.heard_at) {
    if (world_.now() - time < kSecond)
      facts.view.connected[id] = absl::InfiniteDuration();  // A broken link shows late.
  }
  for (const raft::FollowerStatus& follower : host.member->core().followers()) {
    facts.view.match[follower.id.value()] = follower.match.value();
    if (!follower.recently_active || follower.abstains) facts.unfit.insert(follower.id.value());
  }
  host.autopilot.Observe(std::move(facts));
  return status.applied == status.last.index;
}

void Site::Lead(Host& host) {
  const server::Autopilot::Step step = host.autopilot.Next();
  const State& state = host.data->state;
  if (step.what.empty()) {
    command::Command write;
    write.mutable_put()->set_lease(static_cast<int64_t>(++last_id_));
    if (state.layout.size() != 0 && random_.Chance(0.2)) Propose(host, write);
    return;
  }
  world_.Trace(host.name, " ", step.what);
  if (step.adopted_size != 0) {
    Require(state.layout.size() != 0 || state.members.membership().voters.size() >= step.adopted_size,
            "serves-only-when-formed");
    joining::LayoutChange change;
    change.set_declared_size(step.adopted_size);
    Propose(host, server::LayoutCommand(change));
  }
  if (step.successor != 0) {
    Count(host, "hands over");
    host.member->core().TransferLeadership(raft::MemberId(step.successor)).IgnoreError();
  }
  Carry(host, step.plan);
}

void Site::Carry(Host& host, const server::MemberPlan& plan) {
  for (const raft::MemberId id : plan.change.remove)
    Require(may_remove || RecordOf(host, id.value()).name.empty(), "absence-removes-nobody");
  if (!plan.empty())
    host.member->core().ProposeMembership(plan.change, raft::Payload(plan.context.SerializeAsString())).IgnoreError();
  Drain(host);
  MayCrash(host);
}

void Site::Propose(Host& host, const command::Command& command) {
  host.member->core().Propose({raft::Payload(command.SerializeAsString())}).IgnoreError();
  Drain(host);
}

void Site::Drain(Host& host) {
  raft::Ready ready = host.member->Drain();
  const State& state = host.data->state;
  const uint64_t founding = host.data->founding_id;
  const raft::Term branch = lossy_foundings_.contains(founding) ? state.applied.term : raft::Term();
  Require(digests_.try_emplace({founding, state.applied.index, branch}, state.digest).first->second == state.digest,
          "state-machine-safety");
  for (; host.counted_writes < state.writes.size(); ++host.counted_writes)
    acknowledged.insert(state.writes[host.counted_writes]);
  for (raft::Message& message : ready.messages) {
    Host* const to = Reach(host, message.to.value());
    if (to == nullptr) continue;
    Later(*to, random_.Between(1, 20) * kMillisecond, [this, to, message = std::move(message)] {
      const absl::Status stepped = to->member->core().Step(message);
      if (stepped == raft::DivergedError()) {
        Require(lossy_foundings_.contains(to->data->founding_id), "no-fork-unasked");
        to->record.set_refused_term(to->member->core().status().term.value());
        return Restart(*to);
      }
      if (absl::IsDataLoss(stepped)) {
        Require(to->data->is_rolled_back, "no-vote-under-a-lost-id");
        to->data->is_marked_outdated = true;
        return Restart(*to);
      }
      Drain(*to);
    });
  }
  for (const raft::SnapshotWork& work : ready.snapshots) {
    const auto outcome = std::make_shared<absl::Status>(absl::UnavailableError("lost"));
    if (Host* const to = Reach(host, work.follower.value()); to != nullptr) {
      Later(*to, kTick, [this, to, from = host.data->member_id, work, state, outcome] {
        to->member->OfferSnapshot(raft::MemberId(from), work.term, state);
        *outcome = absl::OkStatus();
        Drain(*to);
      });
    }
    Later(host, 2 * kTick, [this, &host, work, last = state.applied, outcome] {
      host.member->core().OnSnapshotSent(work.follower, *outcome, last);
      Drain(host);
    });
  }
}

Host* Site::Settled(uint32_t size) {
  Host* leader = nullptr;
  for (Host& host : hosts) {
    if (host.member == nullptr || host.data->state.members != hosts[0].data->state.members) return nullptr;
    const raft::CoreStatus status = host.member->core().status();
    if (status.abstains || host.is_in_outage || host.data->is_rolled_back ||
        RecordOf(host, status.id.value()).name.empty() || status.membership.voters.size() != size ||
        status.membership.observers.size() != hosts.size() - size || !status.membership.learners.empty())
      return nullptr;
    if (status.role == raft::Role::kLeader && status.applied == status.last.index) leader = &host;
  }
  return leader != nullptr && leader->data->state.layout.size() == size ? leader : nullptr;
}

}  // namespace keel::sim::join
