#pragma once

// Mounts an image file, so that a test can choose the type, size and quota of a file system.

#include <sys/mount.h>

#include <cstdlib>
#include <filesystem>
#include <string>

namespace keel {

// The image is mounted on the existing directory `dir` while this object lives. The file lies beside that directory.
class MountedImage {
 public:
  // `make` is the mkfs command without the file's name, and `options` are those of mount -o.
  MountedImage(std::string dir, int mebibytes, const std::string& make, const std::string& options)
      : dir_(std::move(dir)), image_(dir_ + ".img") {
    is_mounted_ = Run("truncate -s " + std::to_string(mebibytes) + "M " + image_) && Run(make + " " + image_) &&
                  Run("mount -o loop" + (options.empty() ? "" : "," + options) + " " + image_ + " " + dir_);
  }
  ~MountedImage() {
    if (is_mounted_) ::umount2(dir_.c_str(), MNT_DETACH);
    std::error_code ignored;
    std::filesystem::remove(image_, ignored);
  }
  MountedImage(const MountedImage&) = delete;
  MountedImage& operator=(const MountedImage&) = delete;

  bool is_mounted() const { return is_mounted_; }
  // Returns the error of the first command that failed. Tests print it when they skip.
  const std::string& why_not() const { return why_not_; }

  // Sets a btrfs quota, which does not show in the reported free space.
  bool Limit(int mebibytes) {
    return Run("btrfs quota enable " + dir_) && Run("btrfs qgroup limit " + std::to_string(mebibytes) + "M " + dir_);
  }

 private:
  bool Run(const std::string& command) {
    // NOLINTNEXTLINE(bugprone-command-processor): the tests write these commands themselves.
    if (std::system((command + " >/dev/null 2>&1").c_str()) == 0) return true;
    if (why_not_.empty()) why_not_ = "this needs root, loop devices and the programs: " + command;
    return false;
  }

  const std::string dir_;
  const std::string image_;
  bool is_mounted_ = false;
  std::string why_not_;
};

}  // namespace keel
