#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "server/store/lease/lease_keeper.h"
#include "storage/revision.h"

namespace keel::server {

// A renewal or a look-up on its way through the lease keeper; guarded by its lock.
struct LeaseCall {
  enum class Kind { kRenew, kTimeToLive };
  enum class Route { kAnywhere, kThisMember };  // kThisMember: a peer asks, it has forwarded already.
  enum class Stage {
    kQueued,      // For leadership to be confirmed, for a leader to appear, or for the next attempt.
    kConfirming,  // A quorum is being asked whether this member still leads.
    kCatchingUp,  // The answer depends on entries that this member may not have applied yet.
    kForwarding,  // The leader has been asked.
    kEnding,      // The lease has expired; its end is on the way.
    kClearing,    // Renewed; a checkpoint is being taken back.
    kDone,
  };
  using Done = absl::AnyInvocable<void(absl::StatusOr<LeaseTimeToLive>)>;

  uint64_t serial = 0;  // Order of arrival.
  Kind kind = Kind::kRenew;
  Route route = Route::kAnywhere;
  storage::LeaseId id;
  absl::Time arrived;
  absl::Time deadline;
  Done done;  // A renewal's answer is in `ttl`.

  Stage stage = Stage::kQueued;
  absl::Time not_before = absl::InfinitePast();  // Of the next attempt.
  bool has_caught_up = false;                    // All that was committed before its arrival is applied here.
  bool gives_way = false;     // At its deadline the peer is told to ask again, because the rest of its batch is waiting.
  bool was_put_off = false;   // The leader has told this member to ask again.
};

using LeaseCallPtr = std::shared_ptr<LeaseCall>;

// Calls whose answers arrive together.
struct LeaseCallGroup {
  uint64_t epoch = 0;  // Of leadership, when it set out.
  absl::Time started;
  // Of a group that asks a quorum: when its earliest call arrived, and Raft's time when it set out.
  absl::Time arrived;
  absl::Duration raft_time;
  bool records = false;  // The quorum records the renewals; not so in the round before the survey.
  std::vector<LeaseCallPtr> calls;
};

using LeaseCallGroupPtr = std::shared_ptr<LeaseCallGroup>;

}  // namespace keel::server
