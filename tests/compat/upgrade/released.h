#pragma once

// The programs of released versions are outside the repository: shared/released/VERSION/keeld.zst, in a folder beside
// the checkout or further up. KEEL_RELEASED names another place for the folder `released`.

#include <string>
#include <vector>

#include "absl/status/statusor.h"

namespace keel::test {

// The versions whose data is in tests/compat/released.
inline constexpr const char* kReleasesWithData[] = {"e040515", "a74aae2", "d9ba6ca"};

// Returns the directory of the released programs, or an empty string if it is not found.
std::string ReleasedDir();

// Returns the names of the versions whose keeld is available.
std::vector<std::string> ReleasedVersions();
// Like ReleasedVersions(), but returns one empty name if there are none, so that a parameterised test can say why it
// skips.
std::vector<std::string> VersionsOrNone();

// Unpacks the keeld of `version` into `dir`, and returns its path.
absl::StatusOr<std::string> UnpackKeeld(const std::string& version, const std::string& dir);

}  // namespace keel::test
