#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "absl/time/time.h"
#include "records/release/instances.h"

namespace keel::release {

// Decides from the instances' reports whether a stage is promoted or aborted. It has no clock and does no I/O.
class StageJudge {
 public:
  struct Terms {
    records::StageSelector selector = {};
    std::string id = {};  // Identifies the staged files.
    absl::Duration healthy_for = {};
    absl::Duration timeout = {};  // The time that the instances have to accept the files.
  };
  enum class Decision : uint8_t { kWait, kPromote, kAbort };
  struct Ruling {
    Decision decision;
    std::string reason;
  };

  explicit StageJudge(Terms terms) : terms_(std::move(terms)) {}

  // `elapsed` is the time since the staging.
  Ruling Judge(const std::vector<Instance>& instances, absl::Duration elapsed);

 private:
  // Maps each selected instance's name and create revision to the revision of its latest report.
  using Roll = std::map<std::pair<std::string, int64_t>, int64_t>;

  const Terms terms_;
  Roll roll_;
  absl::Duration changed_at_;
};

}  // namespace keel::release
