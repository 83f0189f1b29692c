#pragma once

// What a replica is made of, and what is put between its parts to look at what passes.

#include <map>
#include <memory>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "proto/peer.pb.h"
#include "proto/renewals.pb.h"
#include "raft/wire.h"
#include "server/cluster/founding/founding_file.h"
#include "server/cluster/membership/stored_membership.h"
#include "server/recipes/reaper.h"
#include "server/store/apply/applier.h"
#include "server/store/lifecycle.h"
#include "storage/log/raft_log.h"
#include "tests/proof/sim/full/replica.h"

namespace keel::sim {

inline constexpr uint64_t kClusterId = 0xc1;

// The first byte of what travels between members. The number of a stream or of a call follows it.
enum class Frame : char {
  kHello = 'h',
  kRefusal = 'x',
  kRaft = 'r',
  kOnce = 'o',
  kFounding = 'f',
  kRenew = 'n',
  kTimeToLive = 't',
  kRecord = 'd',
  kRecall = 'l',
  kAnswer = 'a'
};

// What is compared on the way to the applier.
class Replica::Machine final : public raft::StateMachine {
 public:
  Machine(Replica* replica, server::Applier* applier) : replica_(*replica), applier_(*applier) {}

  absl::Status Apply(std::span<const raft::Entry> entries) override {
    for (const raft::Entry& entry : entries) replica_.oracle().OnApply(replica_.node_, entry);
    KEEL_RETURN_IF_ERROR(applier_.Apply(entries));
    replica_.oracle().OnApplied(replica_.node_, replica_.store());
    return absl::OkStatus();
  }
  bool Accepts(const raft::Payload& command) const override { return applier_.Accepts(command); }
  bool IsQuick(const raft::Entry& entry) const override { return applier_.IsQuick(entry); }
  absl::Status Install(const raft::SnapshotMeta& meta) override {
    KEEL_RETURN_IF_ERROR(applier_.Install(meta));
    replica_.snapshot_installed_.Reached();
    replica_.world_.Trace(replica_.node_, " installs ", meta.last.index.value());
    replica_.oracle().CheckState(replica_.node_, replica_.store());
    return absl::OkStatus();
  }
  raft::Index DurableApplied() const override {
    if (replica_.breaks(BrokenRule::kDropApplied)) return raft::Index(replica_.store().applied().index);
    return applier_.DurableApplied();
  }
  void OnLeadership(raft::Role role, raft::Term term, raft::MemberId leader) override {
    if (role == raft::Role::kLeader) {
      replica_.world_.Trace(replica_.node_, " leads term ", term.value());
      ++replica_.ledger_.totals["elections"];
    }
    applier_.OnLeadership(role, term, leader);
  }
  void OnMembershipAppended(const raft::Entry& entry) override { applier_.OnMembershipAppended(entry); }
  void OnCommandAppended(const raft::Entry& entry) override { applier_.OnCommandAppended(entry); }

 private:
  Replica& replica_;
  server::Applier& applier_;
};

// Likewise on the way to the watchers.
class Replica::Hub final : public server::WatchHub {
 public:
  Hub(Replica* replica, std::unique_ptr<server::WatchHub> hub) : replica_(*replica), hub_(std::move(hub)) {}

  void Start() override { hub_->Start(); }
  void Stop() override { hub_->Stop(); }
  std::unique_ptr<server::WatchStream> OpenStream(std::function<void()> ready) override {
    return hub_->OpenStream(std::move(ready));
  }
  void Publish(const std::vector<storage::RevisionEventsPtr>& revisions) override {
    replica_.oracle().OnPublish(replica_.node_, revisions);
    hub_->Publish(replica_.breaks(BrokenRule::kLoseWatchEvent) ? WithoutLastEvents(revisions) : revisions);
  }
  void OnStateReplaced() override { hub_->OnStateReplaced(); }
  Stats stats() const override { return hub_->stats(); }

 private:
  static std::vector<storage::RevisionEventsPtr> WithoutLastEvents(std::vector<storage::RevisionEventsPtr> revisions) {
    for (storage::RevisionEventsPtr& revision : revisions) {
      if (revision->events.size() < 2) continue;
      auto shorter = std::make_shared<storage::RevisionEvents>(*revision);
      shorter->events.pop_back();
      revision = std::move(shorter);
    }
    return revisions;
  }

  Replica& replica_;
  const std::unique_ptr<server::WatchHub> hub_;
};

// The member's side of the network.
class Replica::Wire final : public raft::Transport, public server::LeaseForwarder {
 public:
  explicit Wire(Replica* replica) : replica_(*replica) {}

