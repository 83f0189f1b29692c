#pragma once

// The folder for what keeld keeps outside a data directory: $CACHE_DIRECTORY, which systemd provides, or else
// /var/tmp/keel-UID.

#include <string>
#include "absl/status/statusor.h"
#include "server/member/config.h"

namespace keel::server {

absl::StatusOr<std::string> CacheFolder(bool creates);

// Returns the stem of this member's names in that folder. It follows from --name and the path of --data-dir.
std::string CacheNameOf(const Config& config);

}  // namespace keel::server
