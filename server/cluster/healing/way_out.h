#pragma once

// Finds the next step out of an outage that loses least (docs/outage.md). It does no I/O.

#include <cstdint>
#include <optional>
#include <string>
#include "server/cluster/healing/standing.h"

namespace keel::server {

struct WayOut {
  enum class Step : uint8_t {
    kMend,        // Nothing has to be given up yet.
    kAcceptLoss,  // A damaged member votes with what is left.
    kRecover,     // A member becomes the only one.
    kRestore,     // The cluster begins anew from the archive or a backup.
  };
  Step step = Step::kMend;
  joining::Standing member;     // The member that the step is about.
  std::string token;            // Set for kAcceptLoss and kRecover.
  uint64_t promised_index = 0;  // Another member keeps the log up to here, if the token accepts a loss.
  ArchiveLead archive_lead;     // The token gives this up.
  std::string former_member;    // For kRestore: the source is data that this member has set aside, or has left with.
  std::string heard;            // The sorted names of the members that were weighed.
  std::string listed;           // The names in the newest list of members that those have,
  uint64_t listed_at = 0;       // and the index of that membership.
  // These say what is the case, and what to do at which loss. They name no files but a --recover-file.
  std::string finding;
  std::string advice;
};

// Returns nullopt if a member has a leader, or if `own` has no say. `token_file` is the value of --recover-file.
std::optional<WayOut> FindWayOut(const joining::Standing& own, const Survey& whole_survey,
                                 const std::string& token_file);

}  // namespace keel::server
