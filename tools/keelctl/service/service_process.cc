#include "tools/keelctl/service/service_process.h"

#include <signal.h>

#include <algorithm>
#include <atomic>

#include "base/clock.h"
#include "base/status_macros.h"
#include "tools/keelctl/child_command.h"
#include "tools/keelctl/interrupt.h"
#include "tools/keelctl/watchdog.h"

namespace keel::ctl {
namespace {

constexpr int kStoppingSignals[] = {SIGINT, SIGTERM, SIGQUIT};
constexpr int kPassedSignals[] = {SIGHUP, SIGUSR1, SIGUSR2};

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

// Decides a few times a second whether to leave the program running, signal it or kill it. Owned by one thread.
class ServiceSupervisor {
 public:
  explicit ServiceSupervisor(const ServiceProcess& process) : process_(process) {}

  void OnStart(pid_t pid) {
    pid_ = pid;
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
  KEEL_ASSIGN_OR_RETURN(const std::unique_ptr<Watchdog> watchdog, Watchdog::Start(process.grace));
  const auto on_start = [&](pid_t pid) {
    watchdog->Guard(pid);
    supervisor.OnStart(pid);
  };
  KEEL_ASSIGN_OR_RETURN(
      const CommandEnd end,
      RunChildCommand(process.argv, {}, [&] { return supervisor.Ask(); }, process.grace,
                      {.is_detached = true, .on_start = on_start, .on_exit = [&] { supervisor.OnExit(); }}));
  return end.signal != 0 ? 128 + end.signal : end.exit_code;
}

}  // namespace keel::ctl
