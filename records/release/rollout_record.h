#pragma once

// The stored state of a rollout (docs/rollouts.md). The selector of the stage says how far it has come.

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "absl/time/time.h"

namespace keel::release {

inline constexpr size_t kRequestBytesDefault = 1572864;
inline constexpr size_t kRolloutReasonBytesMax = 1500;

struct RolloutTerms {
  bool operator==(const RolloutTerms&) const = default;

  double wave_percent = 25;                           // This share of the instances may be out of service at once.
  absl::Duration healthy_for = absl::ZeroDuration();  // Each wave must stay healthy for so long.
  absl::Duration timeout = absl::Minutes(5);          // Each wave must accept the files within this time.
  absl::Duration first_healthy_for =
      absl::ZeroDuration();  // The first instance must stay healthy for at least so long.
};

struct Rollout {
  bool operator==(const Rollout&) const = default;

  enum class Goal : uint8_t {
    kRelease,
    kStage,     // The rollout ends with its first audience, and leaves the stage.
    kRollBack,  // The files are released unless they fail where the present ones serve.
    kReturn,    // The stage is taken back.
  };

  Goal goal = Goal::kRelease;
  RolloutTerms terms = {};
  double first_percent = 100;
  std::map<std::string, std::string> first_labels = {};
  std::string released_id = {};
  std::string staged_id = {};
  std::string author = {};
  uint64_t request_bytes_max = kRequestBytesDefault;

  // These count names. An instance that ends lowers the count of the reports that were created up to `counted_at`.
  uint32_t instances = 0;
  uint32_t selected = 0;
  int64_t counted_at = 0;

  std::string reason = {};    // Why the stage is taken back.
  std::string obstacle = {};  // Why the leader leaves the steps to keelctl.
};

std::string EncodeRollout(const Rollout& rollout);
std::optional<Rollout> DecodeRollout(std::string_view stored);
// Says in a sentence what the rollout is doing.
std::string RolloutText(const Rollout& rollout);

}  // namespace keel::release
