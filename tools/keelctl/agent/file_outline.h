#pragma once

// Skims a file of Consul's configuration that the agent cannot load, because it is HCL or broken JSON. It does no I/O.

#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace keel::ctl::agent {

// An object at the top of the file, or in a list there.
struct OutlineBlock {
  std::string key;                            // It is in lower case.
  std::map<std::string, std::string> fields;  // These are the fields with a plain value.

  bool is_check() const { return key == "check" || key == "checks"; }
  bool is_definition() const { return is_check() || key == "service" || key == "services"; }
  // Returns the value of a field, or an empty string. It ignores case and underscores in the name.
  std::string Field(std::string_view name) const;
  std::string Id() const { return Field(Field("id").empty() ? "name" : "id"); }
};

struct FileOutline {
  std::map<std::string, std::string> settings;  // These are the values at the top. Any list is "[]".
  std::vector<OutlineBlock> blocks;
  bool is_whole = false;  // Each brace, bracket and quote has its partner, and the last key has a value.
};

FileOutline OutlineOf(std::string_view text);

}  // namespace keel::ctl::agent
