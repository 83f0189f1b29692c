#pragma once

#include <string>
#include <vector>
#include "keel/client.h"
#include "tools/keelctl/import/zookeeper_files.h"

namespace keel::ctl {

struct ZooKeeperSource {
  std::string data_dir;
  std::string log_dir;  // Empty if the logs are in `data_dir`.
  bool is_snapshot_only = false;
};

// Reads the newest sound snapshot and the logs after it. Adds what the operator should know to `warnings`.
absl::StatusOr<ZooKeeperImage> ReadZooKeeperDirectory(const ZooKeeperSource& source,
                                                      std::vector<std::string>* warnings);

// Fills in the folders that `source` lacks from a zoo.cfg, and returns the matching flags of keeld. It also reads the
// JVM's options from the usual files beside that one.
absl::StatusOr<std::vector<std::string>> ReadZooKeeperConfig(const std::string& file, ZooKeeperSource* source,
                                                             std::vector<std::string>* warnings);

// Returns the error that ImportZooKeeperTree() would meet, without changing anything.
absl::Status CheckZooKeeperImport(const ZooKeeperImage& image, bool overwrites, Client& client);

// Makes `image` the cluster's tree. Without `overwrites`, it refuses if clients have created nodes.
absl::Status ImportZooKeeperTree(const ZooKeeperImage& image, bool overwrites, Client& client);

absl::Status DropZooKeeperTree(Client& client);

}  // namespace keel::ctl
