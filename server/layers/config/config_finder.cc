#include "server/layers/config/config_finder.h"

#include <algorithm>

#include "records/release/history.h"

namespace keel::server::configs {
namespace {

constexpr size_t kConfigPrefixBytesMax = 4096;

}  // namespace

std::vector<std::string> ConfigsAbove(rest::Reading& reading, const std::string& key) {
  std::vector<std::string> prefixes;
  if (key.empty() || !reading.MayRead(key)) return prefixes;
  for (size_t size = std::min(key.size(), kConfigPrefixBytesMax); size > 0; --size) {
    if (key[size - 1] != '/') continue;
    const std::string prefix = key.substr(0, size);
    if (reading.keys().Has(release::HeadKey(prefix)) || reading.keys().Has(release::PreviousKey(prefix)))
      prefixes.push_back(prefix);
  }
  return prefixes;
}

std::map<std::string, std::string> ConfigsBelow(rest::Reading& reading, const std::string& prefix, size_t max) {
  const std::string entries = std::string("/") + release::kHistoryFolder + "log/";
  std::map<std::string, std::string> configs;
  reading.ForEachKey(release::PreviousKey(prefix), [&](const std::string& key) {
    std::string config = key.substr(release::kPreviousRoot.size());
    const size_t entry_at = config.find(entries);
    if (entry_at != std::string::npos) config.resize(entry_at + 1);
    if (!config.ends_with('/') || config.size() > kConfigPrefixBytesMax) return;
    if (configs.contains(config) || (configs.size() < max && reading.MayRead(config)))
      configs[config] = entry_at == std::string::npos ? "" : key;
  });
  return configs;
}

}  // namespace keel::server::configs
