#include "tools/keelctl/agent/node_settings.h"

#include <nlohmann/json.hpp>
#include "absl/strings/ascii.h"
#include "absl/strings/str_split.h"
#include "base/ip_address.h"
#include "server/cluster/membership/reachability.h"
#include "server/frontend/rest/json_text.h"

namespace keel::ctl::agent {
namespace {

// Returns the first IPv4 address of a network interface, or an empty string.
std::string AddressOfInterface(const std::string& name) {
  for (const std::string& address : server::InterfaceAddresses(name)) {
    if (address.find(':') == std::string::npos) return address;
  }
  return "";
}

}  // namespace

bool NodeSettings::Set(const std::string& key, const std::string& value) {
  if (key == "node_name") {
    name = value;
  } else if (key == "datacenter") {
    datacenter = absl::AsciiStrToLower(value);
  } else if (key == "advertise_addr") {
    advertised_address = value;
  } else if (key == "bind_addr") {
    bound_address = value;
  } else {
    return false;
  }
  return true;
}

bool NodeSettings::Set(const OutlineBlock& block) {
  if (block.key != "node_meta") return false;
  for (const auto& [key, value] : block.fields) meta[key] = value;
  return true;
}

std::set<std::string> NodeSettings::SetAll(const FileOutline& outline, const std::string& source) {
  std::set<std::string> ignored;
  const auto note = [&](const std::string& key, bool is_set) {
    if (is_set) sources.insert(source);
    if (!is_set && !OutlineBlock{key, {}}.is_definition()) ignored.insert(key);
  };
  for (const auto& [key, value] : outline.settings) {
    if (value != "null") note(key, Set(key, value));
  }
  for (const OutlineBlock& block : outline.blocks) note(block.key, Set(block));
  return ignored;
}

NodeSettings NodeSettings::FromJson(const std::string& text) {
  const FileOutline outline = OutlineOf(text);
  NodeSettings settings;
  if (!outline.is_whole) return settings;
  for (const auto& [key, value] : outline.settings) settings.Set(key, value);
  for (const OutlineBlock& block : outline.blocks) {
    if (!settings.Set(block)) settings.sources.insert(block.Field("path"));
  }
  return settings;
}

std::string NodeSettings::Address() const {
  const std::string& given = advertised_address.empty() ? bound_address : advertised_address;
  const std::vector<std::string> words = absl::StrSplit(given, absl::ByAnyChar("{} \"`"), absl::SkipEmpty());
  if (words.size() == 2 && words[0] == "GetInterfaceIP") return AddressOfInterface(words[1]);
  return IpAddress::Parse(given).has_value() && given != "0.0.0.0" && given != "::" ? given : "";
}

std::string NodeSettings::ToJson() const {
  nlohmann::json json = {{"node_name", name},
                         {"datacenter", datacenter},
                         {"advertise_addr", advertised_address},
                         {"bind_addr", bound_address},
                         {"node_meta", meta}};
  for (const std::string& source : sources) json["sources"].push_back({{"path", source}});
  return server::JsonText(json);
}

}  // namespace keel::ctl::agent
