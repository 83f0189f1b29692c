#include "storage/volume_pin.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>
#include <cerrno>
#include <mutex>
#include <shared_mutex>
#include "base/status_macros.h"

namespace keel::storage {
namespace {

struct PinRegistry {
  std::shared_mutex mu;
  std::vector<const VolumePin*> pins;
};

PinRegistry& Pins() {
  static auto* const registry = new PinRegistry;
  return *registry;
}

}  // namespace

absl::StatusOr<std::unique_ptr<VolumePin>> VolumePin::Take(const std::string& data_dir,
                                                           std::initializer_list<const char*> folders) {
  std::unique_ptr<VolumePin> pin(new VolumePin(data_dir + "/"));
  std::vector<std::string> dirs = {data_dir};
  for (const char* const folder : folders) dirs.push_back(pin->prefix_ + folder);
  for (const std::string& dir : dirs) {
    const int fd = ::open(dir.c_str(), O_PATH | O_CLOEXEC);
    if (fd < 0) return ErrnoStatus(errno, "open " + dir);
    pin->parts_.emplace_back(dir, fd);
  }
  const std::unique_lock lock(Pins().mu);
  Pins().pins.push_back(pin.get());
  return pin;
}

VolumePin::~VolumePin() {
  const std::unique_lock lock(Pins().mu);
  std::erase(Pins().pins, this);
  for (const auto& [dir, fd] : parts_) ::close(fd);
}

absl::Status VolumePin::Check(const std::string& path) {
  const std::shared_lock lock(Pins().mu);
  for (const VolumePin* const pin : Pins().pins) {
    if (!(path + "/").starts_with(pin->prefix_)) continue;
    for (const auto& [dir, fd] : pin->parts_) {
      // The state is then the only place that can keep the writes of the former log.
      if (dir == pin->prefix_ + "log" && path.starts_with(pin->prefix_ + "state/")) continue;
      struct stat named{};
      struct stat pinned{};
      if (::stat(dir.c_str(), &named) != 0 || ::fstat(fd, &pinned) != 0) continue;
      if (named.st_dev == pinned.st_dev && named.st_ino == pinned.st_ino) continue;
      return absl::UnavailableError(
          dir + " has been mounted over or exchanged; what the member has written so far is in the former directory");
    }
  }
  return absl::OkStatus();
}

bool VolumePin::IsHidden(const std::string& folder) const {
  for (const auto& [dir, fd] : parts_) {
    struct stat named{};
    struct stat pinned{};
    if (dir != prefix_ + folder || ::fstat(fd, &pinned) != 0 || pinned.st_nlink == 0) continue;
    if (::stat(dir.c_str(), &named) != 0) return errno == ENOENT;
    return named.st_dev != pinned.st_dev || named.st_ino != pinned.st_ino;
  }
  return false;
}

absl::StatusOr<std::unique_ptr<DiskFile>> VolumePin::OpenOrCreate(const std::string& path) {
  KEEL_RETURN_IF_ERROR(Check(path));
  auto opened = Disk::Real().Open(path);
  return absl::IsNotFound(opened.status()) ? Disk::Real().Create(path) : std::move(opened);
}

}  // namespace keel::storage
