#pragma once

#include <functional>
#include <map>
#include <ostream>
#include <string>
#include <vector>
#include "absl/status/status.h"
#include "absl/time/time.h"
#include "base/url.h"
#include "keel/options.h"

namespace keel::ctl::agent {

struct Options {
  std::vector<Url> members;
  TlsOptions tls;
  std::string token;  // It is the agent's own, and that of requests without one.
  Url listen;
  std::string node;
  std::string datacenter;  // If it is set, the node joins no other one.
  std::string address;     // Empty: the one that reaches a member.
  std::map<std::string, std::string> meta;
  absl::Duration ttl;
  std::vector<std::string> config_dirs;
  std::string data_dir;  // If it is empty, the agent stores nothing.
  bool runs_scripts = false;
  std::string check_ca_file;
};

// Writes a line of the agent's log. Thread-safe.
using Say = std::function<void(const std::string&)>;

// Runs `keelctl agent` (docs/agent.md) until SIGINT or SIGTERM, or until the cluster refuses its first registration.
absl::Status Run(const Options& options, std::ostream& log);

}  // namespace keel::ctl::agent
