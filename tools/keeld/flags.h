#pragma once

// The daemon's command line and environment: etcd's flag names and Go's flag syntax (docs/compatibility.md).
//
//   -name n1, --name n1, -name=n1, --name=n1 are the same; booleans take their value only as --flag=false.
//   ETCD_<FLAG> in the environment stands for a flag that is not given.
//   KEEL_DEFAULT_<FLAG> replaces the default, and yields to both. The container image uses it.
//   --config-file, or ETCD_CONFIG_FILE, replaces all other flags and variables by a file.

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "server/member/config.h"

namespace keel::keeld {

struct CommandLine {
  enum class Action { kRun, kCheck, kHelp, kVersion };

  Action action = Action::kRun;
  server::Config config;  // Not validated as a whole yet.
  // To be logged once the log is configured: settings without effect, variables that are not understood.
  std::vector<std::string> warnings;
};

using Environment = std::map<std::string, std::string>;

// `args` without the program's name.
// kInvalidArgument: not the syntax of flags (exit code 2, with a short usage). kFailedPrecondition: understood, but it
// cannot be done: a conflict with the environment, a feature that Keel does not have (exit code 1).
absl::StatusOr<CommandLine> ParseCommandLine(const std::vector<std::string>& args, const Environment& environment);

// Whether `args` ask for a check only, whatever else is wrong with them.
bool AsksForCheck(const std::vector<std::string>& args);

// Returns the settings that can be read although ParseCommandLine() fails, and leaves the others out. A switch with a
// wrong value counts as set, and `settings_file` names only a file that gives no setting. Returns nullopt if `args` ask
// for something else than a start.
std::optional<server::Config> SalvageConfig(const std::vector<std::string>& args, const Environment& environment);

// The process's own environment.
Environment CurrentEnvironment();

std::string ShortUsage();
std::string HelpText();
std::string VersionText();

}  // namespace keel::keeld
