#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/functional/any_invocable.h"
#include "absl/synchronization/mutex.h"
#include "absl/time/time.h"
#include "base/clock.h"
#include "proto/command.pb.h"
#include "server/cluster/proposer.h"
#include "storage/state/state_store.h"

namespace keel::server {

// This member's own NOSPACE alarm: raised when a write does not fit in the quota, or when the disk is nearly full and
// the cluster needs this member; taken back when there is room again, a tenth of the quota below it, so that it does
// not come back at once. The state says who raised an alarm; one that was raised by hand stays until a hand takes it
// back. Both ways the alarm is replicated state, hence proposals; a lost one is repeated by the next refused write or
// the next poll.
//
// The leader takes back what others cannot: the alarm of a member that has been removed, and of one that the cluster
// goes on without, because it is away or its disk is full.
//
// Thread-safe. What is passed outlives it.
class SpaceAlarm {
 public:
  enum class DiskState {
    kHasRoom,
    kLow,           // It is nearly full, which is no matter of the others as far as this member knows.
    kLowAndNeeded,  // It is nearly full, and so are too many others' disks: only deletes and compactions may go on.
  };
  struct Options {
    uint64_t member_id = 0;
    int64_t quota_bytes = 0;  // As configured: none unless positive.
    absl::Duration request_timeout = absl::Seconds(7);
    // Both are asked by Poll(). What is left on the disk, and what that means.
    std::function<DiskState()> disk = [] { return DiskState::kHasRoom; };
    // For the leader: the members that the cluster goes on without; nullopt: another leads.
    std::function<std::optional<std::vector<uint64_t>>()> spared = [] { return std::nullopt; };
    // Whether the state is as new as it was when the member last stopped. Until then alarms and sizes are the past's,
    // and nothing follows from them.
    std::function<bool()> has_caught_up = [] { return true; };
  };

  SpaceAlarm(const Options& options, const Clock* clock, const storage::StateStore* store, Proposer* proposer);

  // A write did not fit. `refuse`, which tells its caller, is called when the alarm stands, or could not be raised; on
  // any thread, and maybe within this call. Null: nobody waits here.
  void Raise(absl::AnyInvocable<void()> refuse);

  // Raises the alarm when the disk is nearly full, and takes it back when it has done its work. Cheap; several times a
  // second.
  void Poll();

  // What applying `command` would answer because an alarm stands, on whichever member, as far as this one knows:
  // kDataLoss or kResourceExhausted. Such a command is better not proposed: the log, too, takes room. Cheap.
  absl::Status Refusal(const command::Command& command) const;

  int64_t low_water_bytes() const { return low_water_bytes_; }

 private:
  // Shared with the completions of proposals, which may come after this object's end.
  struct Proposed {
    absl::Mutex mu;
    bool raising ABSL_GUARDED_BY(mu) = false;
    bool disarming ABSL_GUARDED_BY(mu) = false;
    std::vector<absl::AnyInvocable<void()>> refusals ABSL_GUARDED_BY(mu);  // They wait for the end of `raising`.
  };

  bool IsRaised() const;
  // With a tenth to spare.
  bool FitsQuota() const;
  // False: it stands, or is on its way. `refuse` as for Raise().
  bool Activate(absl::AnyInvocable<void()> refuse);
  // False: another one is on its way.
  bool Deactivate(uint64_t member_id);
  // Those of `spared` and of removed members.
  void DisarmOthers(const std::vector<uint64_t>& spared);
  void Propose(etcdserverpb::AlarmRequest::AlarmAction action, uint64_t member_id, absl::AnyInvocable<void()> ended);

  const Options options_;
  const int64_t low_water_bytes_;
  const Clock& clock_;
  const storage::StateStore& store_;
  Proposer& proposer_;
  std::atomic<bool> any_stood_;  // Of all members' alarms, of every type; at the last poll.
  const std::shared_ptr<Proposed> proposed_ = std::make_shared<Proposed>();
};

}  // namespace keel::server
