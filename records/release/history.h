#pragma once

// The records of a configuration's history (docs/config-releases.md, "Stored format"). Does no I/O.

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"

namespace keel::release {

inline constexpr char kReleased[] = "released";
inline constexpr char kStaged[] = "staged";
inline constexpr char kAborted[] = "aborted";

struct Entry {
  bool operator==(const Entry&) const = default;

  int64_t number = 0;
  std::string state = kReleased;
  std::string author = {};
  std::string time = {};  // RFC 3339, by the clock of the machine that made the release.
  std::string message = {};
  std::string note = {};        // The audience of a stage, or how the stage ended.
  std::string id = {};          // Identifies the files.
  std::string schemas_id = {};  // Identifies the schemas.
  int64_t base = 0;             // The release that was in force before, or 0.
  uint64_t bytes = 0;           // The size of the saved files and schemas.
  std::string origin = {};      // The release of another configuration of which this one is a copy.
  int64_t revision = 0;         // The record's mod revision, which is not part of its value.
};
using History = std::map<int64_t, Entry>;

// Returns the newest entry in this state, or null.
const Entry* Newest(const History& history, std::string_view state);
// Returns the number of the release that has these files, or 0. It prefers the release in force.
int64_t NumberOf(const History& history, const std::string& id);
// Returns the releases that exceed the history's bounds. The staged one, the one in force and its base always stay.
std::vector<int64_t> Surplus(const History& history);

// The history lies below the key of the previous release, so that the rights of version 0.2 cover it.
inline constexpr std::string_view kPreviousRoot = "/keel/config/previous/";
inline constexpr char kHistoryFolder[] = ".history/";
inline std::string PreviousKey(const std::string& prefix) { return std::string(kPreviousRoot) + prefix; }
inline std::string HeadKey(const std::string& prefix) { return PreviousKey(prefix) + kHistoryFolder + "head"; }
inline std::string RolloutKey(const std::string& prefix) { return PreviousKey(prefix) + kHistoryFolder + "rollout"; }
inline std::string EntriesPrefix(const std::string& prefix) { return PreviousKey(prefix) + kHistoryFolder + "log/"; }
std::string EntryKey(const std::string& prefix, int64_t number);
// Returns the prefix of a release's saved files and schemas.
std::string SavedPrefix(const std::string& prefix, int64_t number);

std::string EncodeEntry(const Entry& entry);
std::optional<Entry> DecodeEntry(std::string_view stored);

// The head tells instances the numbers of the releases that they can get. Every change of the history rewrites it.
std::string EncodeHead(const History& history);
// Returns kFailedPrecondition if a later version has written the head.
absl::Status CheckHeadFormat(const std::string& head);
// Returns 0 if the head does not name these files.
int64_t NumberInHead(const std::string& head, const std::string& id);

}  // namespace keel::release
