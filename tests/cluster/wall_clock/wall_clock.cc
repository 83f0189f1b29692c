#include "tests/cluster/wall_clock/wall_clock.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include <utility>

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "tests/support/paths.h"

extern "C" std::atomic<int64_t>* KeelTestWallClockShift();

namespace keel::test {
namespace {

std::atomic<int64_t>* MakeShift(const std::string& file) {
  const int fd = open(file.c_str(), O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
  KEEL_CHECK(fd >= 0 && ftruncate(fd, sizeof(std::atomic<int64_t>)) == 0) << file;
  void* const shared = mmap(nullptr, sizeof(std::atomic<int64_t>), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
  KEEL_CHECK(shared != MAP_FAILED) << file;
  close(fd);
  return static_cast<std::atomic<int64_t>*>(shared);
}

}  // namespace

WallClock::WallClock() : shift_(KeelTestWallClockShift()) {}

WallClock::WallClock(std::string file) : file_(std::move(file)), shift_(MakeShift(file_)) {}

std::vector<std::string> WallClock::Environment() const {
  return {absl::StrCat("LD_PRELOAD=", BuildPath("tests/cluster/wall_clock/libkeel_test_shifted_time.so")),
          absl::StrCat("KEEL_TEST_WALL_CLOCK=", file_)};
}

}  // namespace keel::test
