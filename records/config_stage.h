#pragma once

// Encodes staged releases and decides which instances get them (docs/configuration.md, "Stored format"). Does no I/O.

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "keel/config_watcher.h"
#include "keel/types.h"

namespace keel::client {

// An instance is selected if it has all the labels and the hash of its name falls within the percentage.
struct StageSelector {
  double percent = 100;
  std::map<std::string, std::string> labels = {};
  std::string seed = {};  // Salts the hash, so that different configurations select different instances.
};

// A change to one key, visible only to the instances that `selector` matches.
struct StagedChange {
  StageSelector selector;
  std::optional<std::string> value;  // nullopt: the key is deleted.
};

inline constexpr std::string_view kStagedRoot = "/keel/config/staged/";
inline std::string StagedKey(std::string_view key) { return std::string(kStagedRoot).append(key); }

std::string EncodeStagedChange(const StagedChange& change);
// Returns nullopt if `stored` is not a staged change.
std::optional<StagedChange> DecodeStagedChange(std::string_view stored);

// Returns whether the staged release applies to `instance`. Raising the percentage never deselects an instance.
bool Selects(const StageSelector& selector, const ConfigOptions& instance);

// Updates `released`, which is sorted by key, with each staged change whose selector matches `instance`. Returns
// whether any matched.
bool ApplyStage(const std::vector<KeyValue>& staged, const ConfigOptions& instance, std::vector<KeyValue>* released);

}  // namespace keel::client
