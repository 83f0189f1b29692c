// Tells ThreadSanitizer about the synchronization inside the distribution's libraries, which are not instrumented.
// Without this, every access under an absl::Mutex is reported as a race. The definitions below take precedence over
// those of the shared library, and call them. Other builds compile nothing here.

#ifdef KEEL_THREAD_SANITIZER

#include <dlfcn.h>
#include <sanitizer/tsan_interface.h>

#include <cstdio>
#include <cstdlib>

#include "absl/base/config.h"
#include "absl/cleanup/cleanup.h"
#include "absl/status/status.h"
#include "absl/synchronization/blocking_counter.h"
#include "absl/synchronization/mutex.h"
#include "absl/synchronization/notification.h"

extern "C" void AnnotateIgnoreReadsBegin(const char* file, int line);
extern "C" void AnnotateIgnoreReadsEnd(const char* file, int line);

// Suppresses a false race: RocksDB frees a memtable by a reference count that the sanitizer does not see.
extern "C" const char* __tsan_default_suppressions() { return "race:rocksdb::SuperVersion::~SuperVersion\n"; }
// Allows threads in a forked process, which a test of timed waits needs.
extern "C" const char* __tsan_default_options() { return "die_after_fork=0"; }

namespace {

// Returns the shared library's definition of the calling function. The mangled name is looked up at run time, because
// it differs between Abseil's versions.
[[gnu::noinline]] void* NextDefinitionOfCaller() {
  Dl_info caller{};
  dladdr(__builtin_return_address(0), &caller);
  void* const next = caller.dli_sname == nullptr ? nullptr : dlsym(RTLD_NEXT, caller.dli_sname);
  if (next != nullptr) return next;
  // Avoids KEEL_CHECK, which would take a lock.
  std::fputs("a build with ThreadSanitizer needs Abseil as a shared library\n", stderr);
  std::abort();
}

// Calls `function` while the sanitizer ignores reads. Abseil evaluates the conditions of waiting threads inside these
// calls, where the sanitizer sees no lock.
template <typename Result = void, typename... Arguments>
Result CallUnchecked(void* function, Arguments... arguments) {
  AnnotateIgnoreReadsBegin(__FILE__, __LINE__);
  const absl::Cleanup check_again = [] { AnnotateIgnoreReadsEnd(__FILE__, __LINE__); };
  return reinterpret_cast<Result (*)(Arguments...)>(function)(arguments...);
}

}  // namespace

[[gnu::noinline]] void absl::Mutex::Lock() {
  static void* const next = NextDefinitionOfCaller();
  CallUnchecked(next, this);
  __tsan_acquire(this);
}

[[gnu::noinline]] bool absl::Mutex::TryLock() {
  static void* const next = NextDefinitionOfCaller();
  const bool is_locked = CallUnchecked<bool>(next, this);
  if (is_locked) __tsan_acquire(this);
  return is_locked;
}

[[gnu::noinline]] void absl::Mutex::Unlock() {
  static void* const next = NextDefinitionOfCaller();
  __tsan_release(this);
  CallUnchecked(next, this);
}

// Reports a reader lock like an exclusive lock, so the sanitizer may miss a write made under a reader lock.
[[gnu::noinline]] void absl::Mutex::ReaderLock() {
  static void* const next = NextDefinitionOfCaller();
  CallUnchecked(next, this);
  __tsan_acquire(this);
}

[[gnu::noinline]] void absl::Mutex::ReaderUnlock() {
  static void* const next = NextDefinitionOfCaller();
  __tsan_release(this);
  CallUnchecked(next, this);
}

[[gnu::noinline]] void absl::Mutex::Await(const Condition& cond) {
  static void* const next = NextDefinitionOfCaller();
  __tsan_release(this);
  CallUnchecked(next, this, &cond);
  __tsan_acquire(this);
}

[[gnu::noinline]] void absl::CondVar::Wait(Mutex* mu) {
  static void* const next = NextDefinitionOfCaller();
  __tsan_release(mu);
  CallUnchecked(next, this, mu);
  __tsan_acquire(mu);
}

// Tells the sanitizer that Notify() happens before any HasBeenNotified() call that returns true.
[[gnu::noinline]] void absl::Notification::Notify() {
  static void* const next = NextDefinitionOfCaller();
  __tsan_release(&notified_yet_);
  CallUnchecked(next, this);
}

[[gnu::noinline]] void absl::Notification::WaitForNotification() const {
  static void* const next = NextDefinitionOfCaller();
  CallUnchecked(next, this);
  (void)HasBeenNotified();
}

[[gnu::noinline]] bool absl::BlockingCounter::DecrementCount() {
  static void* const next = NextDefinitionOfCaller();
  __tsan_release(this);
  return CallUnchecked<bool>(next, this);
}

[[gnu::noinline]] void absl::BlockingCounter::Wait() {
  static void* const next = NextDefinitionOfCaller();
  CallUnchecked(next, this);
  __tsan_acquire(this);
}

#if ABSL_LTS_RELEASE_VERSION < 20240000  // Later versions have no such function.
// Hides a false race: copies of a Status share one text, which the last copy frees.
[[gnu::noinline]] void absl::Status::UnrefNonInlined(uintptr_t rep) {
  static void* const next = NextDefinitionOfCaller();
  CallUnchecked(next, rep);
}
#endif

#endif  // KEEL_THREAD_SANITIZER
