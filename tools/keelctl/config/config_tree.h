#pragma once

#include <filesystem>
#include <memory>
#include <string>

#include "records/release/stored_config.h"

namespace keel::ctl {

// The directory in which an instance keeps its files (docs/config-instances.md, "The directory"). Each release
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
  // Records that the program has accepted this staged copy. It never becomes the way back.
  absl::Status MarkStaged(const std::string& id);
  // Records that the program may use other files than those in force, or that it has been told of them.
  void SetUntold(bool is_untold);
  // Goes back to the last good copy, even if somebody has edited it. Without one, the files in force stay.
  absl::Status Revert();

  const std::string& good() const { return good_; }      // Empty if there is no intact good copy.
  const std::string& staged() const { return staged_; }  // Empty unless an accepted staged copy is in force.
  const std::string& earlier() const { return earlier_; }
  bool is_untold() const;
  bool can_revert() const { return !accepted_.empty(); }
  std::string dir() const { return dir_.string(); }
  std::string PathOf(const std::string& id) const { return (copies_ / id).string(); }

 private:
  explicit ConfigTree(const std::string& dir);

  // These throw std::filesystem::filesystem_error, which the public methods turn into a status.
  // Returns whether the copy is intact, and then gives its files their modes, which keelctl 0.3 has not done.
  bool Reuse(const std::string& id) const;
  void SetLink(const std::filesystem::path& link, const std::filesystem::path& target) const;
  void RemoveDanglingLinks() const;
  void RemoveOldCopies() const;

  const std::filesystem::path dir_;
  const std::filesystem::path copies_;
  int lock_fd_ = -1;
  std::string accepted_;  // The last copy that was marked as good.
  std::string good_;
  std::string staged_;
  std::string earlier_;  // The good copy before `good_`, which a slow reader may still use.
};

}  // namespace keel::ctl
