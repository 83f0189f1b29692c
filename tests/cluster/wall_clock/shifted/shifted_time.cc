// Shifts the wall clock by replacing the C library's time functions, and the system call with which abseil waits for a
// wall time. The file is linked or preloaded before the C library.

#include <dlfcn.h>
#include <fcntl.h>
#include <linux/futex.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <cstdarg>
#include <cstdint>
#include <cstdlib>
#include <ctime>

namespace {

constexpr int64_t kSecond = 1'000'000'000;
constexpr int64_t kSlice = kSecond / 100;  // A wait notices a step of the clock within this time.

template <typename Function>
Function* Real(const char* name) {
  return reinterpret_cast<Function*>(dlsym(RTLD_NEXT, name));
}

int64_t ToNanoseconds(const timespec& time) { return time.tv_sec * kSecond + time.tv_nsec; }
timespec ToTimespec(int64_t nanoseconds) { return {.tv_sec = nanoseconds / kSecond, .tv_nsec = nanoseconds % kSecond}; }

int RealClock(clockid_t clock, timespec* time) {
  static auto* const real = Real<int(clockid_t, timespec*)>("clock_gettime");
  return real(clock, time);
}

int64_t RealWallTime() {
  timespec now;
  RealClock(CLOCK_REALTIME, &now);
  return ToNanoseconds(now);
}

// Returns the clock's offset: mapped from the file that KEEL_TEST_WALL_CLOCK names, or else private to this process.
std::atomic<int64_t>* FindShift() {
  static std::atomic<int64_t> own = 0;
  const char* const file = std::getenv("KEEL_TEST_WALL_CLOCK");
  if (file == nullptr) return &own;
  const int fd = open(file, O_RDONLY | O_CLOEXEC);
  void* const shared = fd < 0 ? MAP_FAILED : mmap(nullptr, sizeof own, PROT_READ, MAP_SHARED, fd, 0);
  if (fd >= 0) close(fd);
  if (shared == MAP_FAILED) abort();  // Otherwise tests would pass although the clock never jumps.
  return static_cast<std::atomic<int64_t>*>(shared);
}

}  // namespace

extern "C" {

std::atomic<int64_t>* KeelTestWallClockShift() {
  static std::atomic<int64_t>* const shift = FindShift();
  return shift;
}

int clock_gettime(clockid_t clock, timespec* time) noexcept {
  const int result = RealClock(clock, time);
  if (result == 0 && (clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE)) {
    *time = ToTimespec(ToNanoseconds(*time) + *KeelTestWallClockShift());
  }
  return result;
}

int gettimeofday(timeval* time, void*) noexcept {
  const timespec now = ToTimespec(RealWallTime() + *KeelTestWallClockShift());
  *time = {.tv_sec = now.tv_sec, .tv_usec = now.tv_nsec / 1000};
  return 0;
}

time_t time(time_t* result) noexcept {
  const time_t now = (RealWallTime() + *KeelTestWallClockShift()) / kSecond;
  if (result != nullptr) *result = now;
  return now;
}

long syscall(long number, ...) noexcept {  // NOLINT(cert-dcl50-cpp): the C library's interface.
  static auto* const real = Real<long(long, ...)>("syscall");
  long argument[6];
  va_list arguments;
  va_start(arguments, number);
  for (long& value : argument) value = va_arg(arguments, long);
  va_end(arguments);
  const auto call = [&](long fourth) {
    return real(number, argument[0], argument[1], argument[2], fourth, argument[4], argument[5]);
  };
  const bool waits_for_wall_time = number == SYS_futex && argument[3] != 0 &&
                                   (argument[1] & FUTEX_CLOCK_REALTIME) != 0 &&
                                   (argument[1] & FUTEX_CMD_MASK) == FUTEX_WAIT_BITSET;
  if (!waits_for_wall_time) return call(argument[3]);
  const int64_t end =
      ToNanoseconds(*reinterpret_cast<const timespec*>(argument[3]));  // NOLINT(performance-no-int-to-ptr)
  while (true) {
    const int64_t now = RealWallTime();
    const int64_t left = end - *KeelTestWallClockShift() - now;
    const timespec until = ToTimespec(now + std::clamp<int64_t>(left, 0, kSlice));
    const long result = call(reinterpret_cast<long>(&until));
    if (result != -1 || errno != ETIMEDOUT || left <= kSlice) return result;
  }
}

}  // extern "C"
