#include "base/status_macros.h"
#include "server/layers/layer.h"
#include "server/member/layer_list.h"
#include "server/member/object_model.h"
#include "server/store/apply/command_family.h"
#include "server/store/apply/families.h"

namespace keel::server {

const Families& AllFamilies() {
  static const Families& families = *[] {
    std::vector<const CommandFamily*> all;
    for (const Layer* const layer : Layers()) {
      if (layer->family() != nullptr) all.push_back(layer->family());
    }
    return new Families(std::move(all));
  }();
  return families;
}

const objects::Model& ObjectModel() {
  static const objects::Model& model = *[] {
    std::vector<objects::Model::Part> parts;
    for (const Layer* const layer : Layers())
      parts.push_back({layer->family() == nullptr ? "" : layer->family()->private_prefix, layer->objects()});
    return new objects::Model(parts);
  }();
  return model;
}

std::vector<const LockSource*> LocksOfLayers() {
  std::vector<const LockSource*> sources;
  for (const Layer* const layer : Layers()) {
    if (layer->locks() != nullptr) sources.push_back(layer->locks());
  }
  return sources;
}

std::vector<LayerSetting> SettingsOfLayers(LayerSettings* settings) {
  std::vector<LayerSetting> all;
  for (const Layer* const layer : Layers()) std::ranges::copy(layer->Settings(settings), std::back_inserter(all));
  return all;
}

absl::Status ValidateLayers(const LayerSettings& settings) {
  for (const Layer* const layer : Layers()) KEEL_RETURN_IF_ERROR(layer->Validate(settings));
  return absl::OkStatus();
}

std::vector<LayerPort> PortsOfLayers(LayerSettings settings) {
  std::vector<LayerPort> ports;
  for (const LayerSetting& setting : SettingsOfLayers(&settings)) {
    if (const auto* const port = std::get_if<PortSetting>(&setting.field))
      ports.push_back({setting.name, *port->urls, port->usual_port == 0, port->takes_writes});
  }
  return ports;
}

}  // namespace keel::server
