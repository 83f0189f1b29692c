#pragma once

// Which log index a time of day stands for. Each member has its own clock, may have applied entries late, and may have
// had its clock set. Pure.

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
    std::string warning;  // Not empty: no member was up to date at the time.
  };

  explicit TimeSearch(absl::Time time) : time_(time) {}

  // The moments of one file, in any order of files.
  void Add(const Origin& origin, std::span<const Moment> moments);

  // The median of what the members say that were up to date; without any, the furthest of the others.
  // nullopt: no file covers the time. kFailedPrecondition: the clock of every member showed the time more than once.
  absl::StatusOr<std::optional<Found>> Result() const;

 private:
  // A member stood at `position` at the time.
  struct Sighting {
    Position position;
    bool is_up_to_date = false;
    absl::Time behind_from;  // If not: between these the member did not hear of commits.
    absl::Time behind_until;
  };
  using Sightings = std::map<uint64_t, Sighting>;  // By index.
  struct MemberSightings {
    std::string name;
    Sightings shown;    // The clock showed the time.
    Sightings skipped;  // The clock was set forward over the time, or the file ends exactly then.
  };

  const absl::Time time_;
  std::map<uint64_t, MemberSightings> members_;  // By data directory.
};

}  // namespace keel::server::archive
