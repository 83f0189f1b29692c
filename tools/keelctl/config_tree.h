#pragma once

#include <filesystem>
#include <memory>
#include <string>

#include "records/release/stored_config.h"

namespace keel::ctl {

// The directory in which an instance keeps its files (docs/configuration-instances.md, "The directory"). Each release
// is a folder of its own, and the rename of one link puts all its files in force. Owned by one thread.
class ConfigTree {
 public:
  // Creates and locks the directory. Fails if another process uses it, or if it holds the files of another prefix.
  static absl::StatusOr<std::unique_ptr<ConfigTree>> Open(const std::string& dir, const std::string& prefix);
  ~ConfigTree();
  ConfigTree(const ConfigTree&) = delete;
  ConfigTree& operator=(const ConfigTree&) = delete;

  // Writes a durable copy that is not yet in force. A failure leaves nothing behind.
  absl::Status Store(const release::Files& files);
  // Puts a stored copy in force. It never replaces a file that somebody else has made.
  absl::Status Activate(const std::string& id);
  // Records the copy from which the next process starts.
  absl::Status MarkGood(const std::string& id);
  // Goes back to the last good copy, even if somebody has edited it. Without one, the files in force stay.
  absl::Status Revert();

  const std::string& good() const { return good_; }  // Empty if there is no intact good copy.
  bool can_revert() const { return !accepted_.empty(); }
  std::string dir() const { return dir_.string(); }
  std::string PathOf(const std::string& id) const { return (copies_ / id).string(); }

 private:
  explicit ConfigTree(const std::string& dir);

  // These throw std::filesystem::filesystem_error, which the public methods turn into a status.
  bool IsIntact(const std::string& id) const;
  void SetLink(const std::filesystem::path& link, const std::filesystem::path& target) const;
  void RemoveDanglingLinks() const;
  void RemoveOldCopies() const;

  const std::filesystem::path dir_;
  const std::filesystem::path copies_;
  int lock_fd_ = -1;
  std::string accepted_;  // The last copy that was marked as good.
  std::string good_;
  std::string earlier_;  // The good copy before `good_`, which a slow reader may still use.
};

}  // namespace keel::ctl
