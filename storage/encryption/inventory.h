#pragma once

// Finds out which key each file of a data directory has. It changes nothing, and a member may run meanwhile.

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "storage/encryption/keyring.h"

namespace keel::storage {

struct InventoryFile {
  enum class Use {
    kSegment,
    kDatabase,  // A table or a manifest.
    kIndex,
    kSpooled,     // The file waits for the archive.
    kSetAside,    // The file was set aside as damaged.
    kUnfinished,  // The file is being made, or a crash has left it.
    kPassing,     // A spare segment, or a part of a snapshot on its way. No start reads it.
  };

  std::string path;
  Use use = Use::kPassing;
  uint64_t bytes = 0;
  absl::StatusOr<std::string> key_id;  // The id is empty if the file is plain.
};

struct Inventory {
  std::vector<InventoryFile> files;  // These are the files that may hold keys or values.
  std::vector<std::string> dirs;
};

absl::StatusOr<Inventory> TakeInventory(const std::string& data_dir);

// Fails with kFailedPrecondition if a start would read a file whose key is not in `keys`. Damage is left to recovery.
absl::Status CheckKeys(const std::string& data_dir, const Keyring& keys);

}  // namespace keel::storage
