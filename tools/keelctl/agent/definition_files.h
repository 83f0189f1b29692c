#pragma once

#include <map>
#include <set>
#include "proto/consul.pb.h"
#include "tools/keelctl/agent/agent.h"
#include "tools/keelctl/agent/broken_files.h"
#include "tools/keelctl/agent/host_change.h"

namespace keel::ctl::agent {

using Scripts = std::map<std::string, std::vector<std::string>>;  // The command of each script check, by its id.

// A service or a check, as a file defines it.
struct Definition {
  std::string file;  // The file's name without its extension, percent-encoded.
  std::string json;
  std::string token;
  consulpb::Add add;
  Scripts scripts;
};

struct DefinitionFiles {
  std::vector<Definition> definitions;  // The services come first, because a check may name one.
  BrokenFiles broken;
  bool is_listed = false;  // The folder could be read, or the agent has none.
  std::vector<std::string> errors;
  std::vector<std::string> remarks;

  // Otherwise nothing may be removed, because it or its successor may be in a file that is left out.
  bool are_all_read() const { return is_listed && broken.empty(); }
};

// Returns the scripts of the changes that a former run has read from its files.
Scripts ScriptsOf(const std::vector<HostChange>& changes, const Options& options);

// Reads the files of `options.config_dir`. A file with an error gives no definition.
DefinitionFiles ReadDefinitionFiles(const Options& options);

}  // namespace keel::ctl::agent
