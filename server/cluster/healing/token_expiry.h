#pragma once

// A member that was down, or a copy of its volume, has not seen its outage end. So the tokens that an operator is given
// carry an expiry in UTC, as in 4e-e93067c6-202701011530.

#include <cstdint>
#include <string>
#include "absl/time/time.h"

namespace keel::server {

// Appends an expiry between 15 and 30 minutes after `now`. It is rounded, so that all members advise the same token.
std::string WithExpiry(const std::string& token, absl::Time now);

// Returns the token without its expiry, or an empty string if it has expired. A token of version 0.3 has no expiry.
std::string UnlessExpired(const std::string& token, absl::Time now);

// A loss token can also name the entry up to which its advice has promised to keep the log, as in loss-e93067c6-40.
// This removes that part from a token without an expiry, and returns the entry or zero.
uint64_t TakePromisedIndex(std::string* token);

// A token also names the Fellows::ArchivedBeyond() that its advice has given up, as in 4e-e93067c6-a172. That part is
// the last one before the expiry, and is left out for zero. The second function removes it, and returns the entry.
std::string WithArchivedIndex(const std::string& token, uint64_t index);
uint64_t TakeArchivedIndex(std::string* token);

}  // namespace keel::server