  void Send(std::vector<raft::Message> messages) override {
    for (const raft::Message& message : messages) {
      const int to = static_cast<int>(message.to.value());
      const std::optional<uint64_t> stream = replica_.is_up() ? replica_.StreamTo(to) : std::nullopt;
      if (!stream.has_value()) continue;
      raftpb::Message pb;
      raft::EncodeMessage(message, &pb);
      std::string bytes = Pack(Frame::kRaft, *stream, {});
      if (std::holds_alternative<raft::ForwardProposal>(message.body)) {
        bytes = Pack(Frame::kOnce, replica_.next_once_++, bytes);
      }
      pb.AppendToString(&bytes);
      if (replica_.host_.send(to, std::move(bytes)) || !replica_.random_.Chance(replica_.options_.sim.report_lost)) {
        continue;
      }
      replica_.After(kMillisecond, [this, peer = message.to] { replica_.raft().ReportUnreachable(peer); });
    }
  }

  void SendSnapshot(raft::MemberId follower, raft::Term term) override {
    const std::optional<uint64_t> stream = replica_.StreamTo(static_cast<int>(follower.value()));
    if (!stream.has_value()) {
      return replica_.After(kMillisecond, [this, follower] {
        replica_.raft().ReportSnapshotSent(follower, absl::NotFoundError("no such peer"), {});
      });
    }
    const std::string path = absl::StrCat("/scratch/", ++replica_.snapshots_);
    const auto position = replica_.store().Checkpoint(path);
    if (!position.ok()) return replica_.Fail(position.status());
    const raft::EntryId last{raft::Term(position->term), raft::Index(position->index)};
    replica_.world_.Trace(replica_.node_, " sends snapshot ", position->index, " to ", follower.value());
    ++replica_.ledger_.totals["snapshots sent"];
    SnapshotInFlight snapshot{.stream = *stream,
                              .term = term,
                              .meta = {.last = last, .membership = server::FromStored(replica_.store().membership())},
                              .medium = replica_.medium_,
                              .path = path};
    auto report = std::make_shared<TransferReport>([self = std::weak_ptr<Replica*>(replica_.self_),
                                                    life = replica_.life_, follower, last, path](absl::Status status) {
      const std::shared_ptr<Replica*> sender = self.lock();
      if (sender == nullptr || (*sender)->life_ != life || !(*sender)->is_up()) return;
      (*sender)->After(0, [&replica = **sender, follower, last, path, status = std::move(status)] {
        (void)replica.medium_->Remove(path);
        replica.raft().ReportSnapshotSent(follower, status, last);
      });
    });
    replica_.host_.send_snapshot(static_cast<int>(follower.value()), std::move(snapshot), std::move(report));
  }

  void Renew(raft::MemberId leader, std::vector<storage::LeaseId> ids, absl::Time deadline,
             absl::AnyInvocable<void(absl::StatusOr<std::vector<int64_t>>)> done) override {
    peer::RenewRequest request;
    request.set_cluster_id(kClusterId);
    for (const storage::LeaseId id : ids) request.add_lease_ids(id.value());
    Ask(leader, Frame::kRenew, request.SerializeAsString(), deadline,
        [done = std::move(done)](absl::StatusOr<std::string> bytes) mutable {
          if (!bytes.ok()) return done(bytes.status());
          peer::RenewResponse response;
          if (!response.ParseFromString(*bytes)) throw Violation{"messages-accepted", "an answer does not parse"};
          done(std::vector<int64_t>(response.ttls().begin(), response.ttls().end()));
        });
  }

  void TimeToLive(raft::MemberId leader, storage::LeaseId id, absl::Time deadline,
                  absl::AnyInvocable<void(absl::StatusOr<server::LeaseTimeToLive>)> done) override {
    peer::TimeToLiveRequest request;
    request.set_cluster_id(kClusterId);
    request.set_lease_id(id.value());
    Ask(leader, Frame::kTimeToLive, request.SerializeAsString(), deadline,
        [done = std::move(done)](absl::StatusOr<std::string> bytes) mutable {
          if (!bytes.ok()) return done(bytes.status());
          peer::TimeToLiveResponse response;
          if (!response.ParseFromString(*bytes)) throw Violation{"messages-accepted", "an answer does not parse"};
          done(server::LeaseTimeToLive{.ttl = response.ttl(), .granted_ttl = response.granted_ttl()});
        });
  }

