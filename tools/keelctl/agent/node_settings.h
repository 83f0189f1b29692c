#pragma once

#include <map>
#include <set>
#include <string>
#include "tools/keelctl/agent/file_outline.h"

namespace keel::ctl::agent {

// The settings of Consul's configuration that say which node this is. An empty one is not set.
struct NodeSettings {
  std::string name;
  std::string datacenter;
  std::string advertised_address;
  std::string bound_address;
  std::map<std::string, std::string> meta;
  std::set<std::string> sources;  // These files have given a setting.

  // These overrule the files before, and return false for a setting that the agent ignores. `key` is in lower case.
  bool Set(const std::string& key, const std::string& value);
  bool Set(const OutlineBlock& block);
  // Returns the keys that it has ignored, other than those of definitions.
  std::set<std::string> SetAll(const FileOutline& outline, const std::string& source);

  // Returns an empty string if the settings name no single address of this host.
  std::string Address() const;
  // The text has the form of Consul's configuration.
  static NodeSettings FromJson(const std::string& text);
  std::string ToJson() const;
};

}  // namespace keel::ctl::agent
