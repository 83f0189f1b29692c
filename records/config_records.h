#pragma once

// Encodes a configuration's files and its instances' reports (docs/config-releases.md, "Stored format"). Does no I/O.

#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/status.h"

namespace keel::records {

using ConfigFiles = std::map<std::string, std::string>;  // Maps each path below the prefix to the file's contents.

// This file of a release lists the modes of the others. As a file, it is staged, identified and rolled back with them.
inline constexpr char kModesFile[] = ".keel-modes";

// REQUIRES: the key of each pair begins with `prefix`.
template <typename Pairs>
ConfigFiles FilesBelow(const std::string& prefix, const Pairs& pairs) {
  ConfigFiles files;
  for (const auto& pair : pairs) files[pair.key.substr(prefix.size())] = pair.value;
  return files;
}

// Writes each name and its contents as "LENGTH:BYTES".
std::string EncodeFiles(const ConfigFiles& files);
std::optional<ConfigFiles> DecodeFiles(std::string_view encoded);
// Returns the 16 hexadecimal digits that identify these names and contents.
std::string IdOfFiles(const ConfigFiles& files);
bool IsIdOfFiles(std::string_view text);

// What one instance says about itself.
struct ConfigReport {
  bool operator==(const ConfigReport&) const = default;

  std::string instance = {};
  std::map<std::string, std::string> labels = {};
  std::string running = {};  // The id of the files that it has accepted, or empty.
  std::string refused = {};  // The id of the files that it should run and has refused, or empty.
  std::string reason = {};   // Why it has refused them, or why it is unhealthy.
  bool healthy = true;
  bool changing = false;   // It is starting, or loading other files, and may not serve.
  bool restarts = false;   // New files may interrupt its service.
  bool reads_kept = true;  // It knows StageSelector::kept_percent.
};

inline std::string ReportsPrefix(const std::string& prefix) { return "/keel/config/instances/" + prefix; }
// Returns kInvalidArgument unless the name can be part of a report's key.
absl::Status CheckInstanceName(const std::string& name);
// Cuts the reason to 1,000 bytes.
std::string EncodeReport(const ConfigReport& report);
std::optional<ConfigReport> DecodeReport(std::string_view stored);

}  // namespace keel::records
