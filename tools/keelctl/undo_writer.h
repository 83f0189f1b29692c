#pragma once

// Carries out the writes of an undo in transactions. No write replaces a pair that the preview has not seen.

#include <cstdint>
#include <ostream>
#include <span>

#include "keel/kv.h"
#include "tools/keelctl/progress_bar.h"
#include "tools/keelctl/undo_plan.h"

namespace keel::ctl {

class UndoWriter {
 public:
  // The keys that are left alone are named on `log`.
  UndoWriter(Kv& kv, std::ostream& log) : kv_(kv), log_(log) {}

  // Stops at the first error, or with kCancelled after a signal.
  absl::Status Run(UndoPlan& plan, ProgressBar& bar);

  int64_t written() const { return written_; }
  // Returns the number of keys that changed, or whose lease ended, after the preview.
  int64_t conflicts() const { return conflicts_; }

 private:
  absl::Status Write(std::span<const UndoWrite> writes);

  Kv& kv_;
  std::ostream& log_;
  int64_t written_ = 0;
  int64_t conflicts_ = 0;
};

}  // namespace keel::ctl
