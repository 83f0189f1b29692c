#pragma once

#include <map>
#include <set>
#include "proto/consul.pb.h"
#include "tools/keelctl/agent/agent.h"
#include "tools/keelctl/agent/broken_files.h"
#include "tools/keelctl/agent/host_change.h"
#include "tools/keelctl/agent/node_settings.h"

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
  NodeSettings node;  // Its meta data includes that of the flags.
  std::vector<std::string> errors;
  std::vector<std::string> remarks;
};

// Returns the scripts of the changes that a former run has read from its files.
Scripts ScriptsOf(const std::vector<HostChange>& changes, const Options& options);

// Reads the files of `options.config_dirs`. A file with an error gives no definition.
DefinitionFiles ReadDefinitionFiles(const Options& options);

}  // namespace keel::ctl::agent
