#pragma once

// The running parts of a member. The Store is built on them, and frontend/ops reports on them. Server owns them.

#include <algorithm>
#include <cstdint>
#include <functional>
#include <limits>
#include <string>
#include <vector>

#include "absl/time/time.h"
#include "base/clock.h"
#include "proto/etcdserver_kv.pb.h"
#include "raft/node.h"
#include "server/cluster/proposer.h"
#include "server/store/apply/families.h"
#include "server/store/lease/lease_keeper.h"
#include "server/store/start_gate.h"
#include "server/store/watch/watch_hub.h"
#include "storage/state/state_store.h"

namespace keel::server {

class AuditLog;
class MemberChanger;
class Metrics;
class RollbackGate;
class SpaceAlarm;
class VersionKeeper;

struct Limits {
  size_t request_bytes_max = 1572864;
  size_t txn_ops_max = 128;
  int64_t quota_bytes = 0;                            // As configured: none unless positive.
  absl::Duration request_timeout = absl::Seconds(7);  // 5 s + 2 * election timeout.
  absl::Duration election_timeout = absl::Seconds(1);
};

struct ScrubResult {
  uint64_t bytes = 0;
  std::string damage;  // Empty: all data is sound.
};
using ScrubDone = absl::AnyInvocable<void(const absl::StatusOr<ScrubResult>&)>;

struct Member {
  uint64_t cluster_id = 0;
  uint64_t member_id = 0;
  std::string name;
  std::string zone;
  Limits limits;
  std::string scratch_dir;  // For checkpoints on their way to clients; on the state's file system, emptied at start.

  const Clock* clock = nullptr;
  raft::Node* node = nullptr;
  StartGate* start_gate = nullptr;  // Null: the state has no past.
  storage::StateStore* state = nullptr;
  Proposer* proposer = nullptr;
  WatchHub* watch = nullptr;
  LeaseKeeper* leases = nullptr;
  MemberChanger* changer = nullptr;
  VersionKeeper* versions = nullptr;
  SpaceAlarm* space_alarm = nullptr;
  Metrics* metrics = nullptr;
  AuditLog* audit = nullptr;       // Null: there is none.
  bool certificate_users = false;  // --client-cert-auth: the common name of a client certificate is a user name.
  RollbackGate* rollback = nullptr;  // Null in the simulation.
  const Families* families = &Families::None();
  // The families' private prefixes, unless the operator has opened them.
  const storage::HiddenPrefixes* hidden = &storage::HiddenPrefixes::None();

  // Returns the keyspace as clients see it.
  storage::ReadView View() const { return state->View().Hiding(hidden); }

  // False: this member has just started, and its state may be older than what it answered before.
  bool HasCaughtUp() const { return start_gate == nullptr || start_gate->is_open(); }

  // Calls done(status) when all that was committed before this call is applied here, or with an error of
  // Node::ReadIndex.
  template <typename Callback>
  void AwaitCurrent(absl::Time deadline, Callback done) const {
    node->ReadIndex(deadline, [this, done = std::move(done)](absl::Status status, raft::Index) mutable {
      if (status.ok() && start_gate != nullptr) start_gate->Open();
      done(std::move(status));
    });
  }

  // Bytes that the disk takes before writes are refused; the largest number: not known.
  std::function<uint64_t()> disk_room = [] { return std::numeric_limits<uint64_t>::max(); };

  // An error while the member's data is damaged or being repaired.
  std::function<absl::Status()> data_health = [] { return absl::OkStatus(); };
  // Asks all members what an older version could not open in their directories. It blocks.
  std::function<std::vector<std::string>(uint32_t version)> downgrade_obstacles = nullptr;
  // Starts a scrub (upkeep/scrubber.h).
  std::function<void(ScrubDone)> scrub = [](ScrubDone done) { done(absl::UnimplementedError("no scrubber")); };

  // How many bytes may be stored, `in_use_bytes` included, as clients and dashboards are told: the quota, or as much as
  // the disk has room for. Negative: no limit, by configuration; 0: not known.
  int64_t SizeLimit(int64_t in_use_bytes) const;

  // As of the state applied here: this member has no vote. Takes a copy of the members; not for every request.
  bool IsLearner() const;

  // The disk is full, and the cluster goes on without this member, which gets no writes until there is room: what it
  // has is soon the past. Takes a copy of Raft's status; not for every request.
  bool IsSpared() const {
    const raft::CoreStatus raft = node->status().core;
    return raft.room == raft::Room::kNone && raft.need == raft::Need::kSpared;
  }

  // cluster_id, member_id, raft_term; and `revision`, which each RPC defines for itself.
  void FillHeader(int64_t revision, etcdserverpb::ResponseHeader* header) const {
    header->set_cluster_id(cluster_id);
    header->set_member_id(member_id);
    header->set_revision(revision);
    header->set_raft_term(node->term().value());
  }
};

inline bool Member::IsLearner() const {
  const std::vector<storage::MemberRecord> members = state->members();
  return std::any_of(members.begin(), members.end(),
                     [this](const auto& member) { return member.id == member_id && member.learner; });
}

inline int64_t Member::SizeLimit(int64_t in_use_bytes) const {
  if (limits.quota_bytes != 0) return limits.quota_bytes;
  const uint64_t room = disk_room();
  return room < uint64_t{1} << 62 ? in_use_bytes + static_cast<int64_t>(room) : 0;
}

}  // namespace keel::server
