#include "base/small_file.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>

#include "absl/strings/str_cat.h"

namespace keel {

absl::StatusOr<std::string> ReadSmallFile(const std::string& path, size_t bytes_max) {
  const int fd = TEMP_FAILURE_RETRY(open(path.c_str(), O_RDONLY | O_CLOEXEC));
  if (fd < 0) return absl::ErrnoToStatus(errno, "open " + path);
  absl::StatusOr<std::string> text = ReadRest(fd, path, bytes_max);
  close(fd);
  return text;
}

absl::StatusOr<std::string> ReadRest(int fd, const std::string& name, size_t bytes_max) {
  std::string text;
  char buffer[4096];
  while (text.size() <= bytes_max) {
    const ssize_t got = TEMP_FAILURE_RETRY(read(fd, buffer, sizeof(buffer)));
    if (got < 0 && errno != EAGAIN) return absl::ErrnoToStatus(errno, "read " + name);
    if (got <= 0) return text;
    text.append(buffer, static_cast<size_t>(got));
  }
  return absl::InvalidArgumentError(
      absl::StrCat("read ", name, ": it is too large; the limit is ", bytes_max, " bytes"));
}

std::string WhyUnreadable(const absl::Status& error) {
  return std::string(error.message().substr(error.message().rfind(": ") + 2));
}

}  // namespace keel
