#include "tools/keelctl/agent/node_settings.h"

#include "absl/strings/ascii.h"
#include "base/ip_address.h"

namespace keel::ctl::agent {

bool NodeSettings::Set(const std::string& key, const std::string& value) {
  const bool is_address = IpAddress::Parse(value).has_value() && value != "0.0.0.0" && value != "::";
  if (key == "node_name") {
    name = value;
  } else if (key == "datacenter") {
    datacenter = absl::AsciiStrToLower(value);
  } else if (key == "advertise_addr" && is_address) {
    advertised_address = value;
  } else if (key == "bind_addr" && is_address) {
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

}  // namespace keel::ctl::agent
