#pragma once

#include <cstddef>

#include "absl/time/time.h"

namespace keel::server {

// Decides when renewals wait for others, so that a steady stream of them shares few round trips (README.md). It never
// delays a light load, and it backs off from clients that send a renewal only after the answer to another. Pure.
class RenewalPacer {
 public:
  static constexpr absl::Duration kFirstStep = absl::Milliseconds(10);
  static constexpr absl::Duration kHoldMax = absl::Milliseconds(200);
  // Clients of a lease with a TTL below kShortTtl do not wait as long for an answer.
  static constexpr absl::Duration kShortHoldMax = absl::Milliseconds(100);
  static constexpr absl::Duration kShortTtl = absl::Seconds(10);
  static constexpr absl::Duration kPromptHoldMax = absl::Milliseconds(20);
  static constexpr size_t kBatchMax = 512;
  static constexpr size_t kRatePerSecondMin = 100;
  static constexpr size_t kRatePerSecondMax = 5000;  // Above it, batches form without help.

  // A client's renewal has arrived.
  void Count(absl::Time now);
  // A client's renewal has been answered with `ttl`.
  void Answered(absl::Duration ttl, absl::Time now);
  // What is queued must leave within kPromptHoldMax. True: next_look() has moved.
  bool ShortenHold(absl::Time now);
  // Whether the `queued` renewals should wait until next_look(). False ends the hold: they are sent.
  bool Hold(size_t queued, absl::Time now);
  // The queue has been sent for another reason.
  void Release() { next_look_ = release_by_ = absl::InfiniteFuture(); }

  bool is_holding() const { return next_look_ != absl::InfiniteFuture(); }
  absl::Time next_look() const { return next_look_; }

 private:
  // Whether `arrived` renewals within `time` are far fewer than the last second's rate would bring.
  bool HasRateCollapsed(size_t arrived, absl::Duration time) const;
  absl::Duration HoldMax(absl::Time now) const;
  absl::Time HoldEnd(absl::Time now) const;
  // No hold begins during a pause: the rate fell during a hold, so the clients may have waited for their answers.
  void BeginPause(absl::Time now);
  // A rate that stays low without a hold is a lull between bursts, in which no client was waiting.
  void EndPauseInLull(absl::Time now);
  // Both: whether the renewals wait until next_look().
  bool BeginHold(absl::Time now);
  bool ContinueHold(size_t queued, absl::Time now);

  absl::Time second_start_ = absl::InfinitePast();
  size_t this_second_ = 0;
  size_t last_second_ = 0;

  absl::Time short_ttl_until_ = absl::InfinitePast();
  absl::Time hold_start_;
  absl::Time release_by_ = absl::InfiniteFuture();
  absl::Time next_look_ = absl::InfiniteFuture();
  absl::Duration step_ = kFirstStep;  // Between two looks. Grows while renewals keep arriving.
  absl::Time paused_until_ = absl::InfinitePast();
  absl::Duration pause_;
  size_t arrived_in_pause_ = 0;
};

}  // namespace keel::server
