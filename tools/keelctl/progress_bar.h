#pragma once

#include <cstdint>
#include <ostream>
#include <string>

#include "absl/time/time.h"
#include "base/clock.h"

namespace keel::ctl {

// How far long work has come, in one line that writes over itself: only where a person watches, silent elsewhere. Owned
// by one thread; the destructor ends the line.
class ProgressBar {
 public:
  // On `err` if stderr is a terminal. `what` is the work: "saving".
  ProgressBar(std::ostream& err, std::string what);
  // For tests: `shown` decides.
  ProgressBar(std::ostream& err, std::string what, bool shown, const Clock* clock = &Clock::Real());
  ~ProgressBar();
  ProgressBar(const ProgressBar&) = delete;
  ProgressBar& operator=(const ProgressBar&) = delete;

  bool shown() const { return shown_; }
  // `total` 0: not known. At most ten times a second, and the end always, a line is drawn. `text` says it in words:
  // "12 MB of 80 MB". The time left follows it once the work has advanced for a second.
  void Show(double done, double total, const std::string& text);
  // Shows progress in bytes as part of the step `what`.
  void ShowBytes(const std::string& what, uint64_t done, uint64_t total);
  // Names the step that is running. Another name than before starts the estimate anew.
  void SetStep(const std::string& what);

 private:
  std::ostream& err_;
  std::string what_;
  const bool shown_;
  const Clock& clock_;
  // The estimate assumes the average speed since `begun_`, when `done_at_begin_` was done.
  absl::Time begun_ = absl::InfiniteFuture();
  double done_at_begin_ = 0;
  double done_ = 0;
  absl::Time drawn_ = absl::InfinitePast();
  size_t width_ = 0;  // Of the line that stands there.
};

}  // namespace keel::ctl
