#pragma once

// Finds the log index for a wall-clock time, without I/O. It allows for clock skew between members, lagging members and
// clock jumps.

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "server/upkeep/archive/format.h"

namespace keel::server::archive {

class TimeSearch {
 public:
  struct Found {
    uint64_t index = 0;
    std::string warning;  // Set if no member was up to date at the time.
  };

  explicit TimeSearch(absl::Time time) : time_(time) {}

  // Adds the moments of one file. Files may come in any order.
  void Add(const Origin& origin, std::span<const Moment> moments);

  // Returns the median position of the members that were up to date. If there are none, returns kFailedPrecondition if
  // a backward clock jump makes the time ambiguous, and otherwise the highest position. Returns nullopt if no file
  // covers the time.
  absl::StatusOr<std::optional<Found>> Result() const;

 private:
  // One member's position at the searched time.
  struct Sighting {
    Position position;
    bool is_up_to_date = false;
    absl::Time behind_from;  // A member that was not up to date heard of no commits between these two times.
    absl::Time behind_until;
  };
  using Sightings = std::map<uint64_t, Sighting>;  // The key is the log index.
  struct MemberSightings {
    std::string name;
    Sightings shown;    // The positions at which the clock showed the searched time.
    Sightings skipped;  // The positions where the clock jumped over the searched time, or a file ends at it.
  };

  const absl::Time time_;
  std::map<uint64_t, MemberSightings> members_;  // The key is the member's data directory id.
};

}  // namespace keel::server::archive
