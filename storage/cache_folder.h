#pragma once

// The folder for what keeld keeps outside a data directory: $CACHE_DIRECTORY, which systemd provides, or else
// /var/tmp/keel-UID.

#include <filesystem>
#include <optional>
#include <string>
#include <vector>
#include "absl/status/statusor.h"
#include "absl/time/time.h"

namespace keel::storage {

inline constexpr char kCacheParent[] = "/var/tmp";

absl::StatusOr<std::string> CacheFolder(bool creates);
// Returns the folder that $CACHE_DIRECTORY names, if that is set.
std::optional<std::string> GivenCacheFolder();
// Returns the folder keel-UID in `parent`. Fails if another user could write in it.
absl::StatusOr<std::string> PrivateFolderIn(const std::string& parent, bool creates);

// Returns a stem for the names of files that are about `text`.
std::string CacheNameOf(const std::string& text);

// Returns the path of a file in that folder, or an empty string if there is no such folder.
std::string CachePathOf(const std::string& name);
std::vector<std::filesystem::path> ListCacheFiles(const std::string& extension);
// These replace the file durably. Only the newest 1,000 files with its extension are kept.
absl::Status WriteCacheFile(const std::string& name, const std::string& content);
absl::Status WriteCacheFileIn(const std::string& folder, const std::string& name, const std::string& content);

// Returns the infinite past if the file cannot be found.
absl::Time ModifiedAt(const std::string& path);

}  // namespace keel::storage
