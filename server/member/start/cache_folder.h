#pragma once

// The folder for what keeld keeps outside a data directory: $CACHE_DIRECTORY, which systemd provides, or else
// /var/tmp/keel-UID.

#include <filesystem>
#include <string>
#include <vector>
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "server/member/config.h"

namespace keel::server {

absl::StatusOr<std::string> CacheFolder(bool creates);

// Returns the stem of this member's names in that folder. It follows from --name and the path of --data-dir.
std::string CacheNameOf(const Config& config);
std::string CacheNameOf(const std::string& text);

// Returns the path of a file in that folder, or an empty string if there is no such folder.
std::string CachePathOf(const std::string& name);
std::vector<std::filesystem::path> ListCacheFiles(const std::string& extension);
// Replaces the file durably. Only the newest 1,000 files with its extension are kept.
absl::Status WriteCacheFile(const std::string& name, const std::string& content);

// Returns the infinite past if the file cannot be found.
absl::Time ModifiedAt(const std::string& path);

}  // namespace keel::server
