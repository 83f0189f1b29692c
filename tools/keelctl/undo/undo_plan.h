#pragma once

#include <cstdint>
#include <set>
#include <utility>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "proto/keel_object.pb.h"
#include "tools/keelctl/backup/scratch_file.h"

namespace keel::ctl {

// The changes of an undo in a temporary file. They take no memory, and survive a compaction while the user reads the
// preview.
class UndoPlan {
 public:
  explicit UndoPlan(ScratchFile file) : file_(std::move(file)) {}

  int64_t size() const { return size_; }
  absl::Status Add(const api::ObjectChange& change);
  // Ends the adding, and visits the changes in the order in which they must be made.
  absl::Status ForEach(absl::FunctionRef<absl::Status(api::ObjectChange)> visit);

 private:
  ScratchFile file_;
  int64_t size_ = 0;
  std::set<int> ranks_;
};

}  // namespace keel::ctl
