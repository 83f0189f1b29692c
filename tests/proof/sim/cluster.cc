#include "tests/proof/sim/cluster.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "proto/raft.pb.h"
#include "raft/wire.h"

namespace keel::sim {
namespace {

using raft::Index;
using raft::MemberId;

raft::Membership Founders(const SimOptions& options) {
  raft::Membership membership;
  for (int id = 1; id <= options.members; ++id) membership.voters.push_back(MemberId(static_cast<uint64_t>(id)));
  for (int id = options.members + options.spares + 1; id <= options.nodes(); ++id) {
    membership.observers.push_back(MemberId(static_cast<uint64_t>(id)));
  }
  return membership;
}

}  // namespace

Cluster::Cluster(World* world, Ledger* ledger, const SimOptions& options, const MachineFactory& make_machine)
    : world_(*world),
      ledger_(*ledger),
      options_(options),
      random_(world->Stream("cluster")),
      network_(world, ledger, options.network, options.nodes() + 1,
               [this](int from, int to, const std::string& bytes) { Deliver(from, to, bytes); }),
      checker_(ledger, kBootstrap, 0, Founders(options)),
      observer_checker_(world, ledger, options.nodes()),
      cuts_(world, &network_, &random_, options.nodes()),
      next_spare_(options.members + 1),
      accepts_(ledger, "members-accept-each-other"),
      recovers_leader_(ledger, "recovery-has-a-leader"),
      recovers_progress_(ledger, "recovery-commits"),
      recovers_reads_(ledger, "recovery-answers-reads"),
      recovers_catch_up_(ledger, "recovery-catches-up"),
      stable_leader_(ledger, "recovery-keeps-its-leader"),
      term_stands_still_(ledger, "term-stands-still-under-a-leader"),
      recovers_settled_(ledger, "recovery-ends-membership-changes"),
      equal_states_(ledger, "states-equal-in-the-end"),
      leader_has_room_(ledger, "leader-has-room"),
      goes_on_without_room_(ledger, "majority-with-room-commits"),
      spared_gets_nothing_(ledger, "spared-member-gets-no-entries"),
      transfers_begun_(ledger, "transfer-begun"),
      changes_begun_(ledger, "membership-change-begun"),
      rollbacks_refused_(ledger, "older-directory-refused"),
      messages_(ledger->totals["messages"]),
      elections_(ledger->totals["elections"]),
      installs_(ledger->totals["snapshots installed"]) {
  members_.resize(static_cast<size_t>(network_.nodes()));
  codecs_.resize(members_.size() * members_.size());
  views_.resize(members_.size(), nullptr);
  const raft::Membership founders = Founders(options);
  once_observers_.insert(founders.observers.begin(), founders.observers.end());
  for (int node = 1; node < network_.nodes(); ++node) {
    const MemberId id(static_cast<uint64_t>(node));
    const bool is_founder = founders.Contains(id);
    members_[static_cast<size_t>(node)] = std::make_unique<Member>(
        world, ledger, &options_, id, make_machine(id, is_founder, is_founder ? founders : raft::Membership()), this);
    views_[static_cast<size_t>(node)] = members_[static_cast<size_t>(node)].get();
  }
  checker_.SetMembers(&views_);
}

Cluster::~Cluster() = default;

void Cluster::Start() {
  const raft::Membership founders = Founders(options_);
  for (int node = 1; node <= nodes(); ++node) {
    if (!founders.Contains(member(node).id())) continue;
    may_run_.insert(node);
    member(node).Start();
  }
}

void Cluster::Run(const FaultSchedule& schedule, Workload* workload) {
  Start();
  workload->Begin();
  for (const FaultEvent& event : schedule) {
    world_.At(event.at, [this, event] {
      if (faults_) Apply(event);
    });
  }
  world_.RunFor(options_.safety);
  ScrubDamaged();
  const std::set<int> core = ChooseCore();
  EndFaults();
  workload->End();
  if (core.empty()) {
    ++ledger_.totals["runs without a majority left"];
    // The group may stand still, but whatever it does with all its links up must be right.
    HealAmong(Involved());
    world_.RunFor(10 * election_timeout());
    return workload->Check();
  }
  HealAmong(core);
  ShutOut(core);
  CheckRecovery(core, workload);
  // Then for everybody who still can.
  std::set<int> all;
  for (const int node : Involved()) {
    if (CanBeRepaired(node)) all.insert(node);
  }
  if (all != core) {
    HealAmong(all);
    CheckRecovery(all, workload);
  }
  CheckFeeders(all);
  CheckWithoutRoom(all, workload);
  workload->Check();
}

int Cluster::Leader() const {
  std::set<int> all;
  for (int node = 1; node <= nodes(); ++node) all.insert(node);
  return LeaderAmong(all);
}

// --- Between members.

void Cluster::OnStopping(const Member& ended) {
  world_.Trace(ended.node(), " ends");
  // Its host answers for it: the connection is refused.
  for (int node = 1; node <= nodes(); ++node) {
    if (node == ended.node() || !random_.Chance(options_.report_died)) continue;
    world_.At(random_.Between(100, 5 * kMillisecond), [this, node, peer = ended.id()] {
      Member& m = member(node);
      if (m.is_up() && !m.is_paused()) m.raft().ReportPeerDied(peer);
    });
  }
}

bool Cluster::Send(const Member& from, const raft::Message& message) {
  checker_.OnSend(from, message);
  observer_checker_.OnSend(message);
  ++messages_;
  if (message.to.value() >= members_.size()) return false;
  const int to = static_cast<int>(message.to.value());
  return network_.Send(from.node(), to, CodecOf(from.node(), to).Encode(message));
}

void Cluster::Deliver(int from, int to, const std::string& bytes) {
  Member& receiver = member(to);
  if (!receiver.is_up()) return;
  absl::StatusOr<raft::Message> message = CodecOf(from, to).Decode(bytes);
  if (!message.ok()) {
    throw Violation{"messages-decode", absl::StrCat("a message from ", from, ": ", message.status().ToString())};
  }
  receiver.Deliver(*std::move(message));
}

void Cluster::SendSnapshot(const Member& from, const raft::SnapshotWork& work, const raft::SnapshotMeta& meta,
                           std::string bytes, std::function<void(absl::Status)> report) {
  const int to = static_cast<int>(work.follower.value());
  const auto fail = [&] { report(absl::UnavailableError("the transfer failed")); };
  if (work.follower.value() >= members_.size() || !network_.IsUp(from.node(), to)) return fail();
  if (faults_ && random_.Chance(options_.network.drop)) return fail();
  raftpb::SnapshotMeta pb;
  raft::EncodeSnapshotMeta(meta, &pb);
  const SimTime longest = faults_ ? 20 * options_.network.delay_mean + 50 * kMillisecond : 50 * kMillisecond;
  world_.At(random_.Between(kMillisecond, longest),
            [this, from = from.node(), to, work, meta_bytes = pb.SerializeAsString(), bytes = std::move(bytes),
             report = std::move(report)]() mutable {
              Member& receiver = member(to);
              if (!receiver.is_up() || receiver.is_paused() || !network_.IsUp(from, to)) {
                return report(absl::UnavailableError("the transfer failed"));
              }
              if (receiver.room() == raft::Room::kNone) {
                return report(absl::ResourceExhaustedError("the snapshot does not fit on the disk"));
              }
              raftpb::SnapshotMeta in;
              if (!in.ParseFromString(meta_bytes))
                throw Violation{"messages-decode", "a snapshot's meta does not parse"};
              const absl::StatusOr<raft::SnapshotMeta> decoded = raft::DecodeSnapshotMeta(in);
              if (!decoded.ok()) throw Violation{"messages-decode", decoded.status().ToString()};
              receiver.OfferSnapshot(MemberId(static_cast<uint64_t>(from)), work.term, *decoded, std::move(bytes),
                                     std::move(report));
            });
}

// --- News of members.

void Cluster::OnStarted(const Member& member) {
  checker_.OnStarted(member);
}

void Cluster::OnLost(const Member& member, const absl::Status& why) {
  world_.Trace(member.node(), " gives up: ", why.ToString());
  ++ledger_.totals["members given up"];
  if (why != raft::ForgottenEntriesError()) return;
  rollbacks_refused_.Reached();
  if (checker_.damage().IsForgetful(member.id())) return;
  throw Violation{"only-rolled-back-members-are-refused", absl::StrCat("member ", member.node(), ": ", why.ToString())};
}

void Cluster::OnInstalled(const Member& member) {
  ++installs_;
  checker_.OnInstalled(member);
  observer_checker_.OnInstalled(member);
}

void Cluster::OnStepped(const Member& member, const char* message, raft::MemberId from, const absl::Status& status) {
  if (!status.ok()) ++ledger_.totals["messages refused"];
  // Whoever has left, or is not known yet, is not listened to.
  const bool is_stranger =
      absl::IsFailedPrecondition(status) && (options_.spares > 0 || checker_.damage().WasDamaged(member.id()));
  accepts_.Require(status.ok() || is_stranger || absl::IsDataLoss(status), [&] {
    return absl::StrCat("member ", member.node(), " refused a ", message, " of member ", from.value(), ": ",
                        status.ToString());
  });
}

void Cluster::OnEvent(const Member& member) {
  member.core().CopyFollowers(&followers_);
  const uint64_t elections_before = checker_.elections();
  checker_.OnEvent(member, followers_);
  observer_checker_.OnEvent(member, followers_);
  if (checker_.elections() > elections_before) {
    ++elections_;
    world_.Trace(member.node(), " leads term ", member.status().term.value());
  }
}

}  // namespace keel::sim
