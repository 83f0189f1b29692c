#pragma once

#include <string>

namespace keel {

// A new, empty directory. The destructor removes it with all that it holds.
class TempDir {
 public:
  enum class Medium {
    kDisk,    // The directory is below TMPDIR.
    kMemory,  // The directory is on tmpfs, where fsync is free. It falls back to disk if tmpfs is too small.
  };

  TempDir() : TempDir(Medium::kDisk) {}
  explicit TempDir(Medium medium);
  ~TempDir();
  TempDir(const TempDir&) = delete;
  TempDir& operator=(const TempDir&) = delete;

  const std::string& path() const { return path_; }
  std::string operator/(const std::string& name) const { return path_ + "/" + name; }

 private:
  std::string path_;
};

}  // namespace keel
