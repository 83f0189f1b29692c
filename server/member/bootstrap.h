#pragma once

// What a member starts with, and the last steps of every start. start/lobby.h leads there.
//
// A first start writes the state (cluster and members; nothing when joining: a snapshot brings it), then the identity;
// a crash between leaves a directory that the next first start simply begins anew. On a restart the directory says who
// the member is, and the flags only where it and the others are (own_address.h). Flags that ask for a NEW cluster
// (--initial-cluster given, state "new") are refused when more than addresses speaks against them, because then either
// the flags or the directory are a mistake: the directory is that of another member they name, the token is another, or
// the members they name are of another cluster; unless it is known that the member has outgrown them (data_dir.h).

#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "raft/core.h"
#include "server/cluster/founding/founding_file.h"
#include "server/cluster/healing/rivals.h"
#include "server/cluster/peer/peer_network.h"
#include "server/member/config.h"
#include "server/member/joining/join_file.h"
#include "server/member/repair/damage_note.h"
#include "storage/data_dir.h"
#include "storage/encryption/keyring.h"
#include "storage/log/raft_log.h"
#include "storage/log_claim.h"
#include "storage/state/state_store.h"
#include "storage/volume_pin.h"

namespace keel::server {

// Describes the damage found at startup and how it was handled.
struct StartDamage {
  std::optional<DamageNote> doubt;   // If set, the member must not vote until this damage is repaired.
  bool is_repaired = false;          // Damage was repaired before the member began to run.
  bool is_accepted = false;          // The operator has accepted the damage with --accept-data-loss.
  bool keeps_damaged_state = false;  // That damage includes the state, which is then no copy for a peer.
  bool has_new_state = false;        // The state was copied from a peer.
  bool has_dropped_fork = false;     // The member has given up entries that it had committed.
};

// Members are in an order that allows their destruction.
struct Bootstrapped {
  std::unique_ptr<storage::VolumePin> volume_pin;
  std::unique_ptr<storage::KeyScope> key_scope;
  std::unique_ptr<storage::DataDir> data_dir;
  std::shared_ptr<JoinFile> join_file;
  std::unique_ptr<storage::LogClaim> log_claim;
  std::unique_ptr<storage::RaftLog> log;
  std::unique_ptr<storage::StateStore> store;
  std::unique_ptr<FoundingFile> founding;
  storage::MemberIdentity identity;
  raft::InitialState initial;
  uint64_t process = 0;  // Random; of this start.
  // Without a state yet: whom to look for. Without this member.
  std::vector<PeerAddress> peers;
  std::vector<PeerStart> seen;  // As in the file PEERS.
  std::shared_ptr<LiveAncestry> ancestry = std::make_shared<LiveAncestry>();
  raft::Index known_commit;  // See raft::CoreOptions.
  // Whom the log names beyond the state, and in which entry.
  std::vector<std::pair<PeerAddress, raft::Index>> expected;
  // Where members may be by the flags, if not where the state has them.
  std::vector<PeerAddress> hints;
  bool has_moved = false;  // The flags say where this member is, and not the state.
  bool is_forced = false;  // This start has made the member the only one.
  StartDamage damage;
  std::string gone_back;  // Says why the cluster lacks writes that it had before this start. It names no files.
  Tenure tenure = {};     // That of the running members which this one rejoins.

  // The log may be shorter than the peers remember it, and this member has taken that into account.
  bool KnowsOfLoss() const { return initial.hard_state.abstains || damage.is_accepted; }
};

// A new member's place in a running cluster.
struct Joined {
  uint64_t cluster_id = 0;
  uint64_t member_id = 0;
  std::vector<PeerAddress> peers;
};

// The cluster that the flags of a first start describe: the same ids for everybody who has the same flags.
struct InitialIds {
  uint64_t cluster_id = 0;
  std::vector<storage::MemberRecord> members;  // By id.
  std::optional<uint64_t> self;                // By name; there is one if config.ValidateFirstStart() was OK.
};
InitialIds ComputeIds(const Config& config);

// These serve to open the log and the state without any repair, and to create them if they are missing.
storage::RaftLogOptions LogOptionsOf(const Config& config, storage::DataDir& dir, storage::RaftLogObserver* observer);
absl::StatusOr<std::unique_ptr<storage::StateStore>> OpenStore(storage::DataDir& dir);

// Of --replicate-from.
std::vector<NamedFeeder> NamedFeedersOf(const Config& config);

// This member has been removed from its cluster for ever; not a failure, but the end.
absl::Status RemovedError(uint64_t member_id);
bool IsRemovedError(const absl::Status& status);

// Whether a member may begin in config.data_dir, which holds none. Creates nothing.
// REQUIRES: config.Validate() was OK.
absl::Status CheckFirstStart(const Config& config);

// Fills in the rest of `member`, whose log and state are open, and counts the start. With `is_forced` it makes the
// member the only one. `log_options` reopen the log.
absl::Status FinishBootstrap(const Config& config, const storage::RaftLogOptions& log_options, Bootstrapped* member);

}  // namespace keel::server
