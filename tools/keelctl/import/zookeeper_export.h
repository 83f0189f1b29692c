#pragma once

#include <string>
#include <vector>
#include "keel/client.h"

namespace keel::ctl {

struct ZooKeeperExport {
  size_t nodes = 0;
  size_t sessions = 0;
  std::string file = {};
  std::vector<std::string> warnings = {};
};

// Writes the tree, as of one revision, into a new dataDir from which ZooKeeper starts. Without `keeps_sessions` it
// leaves out the sessions and their ephemeral nodes.
absl::StatusOr<ZooKeeperExport> ExportZooKeeperTree(Client& client, const std::string& dir, bool keeps_sessions);

}  // namespace keel::ctl
