#pragma once

// The catalog stores an origin with each instance and check that an agent has registered. It names the request, and the
// memory in which the agent has noted it. A memory is one --data-dir, or one run of an agent without that flag.

#include <string>
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "base/random.h"
#include "base/sha256.h"
#include "tools/keelctl/agent/host_change.h"

namespace keel::ctl::agent {

inline constexpr char kFolderMemory[] = "folder-";

inline std::string NewMemoryId(bool is_folder) {
  return absl::StrCat(is_folder ? kFolderMemory : "run-", absl::Hex(Random::EntropySeed(), absl::kZeroPad16));
}

inline std::string OriginOf(const std::string& memory, const HostChange& change) {
  Sha256 hash;
  hash.Update(change.request.body);
  return absl::StrCat(memory, "-", absl::BytesToHexString(hash.Finish().substr(0, 8)));
}

// Returns whether the origin is an earlier --data-dir of an agent that now has the folder `memory`.
inline bool IsFromLostFolder(const std::string& origin, const std::string& memory) {
  return origin.starts_with(kFolderMemory) && memory.starts_with(kFolderMemory) && !origin.starts_with(memory);
}

}  // namespace keel::ctl::agent
