#include "tools/keelctl/watchdog.h"

#include <poll.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <csignal>

namespace keel::ctl {

struct Watchdog::Shared {
  std::atomic<int64_t> deadline_millis = INT64_MAX;
  std::atomic<pid_t> group = 0;
  std::atomic<bool> has_fired = false;
};

absl::StatusOr<std::unique_ptr<Watchdog>> Watchdog::Start(absl::Duration grace) {
  void* const memory = mmap(nullptr, sizeof(Shared), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
  if (memory == MAP_FAILED) return absl::ErrnoToStatus(errno, "cannot map the watchdog's memory");
  std::unique_ptr<Watchdog> watchdog(new Watchdog(new (memory) Shared()));
  const pid_t parent = getpid();
  watchdog->process_ = fork();
  if (watchdog->process_ < 0) return absl::ErrnoToStatus(errno, "cannot start the watchdog");
  if (watchdog->process_ == 0) watchdog->Run(parent, grace);
  return watchdog;
}

Watchdog::~Watchdog() {
  if (process_ > 0) {
    kill(process_, SIGKILL);
    waitpid(process_, nullptr, 0);
  }
  munmap(shared_, sizeof(Shared));
}

absl::Duration Watchdog::Now() {
  timespec now{};
  clock_gettime(CLOCK_BOOTTIME, &now);
  return absl::DurationFromTimespec(now);
}

void Watchdog::SetDeadline(absl::Duration deadline) { shared_->deadline_millis = absl::ToInt64Milliseconds(deadline); }
void Watchdog::Guard(pid_t group) { shared_->group = group; }
bool Watchdog::has_fired() const { return shared_->has_fired; }

// This is the child of a process with threads, so it must neither allocate nor lock.
void Watchdog::Run(pid_t parent, absl::Duration grace) {
  constexpr int64_t kLookMillis = 50;
  // Signals for keelctl's terminal or name must miss this process, and no pipe may wait for it.
  sigset_t all;
  sigfillset(&all);
  sigprocmask(SIG_BLOCK, &all, nullptr);
  setsid();
  prctl(PR_SET_NAME, "keel-watchdog");
  closefrom(0);
  while (shared_->group == 0 && getppid() == parent) poll(nullptr, 0, kLookMillis);
  bool is_orphan = false;
  // The loop ends with the group, whose id may then be used again.
  for (const pid_t group = shared_->group; group != 0 && kill(-group, 0) == 0;) {
    if (!is_orphan && getppid() != parent) {
      is_orphan = true;
      kill(-group, SIGTERM);
      SetDeadline(std::min(absl::Milliseconds(shared_->deadline_millis.load()), Now() + grace));
    }
    const int64_t left = shared_->deadline_millis - absl::ToInt64Milliseconds(Now());
    if (left <= 0) {
      shared_->has_fired = true;
      kill(-group, SIGKILL);
      break;
    }
    poll(nullptr, 0, static_cast<int>(std::min(left, kLookMillis)));
  }
  _exit(0);
}

}  // namespace keel::ctl
