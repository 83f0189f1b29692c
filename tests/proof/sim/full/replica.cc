#include "tests/proof/sim/full/replica.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "server/layers/discovery/model/family.h"
#include "server/layers/discovery/model/layout.h"
#include "server/layers/zookeeper/model/family.h"
#include "server/member/reconcile.h"
#include "storage/log/raft_log.h"
#include "tests/proof/sim/full/replica_parts.h"
#include "tests/proof/sim/log_damage.h"
#include "tests/support/families.h"

namespace keel::sim {

namespace {

constexpr char kStateDir[] = "/state";
constexpr SimTime kPollInterval = 25 * kMillisecond;
constexpr uint64_t kOperationsOfOneWrite = 8;

}  // namespace

// --- Its life.

Replica::Replica(World* world, Ledger* ledger, Foundings* foundings, std::deque<PeerStream>* streams,
                 const FullOptions* options, int node, Host host)
    : world_(*world),
      ledger_(*ledger),
      foundings_(*foundings),
      streams_(*streams),
      options_(*options),
      node_(node),
      host_(std::move(host)),
      random_(world->Stream(absl::StrCat("member ", node))),
      disk_(random_.Next(), ledger),
      restart_equal_(ledger, "restart-equals-live"),
      snapshot_equal_(ledger, "snapshot-equals-live"),
      only_damaged_(ledger, "only-damaged-members-find-damage"),
      only_forgetful_(ledger, "only-lost-directories-are-refused"),
      enrolled_(ledger, "directory-enrolled"),
      snapshot_installed_(ledger, "snapshot-installed") {
  const double skew = options_.sim.clock_skew;
  clock_rate_ = 1 + skew * static_cast<double>(random_.Between(-1000, 1000)) / 1000;
  const SimTime offset = random_.Between(0, 1000) * kSecond;
  clock_ = std::make_unique<SimClock>(world, clock_rate_, offset);
  const double lease_rate = breaks(BrokenRule::kHurryLeases) ? 2 * clock_rate_ : clock_rate_;
  lease_clock_ = std::make_unique<SimClock>(world, lease_rate, offset);
  if (breaks(BrokenRule::kSyncDoesNothing)) disk_.SkipSyncs();
}

Replica::~Replica() {
  if (is_up()) Stop([] {}, Ending::kCrash);
}

storage::StateOptions Replica::StateOptionsOn(std::shared_ptr<storage::MemoryMedium> medium) const {
  storage::StateOptions state;
  state.dir = kStateDir;
  state.value_cache_bytes = options_.value_cache_bytes;
  state.medium = std::move(medium);
  return state;
}

void Replica::Start() {
  if (is_up() || is_retired_) return;
  ++life_;
  auto parts = std::make_unique<Parts>();
  if (const absl::Status status = Open(parts.get()); !status.ok()) {
    if (absl::IsDataLoss(status) && was_damaged_) return Retire(status.ToString());
    throw Violation{"restart-works", absl::StrCat("member ", node_, ": ", std::string(status.ToString()))};
  }
  parts_ = std::move(parts);
  world_.Trace(node_, " starts at ", store().applied().index);
  OnMembersApplied();
  parts_->node->Start();
  if (founding_id_ == 0) After(0, [this] { BeginFoundingRound(); });
  TendStreams();
  Announce();
  PollNowAndThen();
}

absl::Status Replica::Open(Parts* parts) {
  Parts& p = *parts;
  KEEL_ASSIGN_OR_RETURN(p.store, storage::StateStore::Open(StateOptionsOn(medium_)));
  if (directory_.id == 0 && node_ <= options_.sim.members) {
    std::vector<storage::MemberRecord> members;
    for (int id = 1; id <= options_.sim.members; ++id) {
      members.push_back({.id = static_cast<uint64_t>(id), .peer_urls = PeerUrlsOf(id)});
    }
    KEEL_RETURN_IF_ERROR(p.store->Bootstrap({.cluster_id = kClusterId, .members = members}));
    foundings_.OnInitialState(p.store->beginning());
  }
  if (directory_.id == 0) directory_.id = random_.Next() | 1;
  const raft::EntryId applied{raft::Term(p.store->applied().term), raft::Index(p.store->applied().index)};
  KEEL_ASSIGN_OR_RETURN(p.log,
                        storage::RaftLog::Open(RepairingLogOptions(options_.sim, &disk_, directory_.starts, applied)));
  disk_.Lose(absl::StrCat(kLogFiles, storage::kSetAsidePrefix));  // As an operator would.
  KEEL_ASSIGN_OR_RETURN(server::Reconciled reconciled,
                        server::RecoverLog(p.log.get(), p.store->applied(), server::FromStored(p.store->membership())));
  has_unread_damage_ = false;
  abstains_ = reconciled.initial.hard_state.abstains;
  if (abstains_) OnDamageFound("it abstains");
  KEEL_RETURN_IF_ERROR(OpenFounding(reconciled.initial, parts));
  if (p.store->bootstrapped()) oracle().CheckState(node_, *p.store);
  ++directory_.starts;

  p.scheduler = std::make_unique<SimulatedScheduler>(clock_.get(), [this] { PollSoon(); });
  server::Proposer::Options proposer;
  proposer.scheduler = p.scheduler.get();
  proposer.seed = random_.Next();
  p.proposer = server::Proposer::Create(proposer, static_cast<uint64_t>(node_), clock_.get());
  server::WatchHub::Options hub = options_.hub;
  hub.scheduler = p.scheduler.get();
  hub.seed = random_.Next();
  p.hub = std::make_unique<Hub>(this, server::WatchHub::Create(hub, p.store.get(), clock_.get()));
  const raft::MemberId self(static_cast<uint64_t>(node_));
  server::LeaseKeeper::Options leases = options_.leases;
  leases.scheduler = p.scheduler.get();
  leases.election_timeout = absl::Microseconds(options_.sim.tick * options_.sim.core.election_ticks);
  p.leases = server::LeaseKeeper::Create(leases, self, lease_clock_.get(), p.store.get());
  p.applier = server::Applier::Create({.incoming_dir = "/incoming", .families = server::TestFamilies()}, p.store.get(),
                                      p.proposer.get(), p.hub.get(), p.leases.get());
  OpenIdentity(reconciled.initial, parts);
  p.machine = std::make_unique<Machine>(this, p.applier.get());
  p.wire = std::make_unique<Wire>(this);
  p.node = std::make_unique<SimNode>(&options_.sim, self, random_.Next(), std::move(reconciled.initial), p.log.get(),
                                     p.wire.get(), p.machine.get(), clock_.get(), this);
  server::StartParts(p.replicated(), p.wire.get(), &p.start_gate);

  p.member.cluster_id = kClusterId;
  p.member.member_id = static_cast<uint64_t>(node_);
  p.member.name = absl::StrCat("m", node_);
  p.member.limits.request_timeout = options_.request_timeout;
  p.member.clock = clock_.get();
  p.member.node = p.node.get();
  p.member.start_gate = &p.start_gate;
  p.member.state = p.store.get();
  p.member.proposer = p.proposer.get();
  p.member.watch = p.hub.get();
  p.member.families = server::TestFamilies();
  p.member.leases = p.leases.get();
  p.front.emplace(&p.member, server::Store::Options{.scheduler = p.scheduler.get(), .seed = random_.Next()});
  p.queue = server::OwnershipQueue::Create(&*p.front, {.withdrawal_max = absl::ZeroDuration()});
  p.lock = std::make_unique<server::LockApi>(&*p.front, p.queue.get());
  p.election = std::make_unique<server::ElectionApi>(&*p.front, p.queue.get());
  if (options_.has_sessions) {
    namespace consul = server::consul;
    p.reaper.emplace(&*p.front, server::Reaper::Rules{consul::kSessionPrefix, consul::kPrivatePrefix, consul::EndIfExpired});
  }
  if (options_.has_tree) {
    namespace tree = server::zookeeper;
    p.reaper.emplace(&*p.front, server::Reaper::Rules{tree::kSessionPrefix, tree::kTreePrefix,
                                                      [](server::Overlay& keys, const std::string& key) {
                                                        return tree::EndIfExpired(keys, key, /*rollback_revision=*/0);
                                                      }});
    const server::zookeeper::Service::Host host{
        .post = [this](std::function<void()> work) { After(random_.Between(0, kMillisecond), std::move(work)); },
        .random = [this] { return static_cast<int64_t>(random_.Next()); },
        .unix_millis = [this] { return world_.now() / kMillisecond; }};
    p.zookeeper = std::make_unique<server::zookeeper::Service>(server::zookeeper::Options(), host, &*p.front);
  }
  return absl::OkStatus();
}

void Replica::Stop(const std::function<void()>& crash_disk, Ending ending) {
  if (!is_up()) return crash_disk();
  ++life_;
  host_.on_stopping();
  const std::unique_ptr<Parts> parts = std::move(parts_);
  if (ending != Ending::kOrderly) {
    // The log writer is somewhere in the middle of a write.
    disk_.StopAfter(random_.Below(kOperationsOfOneWrite));
    parts->node->Crash();
  }
  if (parts->zookeeper != nullptr) parts->zookeeper->AbortAll();
  if (parts->reaper.has_value()) parts->reaper->Stop();
  parts->queue->Stop();
  server::ReplicatedParts stopping = parts->replicated();
  if (ending != Ending::kOrderly) stopping.node = nullptr;  // A crashed node answers nobody.
  server::StopParts(stopping);
  parts->front->Join();
  if (ending == Ending::kOrderly) {
    if (const absl::Status closed = parts->store->Close(); !closed.ok()) Fail(closed);
  }
  for (const std::string& path : parts->incoming) (void)medium_->Remove(path);
  parts->queue.reset();
  parts->node.reset();
  parts->log.reset();
  parts->store.reset();
  crash_disk();
  // It flushes when it likes.
  const bool flushed = ending != Ending::kCrashLosingState || random_.Chance(0.2);
  medium_->Crash([&](size_t unflushed) { return flushed ? random_.Below(unflushed + 1) : size_t{0}; });
  poll_due_ = false;
}

void Replica::Kill() {
  world_.Trace(node_, " is killed");
  Stop([this] { disk_.Restart(); }, random_.Chance(0.5) ? Ending::kCrashLosingState : Ending::kCrash);
}

void Replica::Terminate(const std::function<void()>& stopped) {
  world_.Trace(node_, " is terminated");
  const auto stop = [this, life = life_, stopped](const absl::Status& /*handover*/) {
    if (life_ != life) return;
    After(0, [this, stopped] {
      ++ledger_.totals["orderly stops"];
      Stop([this] { disk_.Restart(); }, Ending::kOrderly);
      stopped();
    });
  };
  const raft::MemberId successor = server::ChooseSuccessor(raft().status(), [](raft::MemberId) { return true; });
  if (successor == raft::kNobody) return stop(absl::OkStatus());
  raft().TransferLeadership(successor, clock_->Now() + absl::Milliseconds(400), stop);
}

void Replica::PowerCut(SimDisk::Loss loss) {
  world_.Trace(node_, " loses power");
  Stop([this, loss] { disk_.PowerCut(loss); }, Ending::kCrashLosingState);
}

void Replica::Fail(const absl::Status& status) {
  throw Violation{"member-goes-on", absl::StrCat("member ", node_, ": ", std::string(status.ToString()))};
}

void Replica::EndFaults() {
  faults_ = false;
  paused_until_ = stalled_until_ = 0;
  disk_.Disarm();
  if (has_unread_damage_) Kill();
}

void Replica::After(SimTime delay, std::function<void()> action) {
  world_.At(delay, [this, life = life_, action = std::move(action)]() mutable {
    // What a member asks for while it ends is of no life.
    if (life_ != life || !is_up()) return;
    if (is_paused()) return After(paused_until_ - world_.now(), std::move(action));
    action();
  });
}

// --- The parts.

SimNode& Replica::raft() { return *parts_->node; }
storage::StateStore& Replica::store() { return *parts_->store; }
server::WatchHub& Replica::hub() { return *parts_->hub; }
server::Store& Replica::front() { return *parts_->front; }
server::LockApi& Replica::lock() { return *parts_->lock; }
server::ElectionApi& Replica::election() { return *parts_->election; }
server::zookeeper::Service& Replica::zookeeper() { return *parts_->zookeeper; }
bool Replica::has_caught_up() const { return parts_->member.HasCaughtUp(); }
absl::Duration Replica::request_timeout() const { return options_.request_timeout; }

void Replica::Txn(const server::Caller& caller, const etcdserverpb::TxnRequest& request,
                  etcdserverpb::TxnResponse* response, server::Done done) {
  const auto reply = std::make_shared<server::TxnReply>();
  front().Execute(caller, request, reply.get(), [reply, response, done = std::move(done)](absl::Status status) mutable {
    *response = std::move(reply->response);
    done(std::move(status));
  });
}

void Replica::PollSoon() {
  if (!is_up() || std::exchange(poll_due_, true)) return;
  After(random_.Between(0, faults_ ? options_.poll_max : kMillisecond), [this] { Poll(); });
}

void Replica::PollNowAndThen() {
  After(kPollInterval + random_.Between(0, 5 * kMillisecond), [this] { PollNowAndThen(); });
  if (parts_->zookeeper != nullptr) parts_->zookeeper->Tick();
  PollSoon();
}

void Replica::Poll() {
  poll_due_ = false;
  parts_->scheduler->RunReady();
}

}  // namespace keel::sim
