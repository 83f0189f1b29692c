#pragma once

// The file DAMAGE in a data directory. It carries what a member has found to its next start, and stays until the repair
// is complete.

#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "server/member/joining/join_file.h"
#include "storage/data_dir.h"

namespace keel::server {

struct DamageNote {
  enum class Kind : uint8_t {
    kAbstaining,    // The member must not vote until a leader repairs it. The note only records why.
    kReplaceState,  // The state is damaged, and awaits a peer's.
    kHalted,        // Versions before 0.4 write this in place of kReplaceState on an only voter.
    kForgotten,     // A peer has shown that the directory is an outdated copy.
  };
  Kind kind = Kind::kAbstaining;
  uint64_t start = 0;  // How many times the member had started when it found the damage.
  std::string what;

  // Stands in for the note of a member whose log abstains, if that note is gone.
  static DamageNote OfUnfinishedRepair(uint64_t start) {
    return {.start = start, .what = "the repair of earlier damage has not been completed"};
  }

  // Returns the value that --accept-data-loss needs for this incident. Each incident has its own value, so a flag left
  // in the configuration cannot accept a later loss.
  std::string Token(uint64_t directory_id) const;
};

// Returns true if the damage consists only in files that were not there, or whose device failed.
bool IsAbsence(absl::string_view damage);
// Returns true if a scrub that finds nothing ends this damage of the state.
bool MayBeOver(absl::string_view damage);

// Returns nullopt if the note is missing or garbled. The member will detect the damage again.
absl::StatusOr<std::optional<DamageNote>> ReadDamageNote(const std::string& data_dir);
absl::Status WriteDamageNote(storage::DataDir& dir, const DamageNote& note);
// Records that the data directory is an outdated copy, so that later starts fail even if the peer that detected this is
// down.
absl::Status NoteForgotten(storage::DataDir& dir, JoinFile& join_file, std::string what);
// Returns true if other files have been unpacked over those that a note of the kind kForgotten was written for.
bool IsAboutOtherCopy(const DamageNote& note, uint64_t starts, const joining::Record& record);
absl::Status RemoveDamageNote(const std::string& data_dir);

// Logs that peers have replaced what `damage` names.
void LogRepair(const std::string& data_dir, const std::string& damage);

// Returns the bytes of all damaged files that have been set aside in the data directory.
uint64_t SetAsideBytes(const std::string& data_dir);

}  // namespace keel::server
