#pragma once

// Whether this member serves a call at all, in the order of docs/protocol.md. Rights come next: request_guard.h.

#include <atomic>
#include <cstdint>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "server/store/caller.h"
#include "server/store/member.h"

namespace keel::server {

// What a call is, as far as its admission depends on it.
enum class CallClass {
  kOrdinary,
  kLearnersToo,  // Answered by learners: Status, serializable Range, Snapshot.
  kStream,       // Lasts.
};

// Thread-safe. Cheap: a few atomic reads per call.
class Admission {
 public:
  // `member` outlives it. Clients that are told "no leader" end their watch for good, so a leader whose loss is younger
  // than `election_timeout` still counts as there (a follower hears of a leader's death at once, and of the next leader
  // some milliseconds later), and so does one that a member which has just started has not heard of yet.
  Admission(const Member* member, absl::Duration election_timeout);

  // Before every unary call and at the opening of every stream.
  //   kUnavailable         server stopped | no leader (when the caller requires one, or for a stream on a member that
  //                        the cluster goes on without: Member::IsSpared) | not started (a stream, without a state)
  //   kFailedPrecondition  rpc not supported for learner, nor for a member that the cluster goes on without; one that
  //                        is joining serves nothing
  //   kInvalidArgument     invalid client api version
  absl::Status Admit(const Caller& caller, CallClass call_class = CallClass::kOrdinary) const;

  // Returns true if the member has only just started without a state. A small one comes at once, so requests wait for
  // it. Later they are refused, because clients are then better off with another member.
  bool ExpectsState() const;

  // Returns whether a migration keeps clients out. Admit() then refuses streams.
  bool IsClosed() const;

  // Before the validation of Put, Txn and LeaseGrant: do `cost` more bytes fit? kResourceExhausted when not; the call
  // then ends by RefuseBytes().
  absl::Status AdmitBytes(int64_t cost);
  // Raises this member's NOSPACE alarm, then answers with `refusal`: who is refused finds the alarm.
  void RefuseBytes(absl::Status refusal, Done done) const;

  // Looks up again what is too dear to look up per call: the bytes in use, whether this member is a learner, and
  // whether it has a state at all; and whether there is a leader. By one thread, several times a second.
  void Refresh();
  // From now on nobody is admitted.
  void Stop() { stopped_.store(true, std::memory_order_release); }

  absl::Duration TimeWithoutLeader() const;  // Zero while a leader is known.

 private:
  bool IsLeaderless() const;

  const Member* const member_;
  const absl::Duration election_timeout_;
  const absl::Time started_;
  std::atomic<bool> stopped_{false};
  std::atomic<bool> learner_{false};
  std::atomic<bool> joining_{false};
  std::atomic<bool> spared_{false};
  std::atomic<bool> may_be_closed_{true};  // False while no migration is under way and none can begin.
  // When the last look found a leader, as absl::ToUnixNanos(); at first, the start.
  std::atomic<int64_t> leader_seen_nanos_;
  // Bytes in use as of the last look, plus what was admitted since. Apply checks exactly; this keeps what cannot fit
  // out of the log.
  std::atomic<int64_t> bytes_estimate_{0};
};

}  // namespace keel::server
