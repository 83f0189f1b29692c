#pragma once

// From a data directory and a configuration to what a member starts with: a first start of a new cluster, a first start
// that joins a running one, or a restart.
//
// A first start writes the state (cluster and members; nothing when joining: a snapshot brings it), then the identity;
// a crash between leaves a directory that the next first start simply begins anew. On a restart the directory says who
// the member is, and the flags only where it and the others are (own_address.h). Flags that ask for a NEW cluster
// (--initial-cluster given, state "new") are refused when more than addresses speaks against them, because then either
// the flags or the directory are a mistake: the directory is that of another member they name, the token is another, or
// the members they name are of another cluster; unless it is known that the member has outgrown them (data_dir.h).
//
// Before it takes part again a member asks the others whether they would have it: one whose data is older than what it
// has promised, or that has been removed, ends here and leaves its directory as it is.

#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "raft/core.h"
#include "server/cluster/founding/founding_file.h"
#include "server/cluster/peer/peer_network.h"
#include "server/member/config.h"
#include "server/member/repair/data_opener.h"
#include "storage/data_dir.h"
#include "storage/encryption/keyring.h"
#include "storage/log/raft_log.h"
#include "storage/state/state_store.h"

namespace keel::server {

// Members are in an order that allows their destruction.
struct Bootstrapped {
  std::unique_ptr<storage::KeyScope> key_scope;
  std::unique_ptr<storage::DataDir> data_dir;
  std::unique_ptr<storage::RaftLog> log;
  std::unique_ptr<storage::StateStore> store;
  std::unique_ptr<FoundingFile> founding;
  storage::MemberIdentity identity;
  raft::InitialState initial;
  uint64_t process = 0;  // Random; of this start.
  // Without a state yet: whom to look for. Without this member.
  std::vector<PeerAddress> peers;
  // Whom the log names beyond the state, and in which entry.
  std::vector<std::pair<PeerAddress, raft::Index>> expected;
  // Where members may be by the flags, if not where the state has them.
  std::vector<PeerAddress> hints;
  bool has_moved = false;  // The flags say where this member is, and not the state.
  StartDamage damage;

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

// Open the log and the state of `dir`, and create them if they are missing.
absl::StatusOr<std::unique_ptr<storage::RaftLog>> OpenLog(const Config& config, storage::DataDir& dir,
                                                          storage::RaftLogObserver* observer);

// Of --replicate-from.
std::vector<NamedFeeder> NamedFeedersOf(const Config& config);

// This member has been removed from its cluster for ever; not a failure, but the end.
absl::Status RemovedError(uint64_t member_id);
bool IsRemovedError(const absl::Status& status);

// Whether a member may begin in config.data_dir, which holds none. Creates nothing.
// REQUIRES: config.Validate() was OK.
absl::Status CheckFirstStart(const Config& config);

// REQUIRES: config.Validate() was OK. `observer` may be null and outlives the log.
//   kInvalidArgument     a first start with flags that do not fit together; nothing was created.
//   kFailedPrecondition  the directory is in use, belongs to another cluster or member, or there is none to go on with;
//                        the cluster does not know this member, or knows it with another directory.
//   kPermissionDenied    the directory cannot be looked into.
//   kUnavailable         joining: no member of the cluster answers.
//   kDataLoss            the data is damaged, and no peer can repair it.
//   IsRemovedError()
// The text says what to do. `joined` is what --join has found, and takes the place of --initial-cluster.
absl::StatusOr<Bootstrapped> Bootstrap(const Config& config, storage::RaftLogObserver* observer,
                                       const std::optional<Joined>& joined = std::nullopt);

}  // namespace keel::server
