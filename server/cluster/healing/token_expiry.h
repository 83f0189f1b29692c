#pragma once

// A member that was down, or a copy of its volume, has not seen its outage end. So the tokens that an operator is given
// carry an expiry in UTC, as in 4e-e93067c6-202701011530.

#include <cstdint>
#include <optional>
#include <string>
#include "absl/time/time.h"
#include "server/cluster/healing/standing.h"

namespace keel::server {

// Appends an expiry between 15 and 30 minutes after `now`. It is rounded, so that all members advise the same token.
std::string WithExpiry(const std::string& token, absl::Time now);

// Returns the token without its expiry, or an empty string if it has expired. A token of version 0.3 has no expiry.
std::string UnlessExpired(const std::string& token, absl::Time now);

// Before its expiry a token names what its advice has said, as in loss-e93067c6-40-a172-h-u. The parts are the fields
// below in their order, and each is left out if it is zero or false.
struct TokenTerms {
  std::string token;            // It has none of those parts, and no expiry.
  uint64_t promised_index = 0;  // The advice has promised to keep the log up to here.
  // The advice has given this up. A bare token does not tell.
  std::optional<ArchiveLead> archive_lead = {};
};

std::string FormatToken(const TokenTerms& terms, absl::Time now);
// The result's token is empty if it has expired.
TokenTerms ParseToken(const std::string& text, absl::Time now);

}  // namespace keel::server
