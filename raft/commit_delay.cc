#include "raft/commit_delay.h"

#include <algorithm>

namespace keel::raft {
namespace {

// Larger rounds already spread their cost so thinly that the wait loses more than it saves.
constexpr uint64_t kSmallRoundMax = 16;
// A load that comes at its own pace has the same rate with the delay, so an equal rate must not pass.
constexpr double kTrialGainMin = 1.02;
// The rate of a younger trial is too noisy for that, and must only not be much lower.
constexpr absl::Duration kYoungTrialMax = absl::Milliseconds(500);
constexpr double kYoungTrialGainMin = 0.85;
// The start of a trial or a late writer makes two to four irregular rounds. Six in a row end the trial.
constexpr int kIrregularRoundWeight = 2;
constexpr int kIrregularityLimit = 6 * kIrregularRoundWeight;
// The rate from before a trial grows stale.
constexpr absl::Duration kTrialMax = absl::Seconds(3);
// A shorter trial has failed, and doubles the pause before the next.
constexpr absl::Duration kSuccessfulTrialMin = absl::Seconds(1);
constexpr absl::Duration kTrialBackoffMax = absl::Seconds(5);

}  // namespace

void CommitDelay::Observe(const Observation& leader, absl::Time now) {
  if (leader.last > last_) BeginRound(leader.last, now);
  if (now >= review_at_) Review(leader.may_start, now);
  if (!trial_ || leader.commit < last_) return;
  if (!trial_->expected) {
    trial_->expected = round_size_ + leader.waiting;
    trial_->closed_until = now + kWaitMax;
  }
  const bool waits = leader.waiting < *trial_->expected && now < trial_->closed_until;
  trial_->missing = waits ? *trial_->expected - leader.waiting : 0;
  if (!waits) trial_->closed_until = absl::InfinitePast();
}

void CommitDelay::BeginRound(Index last, absl::Time now) {
  const uint64_t size_before = round_size_;
  round_size_ = last.value() - last_.value();
  last_ = last;
  entries_ += round_size_;
  ++rounds_;
  if (!trial_) return;
  const bool is_regular = round_size_ == size_before && trial_->expected == round_size_;
  trial_->irregularity = std::max(0, trial_->irregularity + (is_regular ? -1 : kIrregularRoundWeight));
  trial_->expected.reset();
  trial_->missing = 0;
  trial_->closed_until = now + kWaitMax;
  if (trial_->irregularity >= kIrregularityLimit) EndTrial(now);
}

void CommitDelay::Review(bool may_start, absl::Time now) {
  const absl::Duration elapsed = now - measured_since_;
  const double rate = static_cast<double>(entries_) / absl::ToDoubleSeconds(elapsed);
  if (trial_) {
    review_at_ = now + kInterval;
    const double gain_min = elapsed < kYoungTrialMax ? kYoungTrialGainMin : kTrialGainMin;
    if (elapsed >= kTrialMax || rate < trial_->rate_before * gain_min) EndTrial(now);
    return;
  }
  if (may_start && now >= next_trial_at_ && rounds_ > 0 && entries_ <= rounds_ * kSmallRoundMax) {
    trial_ = Trial{.rate_before = rate};
  }
  RestartMeasurement(now);
}

void CommitDelay::EndTrial(absl::Time now) {
  backoff_ = now - measured_since_ >= kSuccessfulTrialMin ? kInterval : std::min(2 * backoff_, kTrialBackoffMax);
  next_trial_at_ = now + backoff_;
  trial_.reset();
  RestartMeasurement(now);
}

void CommitDelay::RestartMeasurement(absl::Time now) {
  measured_since_ = now;
  review_at_ = now + kInterval;
  entries_ = rounds_ = 0;
}

}  // namespace keel::raft
