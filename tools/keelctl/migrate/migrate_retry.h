#pragma once

#include <ostream>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "base/clock.h"
#include "client/src/retry_policy.h"
#include "tools/keelctl/interrupt.h"
#include "tools/keelctl/outcome.h"

namespace keel::ctl {

// Decides how long a migration waits for a cluster that does not answer. At first it repeats no call, so that a wrong
// address is reported at once.
class MigrationRetry {
 public:
  explicit MigrationRetry(std::ostream& log) : log_(log) {}

  // Sets how long each failing call is repeated.
  void set_patience(absl::Duration patience) { patience_ = patience; }
  absl::Duration patience() const { return patience_; }
  // Limits the time that all further work may take.
  void LimitPause(absl::Duration limit) { deadline_ = Clock::Real().Now() + limit; }

  // Returns an error if the work must stop.
  absl::Status Check() const {
    if (Interrupt::happened()) return absl::CancelledError("interrupted");
    if (Clock::Real().Now() < deadline_) return absl::OkStatus();
    return absl::CancelledError("the cut-over did not finish within --max-pause");
  }

  // Makes `call`, which returns a StatusOr, at least once. An error names `cluster`.
  template <typename Call>
  auto operator()(const char* cluster, Call call) -> decltype(call()) {
    const absl::Time until = Clock::Real().Now() + patience_;
    for (bool has_warned = false;;) {
      auto result = call();
      if (result.ok()) return result;
      absl::Status error(result.status().code(), absl::StrCat(cluster, ": ", ErrorText(result.status())));
      if (!client::IsWorthAnotherTry(error) || !Check().ok() || Clock::Real().Now() >= until) return error;
      if (!std::exchange(has_warned, true)) log_ << "waiting for " << error.message() << "\n";
      Interrupt::Wait(absl::Milliseconds(100));
    }
  }

 private:
  std::ostream& log_;
  absl::Duration patience_;
  absl::Time deadline_ = absl::InfiniteFuture();
};

}  // namespace keel::ctl