  void RecordRenewals(raft::MemberId to, const peer::RecordRenewalsRequest& request, absl::Time deadline,
                      Recorded done) override {
    if (replica_.is_released_version()) return done(absl::UnimplementedError("not sent"));
    Ask(to, Frame::kRecord, request.SerializeAsString(), deadline,
        [done = std::move(done)](const absl::StatusOr<std::string>& bytes) mutable { done(bytes.status()); });
  }

  void RecallRenewals(raft::MemberId to, const peer::RecallRenewalsRequest& request, absl::Time deadline,
                      Recalled done) override {
    if (replica_.is_released_version()) return done(absl::UnimplementedError("not sent"));
    Ask(to, Frame::kRecall, request.SerializeAsString(), deadline,
        [done = std::move(done)](const absl::StatusOr<std::string>& bytes) mutable {
          if (!bytes.ok()) return done(bytes.status());
          done(Parsed<peer::RecallRenewalsResponse>(*bytes));
        });
  }

  void Serve(int from, Frame frame, uint64_t call, std::string_view packed);
  void OnAnswer(uint64_t call, absl::StatusCode code, std::string body) {
    auto node = calls_.extract(call);
    if (node.empty()) return;
    if (code == absl::StatusCode::kOk) {
      node.mapped()(std::move(body));
    } else {
      node.mapped()(absl::Status(code, "refused by the peer"));
    }
  }

  template <typename Message>
  static Message Parsed(const std::string& bytes) {
    Message message;
    if (!message.ParseFromString(bytes)) throw Violation{"messages-accepted", "a message does not parse"};
    return message;
  }

  static std::string Pack(Frame frame, uint64_t call, std::string_view body) {
    std::string bytes(1, static_cast<char>(frame));
    bytes.append(reinterpret_cast<const char*>(&call), sizeof(call));
    bytes.append(body);
    return bytes;
  }

  // Takes the first byte and the number off `bytes`.
  static std::pair<Frame, uint64_t> Unpack(std::string_view* bytes) {
    std::pair<Frame, uint64_t> head(static_cast<Frame>(bytes->at(0)), 0);
    bytes->copy(reinterpret_cast<char*>(&head.second), sizeof(head.second), 1);
    bytes->remove_prefix(1 + sizeof(head.second));
    return head;
  }

  using Answer = absl::AnyInvocable<void(absl::StatusOr<std::string>)>;

  void Ask(raft::MemberId leader, Frame frame, const std::string& body, absl::Time deadline, Answer answer) {
    const uint64_t call = (replica_.life_ << 32) | ++last_call_;
    calls_.emplace(call, std::move(answer));
    replica_.host_.send(static_cast<int>(leader.value()), Pack(frame, call, Pack(frame, replica_.founding_id_, body)));
    const SimTime wait = absl::ToInt64Microseconds(deadline - replica_.clock_->Now());
    replica_.After(std::max<SimTime>(wait, 0), [this, call] {
      auto node = calls_.extract(call);
      if (!node.empty()) node.mapped()(absl::DeadlineExceededError("no answer"));
    });
  }

 private:
  Replica& replica_;
  uint64_t last_call_ = 0;
  std::map<uint64_t, Answer> calls_;
};

// In the order of their making; they go in the opposite one.
struct Replica::Parts {
  std::unique_ptr<SimulatedScheduler> scheduler;
  std::unique_ptr<storage::StateStore> store;
  std::unique_ptr<storage::RaftLog> log;
  std::unique_ptr<server::FoundingFile> founding;
  std::unique_ptr<server::Founder> founder;  // Null if an earlier start was admitted.
  std::unique_ptr<server::PeerIdentity> identity;
  std::map<int, uint64_t> streams_out;      // By node.
  std::map<uint64_t, uint64_t> streams_in;  // The identity's epoch in which each stream was last judged.
  std::unique_ptr<server::Proposer> proposer;
  std::unique_ptr<server::WatchHub> hub;
  std::unique_ptr<server::LeaseKeeper> leases;
  std::unique_ptr<server::Applier> applier;
  std::unique_ptr<Machine> machine;
  std::unique_ptr<Wire> wire;
  std::unique_ptr<SimNode> node;
  server::StartGate start_gate;
  server::Member member;
  std::optional<server::Store> front;
  std::shared_ptr<server::OwnershipQueue> queue;
  std::unique_ptr<server::LockApi> lock;
  std::unique_ptr<server::ElectionApi> election;
  std::optional<server::Reaper> reaper;
  std::unique_ptr<server::zookeeper::Service> zookeeper;
  std::set<std::string> incoming;

  server::ReplicatedParts replicated() const { return {node.get(), proposer.get(), hub.get(), leases.get()}; }
};

}  // namespace keel::sim
