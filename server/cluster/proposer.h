#pragma once

// Submits commands to Raft and hands each result, once applied here, to the call that waits for it.

#include <array>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "base/clock.h"
#include "base/scheduler.h"
#include "proto/command.pb.h"
#include "raft/node.h"
#include "server/cluster/apply_result.h"
#include "server/cluster/durations.h"

namespace keel::server {

// Thread-safe.
class Proposer {
 public:
  struct Options {
    size_t request_bytes_max = 1572864;  // --max-request-bytes, of the encoded command.
    size_t waiting_max = 100000;         // Calls awaiting their result; beyond it errors::kTooManyRequests.
    // How far back a leader's loss explains a time-out.
    absl::Duration election_timeout = absl::Seconds(1);
    // How often deadlines are looked at; a call may overstay its deadline by as much.
    absl::Duration timer_tick = absl::Milliseconds(50);
    Scheduler* scheduler = &Scheduler::Real();
    // What applying a command would answer because an alarm stands, as far as this member knows. What is refused stays
    // out of the log, which it would only fill.
    std::function<absl::Status(const command::Command&)> refusal = [](const auto&) { return absl::OkStatus(); };
    // Where the numbering of requests starts: two incarnations of a member must differ. nullopt: by chance.
    std::optional<uint64_t> seed;
  };

  // OK carries the applied result, whose own status may be an error. Not OK: the command was not applied as far as this
  // member knows:
  //   kInvalidArgument    errors::kRequestTooLarge; surely not executed
  //   kResourceExhausted  errors::kTooManyRequests; surely not executed
  //   as Options::refusal; surely not executed
  //   kUnavailable        errors::kTimedOut or errors::kLeaderFailed; outcome UNKNOWN
  //                       the second also half an election timeout after another leader has come (at most a whole one,
  //                       when more follow), for what was submitted before its predecessor was lost
  //   kUnavailable        errors::kStopped; outcome UNKNOWN
  //   kDeadlineExceeded   "context deadline exceeded"; no leader for the whole wait, or the caller's deadline
  // Called once, on an unspecified thread (often the apply thread): must be short and must not block.
  using Done = absl::AnyInvocable<void(absl::StatusOr<ApplyResult>)>;

  static std::unique_ptr<Proposer> Create(const Options& options, uint64_t member_id, const Clock* clock);
  virtual ~Proposer() = default;

  // Before the first Submit; the node outlives the use.
  virtual void Attach(raft::Node* node) = 0;

  // `command.request_id` is chosen here. `deadline` is by `clock`.
  virtual void Submit(command::Command command, absl::Time deadline, Done done) = 0;

  // For an entry that is proposed by other means: a place for its result, named by the id that it must carry.
  virtual absl::StatusOr<uint64_t> Await(absl::Time deadline, Done done) = 0;
  // It was not proposed: the call ends with `why`, if it has not ended.
  virtual void Abandon(uint64_t request_id, const absl::Status& why) = 0;

  // --- For the applier.
  // True when a call waits for `request_id`: only then is a response worth building. A process that was set back with
  // its memory may use an id again, so the call must also have proposed this `payload`.
  virtual bool IsWaiting(uint64_t request_id, const raft::Payload& payload) const = 0;
  virtual void Complete(uint64_t request_id, ApplyResult result) = 0;

  // --- For raft events and shutdown.
  virtual void OnLeadership(raft::Role role, raft::Term term, raft::MemberId leader) = 0;
  // Every waiting call gets errors::kStopped; later ones too. Idempotent, blocks until the timer has ended.
  virtual void Stop() = 0;

  // --- For metrics.
  // Calls that have been submitted, or have a place, and whose result is not there yet.
  virtual size_t waiting() const { return 0; }
  // How long submitted commands took until their result, by Command::BodyCase and by whether they were executed without
  // an error. Null: nobody counts.
  using Times = std::array<std::array<RequestDurations, 2>, command::Command::kMigration + 1>;
  virtual Times* times() { return nullptr; }
};

}  // namespace keel::server
