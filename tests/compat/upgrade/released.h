#pragma once

// The programs of released versions are outside the repository: shared/released/VERSION/keeld.zst, in a folder beside
// the checkout or further up. KEEL_RELEASED names another place for the folder `released`.

#include <string>
#include <vector>

#include "absl/status/statusor.h"

namespace keel::test {

// The versions whose data is in tests/compat/released.
inline constexpr const char* kReleasesWithData[] = {"e040515", "a74aae2"};

// Empty: there is no such folder.
std::string ReleasedDir();

// The versions whose daemon is there, by name.
std::vector<std::string> ReleasedVersions();
// The same, or one empty name, so that a parameterised test can say why it skips.
std::vector<std::string> VersionsOrNone();

// Unpacks the daemon of `version` into `dir`; its path.
absl::StatusOr<std::string> UnpackKeeld(const std::string& version, const std::string& dir);

}  // namespace keel::test
