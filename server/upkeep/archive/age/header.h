#pragma once

// The text header of an age file, which wraps the file's key for each recipient.

#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "server/upkeep/archive/age/keys.h"

namespace keel::server::archive::age {

inline constexpr std::string_view kVersionLine = "age-encryption.org/v1\n";
inline constexpr size_t kFileKeyBytes = 16;

absl::StatusOr<std::string> WrapFileKey(std::string_view file_key, const std::vector<Recipient>& recipients);

// Returns the length of the header at the front of `bytes`, or 0 if it is incomplete.
size_t HeaderLength(std::string_view bytes);
// Returns kPermissionDenied if no identity fits, and kDataLoss if the header is malformed or was changed.
// REQUIRES: `header` begins with kVersionLine, and ends where HeaderLength() says.
absl::StatusOr<std::string> UnwrapFileKey(std::string_view header, const std::vector<Identity>& identities);

}  // namespace keel::server::archive::age
