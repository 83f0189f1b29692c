#pragma once

// Limits each namespace's requests and watches per second at this member, and counts its traffic.

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>

#include "absl/base/thread_annotations.h"
#include "absl/status/status.h"
#include "absl/synchronization/mutex.h"
#include "absl/time/time.h"
#include "proto/keel_namespace.pb.h"
#include "server/store/rights/needs.h"
#include "storage/state/namespace_book.h"

namespace keel::server {

// Keeps a token bucket for each rate limit. A bucket holds one second's worth of tokens. The class has no clock or
// thread of its own. Thread-safe.
class NamespaceRates {
 public:
  // Refusals are delayed to slow down retries. For one limit they are sent at least kRefusalSpacing apart, but none
  // waits longer than kRefusalDelayMax.
  static constexpr absl::Duration kRefusalSpacing = absl::Milliseconds(20);
  static constexpr absl::Duration kRefusalDelayMax = absl::Seconds(1);

  struct Refusal {
    absl::Status status;  // The kResourceExhausted error for the client.
    absl::Time due;       // When to tell the client.
  };

  // Takes a token from each namespace that contains a key or range of `needs`. If any of them is out of tokens, takes
  // nothing and returns a refusal.
  std::optional<Refusal> Admit(const storage::NamespaceBook& book, const Needs& needs, absl::Time now);
  // Counts `answer` if it is a refusal for exceeding a limit on bytes, keys or history.
  void CountAnswer(const absl::Status& answer, absl::Time now);

  api::NamespaceTraffic TrafficOf(const std::string& prefix, absl::Time now) const;

 private:
  class Rate {
   public:
    // Returns the time until there is a token, or zero or less if there is one now.
    absl::Duration Wait(int64_t limit, absl::Time now) const;
    void Take(int64_t limit, absl::Time now);
    // Counts a refusal and returns when to send it. Refusals are delayed to slow down retries.
    absl::Time Refuse(absl::Duration wait, absl::Time now);
    // Estimates the requests of the last second, admitted or not, from the current and the previous second's counts.
    int64_t LastSecond(absl::Time now) const;

    int64_t admitted() const { return admitted_; }
    int64_t refused() const { return refused_; }

   private:
    void Arrive(absl::Time now);

    absl::Time full_at_ = absl::InfinitePast();  // When the bucket is full again.
    absl::Time last_due_ = absl::InfinitePast();
    int64_t second_ = 0;
    int64_t in_second_ = 0;
    int64_t in_second_before_ = 0;
    int64_t admitted_ = 0;
    int64_t refused_ = 0;
  };

  struct Meter {
    Rate requests;
    Rate watches;
    int64_t refused_for_bytes = 0;
    int64_t refused_for_keys = 0;
    int64_t refused_for_history = 0;
    // These describe the last refusal for bytes or keys.
    const char* refused_for = "";
    absl::Time refused_at = absl::InfinitePast();
  };

  Meter& MeterOf(const storage::NamespaceBook& book, const std::string& prefix) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);

  mutable absl::Mutex mu_;
  std::map<std::string, Meter, std::less<>> meters_ ABSL_GUARDED_BY(mu_);  // The key is the namespace's prefix.
};

}  // namespace keel::server
