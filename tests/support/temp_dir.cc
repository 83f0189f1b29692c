#include "tests/support/temp_dir.h"

#include <unistd.h>

#include <cerrno>
#include <cstdint>
#include <cstdlib>
#include <cstring>
#include <filesystem>

#include "base/check.h"

namespace keel {
namespace {

constexpr char kSharedMemory[] = "/dev/shm";
// Several clusters preallocate their logs there at once.
constexpr uintmax_t kSharedMemoryBytesMin = uintmax_t{4} << 30;

bool HasSharedMemory() {
  std::error_code error;
  const std::filesystem::space_info space = std::filesystem::space(kSharedMemory, error);
  return !error && space.available > kSharedMemoryBytesMin && access(kSharedMemory, W_OK) == 0;
}

}  // namespace

TempDir::TempDir(Medium medium) {
  const std::filesystem::path parent =
      medium == Medium::kMemory && HasSharedMemory() ? kSharedMemory : std::filesystem::temp_directory_path();
  path_ = parent / "keel-test-XXXXXX";
  KEEL_CHECK(mkdtemp(path_.data()) != nullptr) << "cannot create " << path_ << ": " << std::strerror(errno);
}

TempDir::~TempDir() {
  std::error_code ignored;
  std::filesystem::remove_all(path_, ignored);
}

}  // namespace keel
