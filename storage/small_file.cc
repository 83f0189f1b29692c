#include "storage/small_file.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>

#include "absl/cleanup/cleanup.h"
#include "storage/disk.h"

namespace keel::storage {

absl::StatusOr<std::string> ReadSmallFile(const std::string& path) {
  constexpr size_t kBytesMax = 1u << 20;
  const int fd = open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (fd < 0) return ErrnoStatus(errno, "open " + path);
  const absl::Cleanup close_file = [fd] { close(fd); };
  std::string text;
  char buffer[4096];
  while (text.size() <= kBytesMax) {
    const ssize_t got = read(fd, buffer, sizeof(buffer));
    if (got < 0 && errno == EINTR) continue;
    if (got < 0) return ErrnoStatus(errno, "read " + path);
    if (got == 0) return text;
    text.append(buffer, static_cast<size_t>(got));
  }
  return absl::InvalidArgumentError(path + " has more than 1 MiB, which is too much for keys or settings");
}

}  // namespace keel::storage
