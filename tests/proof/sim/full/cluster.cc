#include "tests/proof/sim/full/cluster.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"

namespace keel::sim {
namespace {

constexpr SimTime kCatchUpMax = 120 * kSecond;
constexpr SimTime kLeaseTtlMax = 8 * kSecond;

FaultSchedule DrawFullSchedule(const FullOptions& options, const Random& random) {
  FaultSchedule schedule = DrawSchedule(options.sim.faults, options.nodes(), options.sim.safety, random);
  if (const SimTime at = options.volumes_lost_at; at != 0) {
    schedule.push_back({.at = at, .kind = FaultKind::kIsolate, .target = 1, .duration = 8 * kSecond});
    for (int node = 2; node <= options.sim.members; ++node) {
      schedule.push_back({.at = at, .kind = FaultKind::kWipe, .target = node, .duration = kSecond});
    }
    std::ranges::stable_sort(schedule, {}, &FaultEvent::at);
  }
  return schedule;
}

}  // namespace

FullCluster::FullCluster(const FullOptions& options, const RunOptions& run, Ledger* ledger)
    : options_(options),
      ledger_(*ledger),
      world_({.seed = options.sim.seed, .until = run.until, .trace = run.trace}),
      foundings_(&world_, ledger, options.waits_for_all, options.sim.members),
      oracle_(foundings_.OracleOf(0)),
      random_(world_.Stream("cluster")),
      network_(&world_, ledger, run.message_faults ? options.sim.network : NetworkOptions(), options.nodes() + 1,
               [this](int from, int to, const std::string& bytes) {
                 if (replica(to).is_up()) replica(to).Deliver(from, bytes);
               }),
      cuts_(&world_, &network_, &random_, options.nodes()),
      shared_{.world = world_, .ledger = ledger_, .oracle = oracle_, .options = options_, .replicas = replicas_},
      live_(ledger, "live-after-faults"),
      converged_(ledger, "converged-after-faults"),
      leases_end_(ledger, "leases-end-in-time"),
      lease_keeps_time_(ledger, "lease-keeps-its-time"),
      watches_catch_up_(ledger, "watches-catch-up"),
      lost_member_replaced_(ledger, "lost-member-replaced") {
  schedule_ = run.schedule ? *run.schedule : DrawFullSchedule(options_, world_.Stream("faults"));
  oracle_.set_clock_rate_max(options_.max_clock_rate());
  if (run.client_operations_max) shared_.operations_max = *run.client_operations_max;
  for (int node = 1; node <= nodes(); ++node) {
    Replica::Host host{
        .send = [this, node](int to, std::string bytes) { return network_.Send(node, to, std::move(bytes)); },
        .send_snapshot =
            [this, node](int to, SnapshotInFlight snapshot, std::shared_ptr<TransferReport> report) {
              SendSnapshot(node, to, std::move(snapshot), std::move(report));
            },
        .on_stopping =
            [this, node] {
              for (const auto& client : clients_) client->OnMemberStopping(node);
            },
        .restart = [this, node] { RestartAfter(node, random_.Between(kMillisecond, kSecond)); },
        .listed_peers = [this, node] { return ListedPeers(node); },
    };
    replicas_.push_back(
        std::make_unique<Replica>(&world_, ledger, &foundings_, &streams_, &options_, node, std::move(host)));
  }
  for (int id = 1; id <= options_.sim.clients; ++id) clients_.push_back(std::make_unique<Client>(&shared_, id));
}

FullCluster::~FullCluster() {
  for (const auto& client : clients_) client->ForgetStreams();
  // They tell their clients, so all of those are still there.
  for (const auto& member : replicas_) member->PowerCut(SimDisk::Loss::kNothing);
}

void FullCluster::Run() {
  for (int node = 1; node <= nodes(); ++node) {
    world_.At(random_.Between(0, kSecond), [this, node] { Maintain(node); });
    if (node > options_.sim.members) continue;
    world_.At(node == options_.sim.members ? options_.late_start : 0, [this, node] {
      deployed_.insert(node);
      replica(node).Start();
    });
  }
  if (options_.sim.spares > 0) Operate();
  for (const auto& client : clients_) client->Start();
  for (int id = 0; options_.has_tree && id < TreeClient::kCount; ++id) {
    tree_clients_.emplace_back(&shared_, &tree_, id).Step();
  }
  for (const FaultEvent& event : schedule_) {
    world_.At(event.at, [this, event] {
      if (faults_) Apply(event);
    });
  }
  world_.RunFor(options_.sim.safety);
  CheckLiveness();
  ledger_.totals["messages"] += network_.sent();
  ledger_.totals["client operations"] += shared_.operations;
  ledger_.totals["entries committed"] += oracle_.last();
  ledger_.totals["revisions"] += static_cast<uint64_t>(oracle_.model().revision());
}

// --- What goes on by itself.

void FullCluster::Maintain(int node) {
  world_.At(random_.Between(50 * kMillisecond, 300 * kMillisecond), [this, node] { Maintain(node); });
  Replica& member = replica(node);
  if (!member.is_up() || member.is_paused()) return;
  if (random_.Chance(options_.sim.flush)) member.FlushState();
  if (random_.Chance(0.5)) member.CompactSome();
  if (options_.sim.spares > 0 && faults_ && random_.Chance(0.05)) member.CopyDirectory();
  if (!member.store().bootstrapped()) return;
  if (random_.Chance(options_.equivalence)) member.CheckRestartEquivalence();
  if (random_.Chance(options_.equivalence)) member.CheckSnapshotEquivalence();
}

void FullCluster::SendSnapshot(int from, int to, SnapshotInFlight snapshot, std::shared_ptr<TransferReport> report) {
  if (!network_.IsUp(from, to) || (faults_ && random_.Chance(0.1))) {
    return world_.At(kMillisecond,
                     [report = std::move(report)] { report->Tell(absl::UnavailableError("transfer failed")); });
  }
  world_.At(random_.Between(kMillisecond, faults_ ? 2 * kSecond : 50 * kMillisecond),
            [this, from, to, snapshot = std::move(snapshot), report = std::move(report)] {
              Replica& receiver = replica(to);
              if (!receiver.is_up() || receiver.is_paused() || !network_.IsUp(from, to)) {
                return report->Tell(absl::UnavailableError("transfer failed"));
              }
              receiver.DeliverSnapshot(from, snapshot, report);
            });
}

int FullCluster::Leader() {
  int leader = 0;
  raft::Term newest;
  for (int node = 1; node <= nodes(); ++node) {
    if (!replica(node).serves_clients()) continue;
    const raft::CoreStatus status = replica(node).raft().core_status();
    if (status.role == raft::Role::kLeader && status.term > newest) {
      newest = status.term;
      leader = node;
    }
  }
  return leader;
}

// --- Faults.

void FullCluster::Apply(const FaultEvent& event) {
  int target = event.target == kLeader ? Leader() : event.target;
  if (target < 1 || target > nodes()) target = 1 + static_cast<int>(event.param % static_cast<uint64_t>(nodes()));
  if (!deployed_.contains(target)) target = 1 + (target - 1) % options_.sim.members;
  Replica& victim = replica(target);
  world_.Trace("fault ", event.ToString());
  ++ledger_.faults[FaultName(event.kind)];
  const SimTime down = std::min(event.duration, options_.sim.down_max);
  const auto loss = static_cast<SimDisk::Loss>(event.param % 4);
  switch (event.kind) {
    case FaultKind::kKill:
      if (event.param % 3 == 0 && victim.is_up() && !victim.is_paused()) {
        return victim.Terminate([this, target, down] { RestartAfter(target, faults_ ? down : 0); });
      }
      victim.Kill();
      return RestartAfter(target, down);
    case FaultKind::kPowerCut:
      victim.PowerCut(loss);
      return RestartAfter(target, down);
    case FaultKind::kPowerCutAll:
      for (int node = 1; node <= nodes(); ++node) {
        replica(node).PowerCut(loss);
        RestartAfter(node, down * (1 + node % 3) / 3);
      }
      return;
    case FaultKind::kPause:
      return victim.PauseUntil(world_.now() + event.duration);
    case FaultKind::kDiskStall:
      return victim.StallDiskUntil(world_.now() + event.duration);
    case FaultKind::kClog:
      return network_.Clog(target, 1 + event.other % nodes(), world_.now() + event.duration);
    case FaultKind::kTruncate:
      if (victim.is_up() && !victim.is_paused()) victim.FlushState();
      return;
    case FaultKind::kTransfer:
      if (const int leader = Leader(); leader != 0) {
        replica(leader).raft().TransferLeadership(raft::MemberId(static_cast<uint64_t>(target)), absl::InfiniteFuture(),
                                                  [](const absl::Status& /*status*/) {});
      }
      return;
    case FaultKind::kPeerDied:
      if (victim.is_up()) {
        const auto other = static_cast<uint64_t>(1 + event.other % nodes());
        victim.raft().ReportPeerDied(raft::MemberId(other));
      }
      return;
    case FaultKind::kDiskLow:
      SetRoom(target, event.param % 2 == 0 ? raft::Room::kLow : raft::Room::kNone);
      return world_.At(event.duration, [this, target] { SetRoom(target, raft::Room::kEnough); });
    case FaultKind::kAddLearner:
    case FaultKind::kAddVoter:
    case FaultKind::kRemove:
    case FaultKind::kReplace:
      return ChangeMembers(event.kind, target);
    case FaultKind::kBitRot:
    case FaultKind::kTailRot:
    case FaultKind::kZeroes:
    case FaultKind::kLostFile:
    case FaultKind::kLostLog:
    case FaultKind::kLostState:
    case FaultKind::kOlderLog:
    case FaultKind::kOlderState:
    case FaultKind::kRollback:
    case FaultKind::kWipe:
      return DamageDisk(event.kind, target, down);
    default:
      return cuts_.Apply(event, target);
  }
}

void FullCluster::SetRoom(int node, raft::Room room) {
  if (replica(node).is_up()) replica(node).raft().ReportRoom(room);
}

void FullCluster::RestartAfter(int node, SimTime delay) {
  world_.At(delay, [this, node] {
    if (replica(node).is_up() || !deployed_.contains(node)) return;
    replica(node).Start();
    for (const auto& client : clients_) client->OnMemberStarted(node);
  });
}

// --- In the end.

// A lease is renewed once and abandoned; then the leader is killed or paused. The lease must not start its TTL again.
void FullCluster::CheckLeaseKeepsItsTime() {
  static constexpr int64_t kTtl = 7;
  static constexpr int64_t kId = 77;
  const int leader = Leader();
  if (leader == 0 || !HasSoundMajority(leader)) return;
  // Old heartbeats that are replayed delay elections without bound.
  if (options_.released_members > 0 || options_.sim.network.replay > 0) return;
  Replica& member = replica(leader);
  const raft::Term term = member.raft().term();
  struct Calls {
    etcdserverpb::LeaseGrantRequest grant;
    etcdserverpb::LeaseGrantResponse granted;
    etcdserverpb::LeaseKeepAliveRequest renew;
    etcdserverpb::LeaseKeepAliveResponse renewed;
  };
  const auto calls = std::make_shared<Calls>();
  calls->grant.set_id(kId);
  calls->grant.set_ttl(kTtl);
  calls->renew.set_id(kId);
  server::Caller call;
  member.front().Execute(call, calls->grant, &calls->granted, [calls](const absl::Status&) {});
  world_.RunFor(kSecond);
  const SimTime renewed_at = world_.now();
  member.front().Execute({}, calls->renew, &calls->renewed, [calls](const absl::Status&) {});
  world_.RunFor(3 * kSecond);
  if (calls->renewed.ttl() != kTtl || Leader() != leader || member.raft().term() != term) return;
  oracle_.OnLeaseHeld(kId, kTtl, renewed_at, options_.max_clock_rate());

  const SimTime failed_at = world_.now();
  if (random_.Chance(0.5)) {
    // A last renewal reaches the leader when its links are cut. If the leader acknowledges it, it is a promise too.
    for (int node = 1; node <= nodes(); ++node) network_.SetLink(leader, node, false);
    calls->renewed.Clear();
    const auto answered = [this, calls, sent = world_.now()](const absl::Status& status) {
      if (status.ok()) oracle_.OnLeaseHeld(kId, calls->renewed.ttl(), sent, options_.max_clock_rate());
    };
    member.front().Execute({}, calls->renew, &calls->renewed, answered);
    world_.RunFor(100 * kMillisecond);
    member.Kill();
    network_.Heal();
  } else {
    member.PauseUntil(world_.now() + 4 * kSecond);
  }
  live_.Require(world_.RunUntil([&] { return Leader() != 0 && Leader() != leader; }, kCatchUpMax) || Leader() != 0,
                [] { return std::string("no leader after the leader's end"); });
  const auto slowest = [this](SimTime time) {
    return static_cast<SimTime>(static_cast<double>(time) / (1 - options_.sim.clock_skew));
  };
  const SimTime election = options_.sim.tick * options_.sim.core.election_ticks;
  const SimTime outage = std::max(world_.now() - failed_at, election) - election;
  const SimTime due =
      std::max(renewed_at + slowest(kTtl * kSecond) + outage, world_.now()) + slowest(kSecond + election);
  lease_keeps_time_.Require(world_.RunUntil([this] { return oracle_.LeaseGoneSince(kId) != 0; }, due - world_.now()),
                            [&] {
                              return absl::StrCat("a lease of ", kTtl, " s, last renewed at ", FormatTime(renewed_at),
                                                  ", lives at ", FormatTime(due));
                            });
  member.Start();
}

void FullCluster::CheckLiveness() {
  world_.Trace("faults end");
  faults_ = false;
  cuts_.End();
  shared_.faults = false;
  network_.EndMessageFaults();
  network_.Heal();
  for (int node = 1; node <= nodes(); ++node) {
    replica(node).EndFaults();
    SetRoom(node, raft::Room::kEnough);
    if (deployed_.contains(node)) replica(node).Start();
  }
  // Clients go on for a while: what they begin now must be answered.
  world_.RunFor(5 * kSecond);
  if (!MustRecover()) return;
  live_.Require(world_.RunUntil([this] { return Leader() != 0; }, kCatchUpMax),
                [] { return std::string("no leader"); });
  const int64_t before = oracle_.model().revision();
  live_.Require(world_.RunUntil([this, before] { return oracle_.model().revision() > before; }, kCatchUpMax) ||
                    shared_.operations >= shared_.operations_max,
                [&] { return absl::StrCat("no write after revision ", before); });
  shared_.open = false;
  // Nobody renews any more. Expiry is looked for every so often, and a new leader adds an election timeout.
  const auto slowest = static_cast<SimTime>(static_cast<double>(kLeaseTtlMax) / (1 - options_.sim.clock_skew));
  leases_end_.Require(world_.RunUntil([this] { return oracle_.model().leases().empty(); }, 2 * slowest + 30 * kSecond),
                      [this] { return absl::StrCat(oracle_.model().leases().size(), " leases do not end"); });
  if (options_.has_sessions) {
    // The end of a session may start a lock delay, which is a lease again.
    const Model& model = oracle_.model();
    Invariant(&ledger_, "expired-sessions-free-their-locks")
        .Require(world_.RunUntil([&] { return model.sessions().empty() && model.leases().empty(); }, kCatchUpMax),
                 [&] { return absl::StrCat(model.sessions().size(), " sessions do not end"); });
  }
  if (options_.has_tree) {
    // Only sessions and their ephemeral nodes have keys with these prefixes.
    const auto is_gone = [this](const std::string& prefix) {
      const auto next = oracle_.model().current().lower_bound(prefix);
      return next == oracle_.model().current().end() || !next->first.starts_with(prefix);
    };
    const auto are_gone = [&] { return is_gone("/keel/zookeeper/sessions/") && is_gone("/keel/zookeeper/nodes/n"); };
    Invariant(&ledger_, "expired-sessions-lose-their-nodes").Require(world_.RunUntil(are_gone, kCatchUpMax), [] {
      return "sessions or ephemeral nodes remain";
    });
  }
  if (random_.Chance(0.25)) CheckLeaseKeepsItsTime();
  const auto all_there = [this] {
    return std::ranges::all_of(Survivors(), [this](Replica* member) {
      return member->is_up() && member->is_sound() && member->raft().applied().value() == oracle_.last() &&
             member->raft().is_idle();
    });
  };
  converged_.Require(world_.RunUntil(all_there, kCatchUpMax), [this] {
    std::string text = absl::StrCat("not all have applied ", oracle_.last(), ":");
    for (Replica* member : Survivors()) {
      absl::StrAppend(&text, " ", member->node(), " at ", member->is_up() ? member->raft().applied().value() : 0,
                      member->is_sound() ? "" : " (not sound)");
    }
    return text;
  });
  // A removed member whose peers have all been replaced since is never told so.
  for (int node = 1; node <= nodes(); ++node) {
    if (!IsMember(node) && replica(node).is_up()) replica(node).Retire("the operator stops it");
  }
  const int64_t last = oracle_.model().revision();
  const bool caught_up = world_.RunUntil(
      [this, last] {
        bool all = true;
        for (const auto& client : clients_) {
          client->RefreshWatches();
          all = all && client->WatchesAreAt(last);
        }
        return all;
      },
      kCatchUpMax);
  watches_catch_up_.Require(caught_up, [this, last] {
    std::string text = absl::StrCat("watches do not come to ", last, ":");
    for (const auto& client : clients_) absl::StrAppend(&text, client->WatchesText());
    return text;
  });
  for (Replica* member : Survivors()) {
    if (!member->is_up() || !member->store().bootstrapped()) continue;  // It has been added in this moment.
    oracle_.CheckState(member->node(), member->store());
    member->CheckRestartEquivalence();
    member->CheckSnapshotEquivalence();
  }
}

// --- The profile.

namespace {

// `extra` names the option to switch on, or is null.
Profile ProfileOfMembers(bool FullOptions::*extra) {
  Profile profile;
  profile.name = "full";
  profile.description = "whole members: keyspace, transactions, compaction, leases, watches, locks, elections";
  profile.breakable = {BrokenRule::kSyncDoesNothing, BrokenRule::kReadWithoutQuorum, BrokenRule::kDropApplied,
                       BrokenRule::kLoseWatchEvent, BrokenRule::kHurryLeases};
  profile.run = [extra](uint64_t seed, const RunOptions& run) {
    RunResult result;
    FullOptions options = DrawFullOptions(seed);
    options.sim.broken_rule = run.broken_rule;
    if (extra != nullptr) options.*extra = true;
    result.options = options.ToString();
    FullCluster cluster(options, run, &result.ledger);
    result.schedule = cluster.schedule();
    try {
      cluster.Run();
    } catch (const Violation& violation) {
      cluster.world().Trace("VIOLATION ", violation.invariant, ": ", violation.detail);
      result.violation = violation;
    } catch (const RunStopped&) {
      // As asked.
    }
    result.events = cluster.world().events();
    result.ledger.totals["events"] = result.events;
    result.digest = cluster.world().digest();
    result.end = cluster.world().now();
    result.client_operations = cluster.client_operations();
    return result;
  };
  return profile;
}

}  // namespace

Profile FullProfile() { return ProfileOfMembers(nullptr); }

Profile ConsulProfile() {
  Profile profile = ProfileOfMembers(&FullOptions::has_sessions);
  profile.name = "consul";
  profile.description = "whole members, with Consul's sessions and locks";
  profile.enough_seeds *= 4;  // The other calls are rarer here.
  return profile;
}

Profile ZooKeeperProfile() {
  Profile profile = ProfileOfMembers(&FullOptions::has_tree);
  profile.name = "zookeeper";
  profile.description = "whole members, with ZooKeeper's sessions, pipelines and watches";
  profile.enough_seeds *= 4;
  return profile;
}

}  // namespace keel::sim
