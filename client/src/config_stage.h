#pragma once

// How a staged release is stored, and which instances it selects (docs/configuration.md, "Stored format"). Pure.

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "keel/config_watcher.h"
#include "keel/types.h"

namespace keel::client {

// An instance is selected if it has all the labels and its name falls within the percentage.
struct StageSelector {
  double percent = 100;
  std::map<std::string, std::string> labels = {};
  std::string seed = {};  // Hashed with the name, so that different configurations select different instances.
};

// What the selected instances see in place of one key.
struct StagedChange {
  StageSelector selector;
  std::optional<std::string> value;  // nullopt: the key is deleted.
};

inline constexpr std::string_view kStagedRoot = "/keel/config/staged/";
inline std::string StagedKey(std::string_view key) { return std::string(kStagedRoot).append(key); }

std::string EncodeStagedChange(const StagedChange& change);
// nullopt: `stored` is no staged change.
std::optional<StagedChange> DecodeStagedChange(std::string_view stored);

// Raising the percentage keeps every instance that was selected before.
bool Selects(const StageSelector& selector, const ConfigOptions& instance);

// Applies to `released` (in key order) those of the `staged` pairs that select `instance`. True: there was one.
bool ApplyStage(const std::vector<KeyValue>& staged, const ConfigOptions& instance, std::vector<KeyValue>* released);

}  // namespace keel::client
