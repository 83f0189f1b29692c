#pragma once

// Encodes staged releases and decides which instances get them (docs/config-releases.md, "Stored format"). Does no I/O.

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace keel::records {

struct ConfigInstance {
  std::string instance = {};
  std::map<std::string, std::string> labels = {};
};

// An instance is selected if it has all the labels and the hash of its name falls within the percentage.
struct StageSelector {
  bool operator==(const StageSelector&) const = default;

  double percent = 100;
  std::map<std::string, std::string> labels = {};
  std::string seed = {};  // Salts the hash, so that different configurations select different instances.
  // These select further instances by the same rule: a rollout's first audience, once the waves have gone beyond its
  // labels. Readers before version 0.4 ignore them.
  double kept_percent = 0;
  std::map<std::string, std::string> kept_labels = {};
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

// Returns the percentage above which a selector with this seed includes the name.
double PositionOf(const std::string& seed, const std::string& name);
// Returns whether the staged release applies to `instance`. Raising the percentage never deselects an instance.
bool Selects(const StageSelector& selector, const ConfigInstance& instance);

// Updates `released`, which is sorted by key, with each staged change whose selector matches `instance`. Returns
// whether any matched.
template <typename StoredPair>
bool ApplyStage(const std::vector<StoredPair>& staged, const ConfigInstance& instance,
                std::vector<StoredPair>* released) {
  bool applied = false;
  for (const StoredPair& stored : staged) {
    std::optional<StagedChange> change = DecodeStagedChange(stored.value);
    if (!change.has_value() || !Selects(change->selector, instance)) continue;
    applied = true;
    StoredPair kv = stored;
    kv.key.erase(0, kStagedRoot.size());
    auto at = std::ranges::lower_bound(*released, kv.key, {}, &StoredPair::key);
    if (at != released->end() && at->key == kv.key) at = released->erase(at);
    if (!change->value.has_value()) continue;
    kv.value = *std::move(change->value);
    released->insert(at, std::move(kv));
  }
  return applied;
}

}  // namespace keel::records
