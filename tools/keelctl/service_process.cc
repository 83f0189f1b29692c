#include "tools/keelctl/service_process.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <optional>

#include "base/clock.h"
#include "base/status_macros.h"
#include "tools/keelctl/child_command.h"
#include "tools/keelctl/interrupt.h"

namespace keel::ctl {
namespace {

constexpr int kStoppingSignals[] = {SIGINT, SIGTERM, SIGQUIT};
constexpr int kPassedSignals[] = {SIGHUP, SIGUSR1, SIGUSR2};
constexpr int kWatchdogTickMs = 50;

std::atomic<unsigned> g_pending_signals = 0;  // Each pending signal is one bit.

void CatchSignal(int signal) {
  struct sigaction action = {};
  sigaction(signal, nullptr, &action);
  // SIGHUP stays ignored if nohup has started this process.
  if (signal == SIGHUP && action.sa_handler == SIG_IGN) return;
  action = {};
  action.sa_handler = [](int caught) { g_pending_signals |= 1U << caught; };
  action.sa_flags = SA_RESTART;
  sigaction(signal, &action, nullptr);
}

bool TakeSignal(int signal) { return (g_pending_signals.fetch_and(~(1U << signal)) >> signal & 1U) != 0; }

// Starts a watchdog process that ends a process group when keelctl dies. The kernel's parent-death signal would reach
// only the group's leader, which may ignore it.
class GroupWatchdog {
 public:
  GroupWatchdog(pid_t group, absl::Duration grace) {
    int ends[2];
    if (pipe2(ends, O_CLOEXEC) != 0) return;
    pid_ = fork();
    if (pid_ == 0) Watch(ends[0], ends[1], group, absl::ToInt64Milliseconds(grace));
    close(ends[0]);
    lifeline_ = ends[1];
  }
  ~GroupWatchdog() {
    if (pid_ > 0 && kill(pid_, SIGKILL) == 0) waitpid(pid_, nullptr, 0);
    if (lifeline_ >= 0) close(lifeline_);
  }
  GroupWatchdog(const GroupWatchdog&) = delete;
  GroupWatchdog& operator=(const GroupWatchdog&) = delete;

 private:
  // This runs in a fork of a threaded process, so it may only make system calls.
  [[noreturn]] static void Watch(int read_end, int write_end, pid_t group, int64_t grace_ms) {
    sigset_t all;
    sigfillset(&all);
    sigprocmask(SIG_BLOCK, &all, nullptr);
    setsid();
    prctl(PR_SET_NAME, "keel-watchdog");
    close(write_end);
    dup2(read_end, STDIN_FILENO);
    syscall(SYS_close_range, 1U, ~0U, 0U);
    char byte = 0;
    while (read(STDIN_FILENO, &byte, 1) < 0 && errno == EINTR) {
    }
    for (int signal = SIGTERM; grace_ms > 0; grace_ms -= kWatchdogTickMs, signal = 0) {
      if (kill(-group, signal) != 0) _exit(0);
      poll(nullptr, 0, kWatchdogTickMs);
    }
    kill(-group, SIGKILL);
    _exit(0);
  }

  pid_t pid_ = -1;
  int lifeline_ = -1;
};

// Decides a few times a second whether to leave the program running, signal it or kill it. Owned by one thread.
class ServiceSupervisor {
 public:
  explicit ServiceSupervisor(const ServiceProcess& process) : process_(process) {}

  void OnStart(pid_t pid) {
    pid_ = pid;
    watchdog_.emplace(pid, process_.grace);
    process_.on_start(pid);
    process_.announce();
  }
  void OnExit() {
    has_exited_ = true;
    process_.withdraw();
  }

  Verdict Ask() {
    if (pid_ == 0 || Clock::Real().Now() >= kill_at_) return Verdict::kKill;  // A pid of 0 means that exec failed.
    if (has_exited_) return Verdict::kEnd;  // Ends any children that the program has left running.
    for (const int signal : kPassedSignals) {
      if (TakeSignal(signal)) kill(pid_, signal);
    }
    for (const int signal : kStoppingSignals) {
      if (!TakeSignal(signal)) continue;
      process_.on_interrupt();
      BeginStop(signal);
    }
    if (!is_stopping_ && process_.must_stop()) BeginStop(SIGTERM);
    if (const absl::Time now = Clock::Real().Now(); now >= signal_at_) {
      kill(-pid_, signal_);
      signal_at_ = absl::InfiniteFuture();
      kill_at_ = std::min(kill_at_, now + process_.grace);
    }
    return Verdict::kRun;
  }

 private:
  // Deregisters the instance, and schedules `signal` for after the drain time. A second call skips that wait.
  void BeginStop(int signal) {
    process_.withdraw();
    signal_ = signal;
    signal_at_ = Clock::Real().Now() + (is_stopping_ ? absl::ZeroDuration() : process_.drain);
    is_stopping_ = true;
  }

  const ServiceProcess& process_;
  pid_t pid_ = 0;
  std::optional<GroupWatchdog> watchdog_;
  bool has_exited_ = false;
  bool is_stopping_ = false;
  int signal_ = 0;
  absl::Time signal_at_ = absl::InfiniteFuture();
  absl::Time kill_at_ = absl::InfiniteFuture();
};

}  // namespace

absl::StatusOr<int> RunServiceProcess(const ServiceProcess& process) {
  if (process.argv.empty()) {
    Interrupt::Install();
    process.announce();
    while (!process.must_stop() && !Interrupt::Wait(absl::Seconds(1))) {
    }
    process.withdraw();
    return 0;
  }
  for (const int signal : kStoppingSignals) CatchSignal(signal);
  for (const int signal : kPassedSignals) CatchSignal(signal);
  ServiceSupervisor supervisor(process);
  KEEL_ASSIGN_OR_RETURN(const CommandEnd end,
                        RunChildCommand(process.argv, {}, [&] { return supervisor.Ask(); }, process.grace,
                                        {.is_detached = true,
                                         .on_start = [&](pid_t pid) { supervisor.OnStart(pid); },
                                         .on_exit = [&] { supervisor.OnExit(); }}));
  return end.signal != 0 ? 128 + end.signal : end.exit_code;
}

}  // namespace keel::ctl
