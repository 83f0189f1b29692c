#include "tests/proof/failing_files/failing_calls.h"

#include <dlfcn.h>
#include <sys/types.h>
#include <atomic>
#include <cerrno>

namespace keel::failing {
namespace {

std::atomic<int> calls_left = 0;
std::atomic<int> planned_error = 0;
std::atomic<const char*> failed_function = nullptr;

bool Fails(const char* function) {
  if (calls_left <= 0) return false;
  if (--calls_left != 0) return false;
  failed_function = function;
  errno = planned_error;
  return true;
}

}  // namespace

void FailCall(int number, int error) {
  planned_error = error;
  calls_left = number;
}

const char* EndFailure() {
  calls_left = 0;
  return failed_function.exchange(nullptr);
}

// The assembler name lets a function take the library's place without repeating its declaration.
// NOLINTBEGIN(bugprone-macro-parentheses)
#define KEEL_FAILING(result, failure, name, parameters, arguments)                                  \
  result Failing_##name parameters asm(#name);                                                      \
  result Failing_##name parameters {                                                                \
    static auto* const real = reinterpret_cast<decltype(&Failing_##name)>(dlsym(RTLD_NEXT, #name)); \
    return Fails(#name) ? (failure) : real arguments;                                               \
  }
// NOLINTEND(bugprone-macro-parentheses)

KEEL_FAILING(int, -1, open, (const char* path, int flags, int mode), (path, flags, mode))
KEEL_FAILING(int, -1, open64, (const char* path, int flags, int mode), (path, flags, mode))
KEEL_FAILING(void*, nullptr, fopen, (const char* path, const char* mode), (path, mode))
KEEL_FAILING(void*, nullptr, fopen64, (const char* path, const char* mode), (path, mode))
KEEL_FAILING(void*, nullptr, opendir, (const char* path), (path))
KEEL_FAILING(int, -1, stat, (const char* path, void* out), (path, out))
KEEL_FAILING(int, -1, stat64, (const char* path, void* out), (path, out))
KEEL_FAILING(int, -1, lstat, (const char* path, void* out), (path, out))
KEEL_FAILING(int, -1, fstat, (int fd, void* out), (fd, out))
KEEL_FAILING(int, -1, access, (const char* path, int mode), (path, mode))
KEEL_FAILING(int, -1, mkdir, (const char* path, int mode), (path, mode))
KEEL_FAILING(ssize_t, -1, read, (int fd, void* data, size_t size), (fd, data, size))
KEEL_FAILING(ssize_t, -1, write, (int fd, void* data, size_t size), (fd, data, size))
KEEL_FAILING(ssize_t, -1, pread, (int fd, void* data, size_t size, off_t at), (fd, data, size, at))
KEEL_FAILING(ssize_t, -1, pread64, (int fd, void* data, size_t size, off_t at), (fd, data, size, at))
KEEL_FAILING(ssize_t, -1, pwrite, (int fd, void* data, size_t size, off_t at), (fd, data, size, at))
KEEL_FAILING(ssize_t, -1, pwrite64, (int fd, void* data, size_t size, off_t at), (fd, data, size, at))
KEEL_FAILING(int, -1, fsync, (int fd), (fd))
KEEL_FAILING(int, -1, fdatasync, (int fd), (fd))
KEEL_FAILING(int, -1, flock, (int fd, int how), (fd, how))
KEEL_FAILING(int, -1, ftruncate, (int fd, off_t size), (fd, size))
KEEL_FAILING(int, -1, rename, (const char* from, const char* to), (from, to))
KEEL_FAILING(int, -1, unlink, (const char* path), (path))

}  // namespace keel::failing
