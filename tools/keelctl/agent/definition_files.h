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
  NodeSettings node;                // While a file of theirs is illegible, these are the last ones that were stored.
  std::set<std::string> failed;     // These files are left out. They are named as in Definition.
  std::set<std::string> illegible;  // The files at these paths are unreadable, empty or malformed.
  bool lacks_folder = false;
  std::vector<std::string> errors;
  std::vector<std::string> remarks;
};

// Returns the scripts of the changes that a former run has read from its files.
Scripts ScriptsOf(const std::vector<HostChange>& changes, const Options& options);

// Returns a text that is the same for all definitions of one instance, or of one separate check.
std::string SubjectOf(const consulpb::Add& add);

// Keeps the settings in --data-dir, if there is one.
absl::Status StoreNodeSettings(const Options& options, const NodeSettings& node);

// Reads the files of `options.config_dirs`. A file with an error gives no definition, and of two definitions of one
// subject the later one counts.
DefinitionFiles ReadDefinitionFiles(const Options& options);

}  // namespace keel::ctl::agent
