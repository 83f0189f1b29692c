#pragma once

// The work of `keelctl config run` and `config pull` (docs/config-instances.md).

#include <ostream>
#include <string>
#include <vector>

#include "keel/config_watcher.h"
#include "tools/keelctl/outcome.h"
#include "tools/keelctl/service/health_check.h"

namespace keel::ctl {

struct ConfigAgentOptions {
  std::string prefix;
  std::string dir;
  ConfigOptions instance;
  bool follows = false;           // If false, the agent ends after one attempt.
  bool requires_current = false;  // The last good copy is not enough for that one attempt.
  std::vector<std::string> program;
  std::string validate;
  // These tell the program of new files. Without either, it is restarted.
  int signal = 0;
  std::string exec;
  std::vector<HealthCheck> checks;
  absl::Duration settle;
  absl::Duration timeout;
  absl::Duration interval;
  absl::Duration grace;
};

// Keeps the directory current until the program ends or a signal comes. Each event is a line in `log`.
Outcome RunConfigAgent(Client& client, const ConfigAgentOptions& options, std::ostream& log);

}  // namespace keel::ctl
