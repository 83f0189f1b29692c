#pragma once

// The one list of layers, and what follows from it.

#include <vector>
#include "absl/status/status.h"
#include "server/layers/settings.h"

namespace keel::server {

class Families;
class Layer;
class LockSource;

std::vector<const Layer*> Layers();

// layer_facts.cc has the rest.

const Families& AllFamilies();

std::vector<const LockSource*> LocksOfLayers();
std::vector<LayerSetting> SettingsOfLayers(LayerSettings* settings);
absl::Status ValidateLayers(const LayerSettings& settings);

struct LayerPort {
  const char* flag;
  std::vector<Url> urls;
  bool takes_urls;  // The flag takes URLs, and not addresses.
  bool takes_writes;
};
std::vector<LayerPort> PortsOfLayers(LayerSettings settings);

}  // namespace keel::server
