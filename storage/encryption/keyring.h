#pragma once

// Says which keys apply to which files.
//
// Keys belong to a directory tree, as in an encrypting file system, and are not passed from call to call. So whatever
// builds a state or unpacks a snapshot inside a data directory encrypts it, and no caller can forget to.

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "storage/encryption/cipher.h"

namespace keel::storage {

struct Keyring {
  std::optional<MasterKey> current;  // Encrypts new files. Without it, they are plain.
  std::vector<MasterKey> old;        // These only read files that have not been rewritten yet.

  bool empty() const { return !current.has_value() && old.empty(); }
  // Returns the key id of new files. The id of a plain file is empty.
  std::string current_id() const { return current.has_value() ? current->id() : ""; }
  // Returns null if the key is not here.
  const MasterKey* Find(const std::string& id) const;
};

// Applies `keys` to all paths below `dir`, in this process, for as long as it lives. Links are not resolved, so the
// scope includes a `log` or `state` that links to another disk. An empty keyring has no effect.
class KeyScope {
 public:
  KeyScope(const std::string& dir, Keyring keys);
  ~KeyScope();
  KeyScope(const KeyScope&) = delete;
  KeyScope& operator=(const KeyScope&) = delete;

  const Keyring& keys() const { return *keys_; }

 private:
  const std::shared_ptr<const Keyring> keys_;
};

// Returns the keys of the oldest scope that includes `path`, or null. Thread-safe.
std::shared_ptr<const Keyring> KeysFor(const std::string& path);
// Returns true if a new data file at or below `path` is encrypted.
bool EncryptsAt(const std::string& path);

}  // namespace keel::storage
