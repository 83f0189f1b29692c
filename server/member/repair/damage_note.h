#pragma once

// The file DAMAGE in a data directory. It carries what a member has found to its next start, and stays until the repair
// is complete.

#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "storage/data_dir.h"

namespace keel::server {

struct DamageNote {
  enum class Kind : uint8_t {
    kAbstaining,    // The member waits for a leader to repair it. The log says so too; the note has the reason.
    kReplaceState,  // The next start sets the state aside.
    kHalted,        // The state of the only voter is damaged. It starts only with the override.
    kForgotten,     // A peer has shown that the directory is older than what the member has promised.
  };
  Kind kind = Kind::kAbstaining;
  uint64_t start = 0;  // The member's count of starts when it found the damage.
  std::string what;

  // The value of --accept-data-loss for this incident. A flag that is left in a unit file accepts no later loss.
  std::string Token() const;
  // Tells an operator how to use Token().
  std::string OverrideAdvice() const;
};

// Returns nullopt when there is no note. An unreadable one counts as none, since the damage will be met again.
absl::StatusOr<std::optional<DamageNote>> ReadDamageNote(const std::string& data_dir);
absl::Status WriteDamageNote(storage::DataDir& dir, const DamageNote& note);
// Keeps the member out at its later starts too, when the peer that knows may be away. Logs a failure.
void NoteForgotten(storage::DataDir& dir, std::string what);
absl::Status RemoveDamageNote(const std::string& data_dir);

// The bytes of all damaged files that have been set aside in the data directory.
uint64_t SetAsideBytes(const std::string& data_dir);

}  // namespace keel::server
