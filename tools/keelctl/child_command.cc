#include "tools/keelctl/child_command.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <utility>

#include "absl/strings/str_cat.h"
#include "base/clock.h"

namespace keel::ctl {
namespace {

constexpr int kAskEveryMs = 50;

std::vector<char*> Pointers(const std::vector<std::string>& strings) {
  std::vector<char*> pointers;
  for (const std::string& each : strings) pointers.push_back(const_cast<char*>(each.c_str()));
  return pointers;
}

// The terminal belongs to one process group. Handing it over sends SIGTTOU to those in the background; not to us.
void GiveTerminalTo(pid_t group) {
  struct sigaction ignore = {};
  struct sigaction before = {};
  ignore.sa_handler = SIG_IGN;
  sigaction(SIGTTOU, &ignore, &before);
  tcsetpgrp(STDIN_FILENO, group);
  sigaction(SIGTTOU, &before, nullptr);
}

// In the child, between fork and exec: only calls that are allowed there. Writes errno to `report` and does not return.
[[noreturn]] void Become(char* const* argv, char* const* environment, pid_t parent, int report,
                         const ChildOptions& options) {
  options.is_detached ? setsid() : setpgid(0, 0);
  if (options.output_fd >= 0) {
    dup2(open("/dev/null", O_RDONLY | O_CLOEXEC), STDIN_FILENO);
    dup2(options.output_fd, STDOUT_FILENO);
    dup2(options.output_fd, STDERR_FILENO);
  }
  prctl(PR_SET_PDEATHSIG, SIGTERM);
  for (const int signal : {SIGINT, SIGTERM, SIGTTOU}) ::signal(signal, SIG_DFL);
  struct sigaction hangup = {};
  sigaction(SIGHUP, nullptr, &hangup);
  if (hangup.sa_handler != SIG_IGN) ::signal(SIGHUP, SIG_DFL);  // What nohup has set is for the command too.
  if (getppid() == parent) execvpe(argv[0], argv, environment);
  const int error = errno;
  [[maybe_unused]] const ssize_t n = write(report, &error, sizeof error);
  _exit(127);
}

// Reaps who has ended of the group. REQUIRES: its orphans are this process's children.
bool AnybodyLeftOf(pid_t group) {
  pid_t ended = 0;
  do {
    ended = waitpid(-group, nullptr, WNOHANG);
  } while (ended > 0);
  return ended == 0;
}

// Reaps the ended orphans of a command that still runs; a command that runs for months would pile them up.
void ReapOrphansOf(pid_t command) {
  while (true) {
    siginfo_t info = {};
    waitid(P_PGID, static_cast<id_t>(command), &info, WEXITED | WNOHANG | WNOWAIT);
    if (info.si_pid == 0 || info.si_pid == command) return;
    waitpid(info.si_pid, nullptr, WNOHANG);
  }
}

}  // namespace

absl::StatusOr<CommandEnd> RunChildCommand(const std::vector<std::string>& argv,
                                           const std::vector<std::string>& environment,
                                           const std::function<Verdict()>& verdict, absl::Duration grace,
                                           const ChildOptions& options) {
  std::vector<char*> args = Pointers(argv);
  args.push_back(nullptr);
  std::vector<char*> env;
  for (char** e = environ; *e != nullptr; ++e) env.push_back(*e);
  const std::vector<char*> more = Pointers(environment);
  env.insert(env.end(), more.begin(), more.end());
  env.push_back(nullptr);

  int report[2];
  if (pipe2(report, O_CLOEXEC) != 0) return absl::ResourceExhaustedError(absl::StrCat("pipe: ", strerror(errno)));
  bool foreground = !options.is_detached && isatty(STDIN_FILENO) == 1 && tcgetpgrp(STDIN_FILENO) == getpgrp();
  if (verdict != nullptr) prctl(PR_SET_CHILD_SUBREAPER, 1);  // Orphans of the command become our children.
  const pid_t parent = getpid();
  const pid_t pid = fork();
  if (pid < 0) return absl::ResourceExhaustedError(absl::StrCat("fork: ", strerror(errno)));
  if (pid == 0) Become(args.data(), env.data(), parent, report[1], options);
  if (!options.is_detached) setpgid(pid, pid);  // Also done by the child; whoever is first.
  close(report[1]);
  if (foreground) GiveTerminalTo(pid);
  const auto take_terminal_back = [&] {
    if (std::exchange(foreground, false)) GiveTerminalTo(getpgrp());
  };
  int error = 0;
  const bool failed = read(report[0], &error, sizeof error) == static_cast<ssize_t>(sizeof error);
  close(report[0]);
  if (!failed && options.on_start != nullptr) options.on_start(pid);

  const int pidfd = static_cast<int>(syscall(SYS_pidfd_open, pid, 0));
  CommandEnd end;
  bool asked_to_end = false;
  absl::Time kill_at = absl::InfiniteFuture();
  // False: who must be gone by now may not be signalled.
  const auto execute = [&](Verdict now) {
    if (now == Verdict::kRun) return true;
    asked_to_end = true;
    if (now == Verdict::kEnd && kill_at == absl::InfiniteFuture()) {
      kill_at = Clock::Real().Now() + grace;
      kill(-pid, SIGTERM);
    }
    if (now == Verdict::kEnd && Clock::Real().Now() < kill_at) return true;
    return kill(-pid, SIGKILL) == 0 || errno != EPERM;
  };
  bool runs = true;
  pollfd wait = {.fd = pidfd, .events = POLLIN, .revents = 0};
  // What the command leaves behind may be its work still, such as the end of a pipe that it has written into.
  while (runs || (verdict != nullptr && AnybodyLeftOf(pid))) {
    poll(&wait, 1, kAskEveryMs);
    if (runs && verdict != nullptr) ReapOrphansOf(pid);
    int status = 0;
    const pid_t ended = runs ? waitpid(pid, &status, WNOHANG) : 0;
    if (ended == pid || (ended < 0 && errno != EINTR)) {
      runs = false;
      wait.fd = -1;  // Which poll() passes over.
      end.by_itself = !asked_to_end;
      if (WIFEXITED(status)) end.exit_code = WEXITSTATUS(status);
      if (WIFSIGNALED(status)) end.signal = WTERMSIG(status);
      if (options.on_exit != nullptr) options.on_exit();
      take_terminal_back();  // Ctrl-C is for this process again, which then ends the others.
      if (verdict != nullptr) signal(SIGTSTP, SIG_IGN);  // Nobody would watch over them while it is stopped.
    } else if (verdict != nullptr && !execute(verdict())) {
      end.all_ended = false;
      break;
    }
  }
  if (pidfd >= 0) close(pidfd);
  take_terminal_back();
  if (failed) {
    return absl::NotFoundError(absl::StrCat(
        "exec: \"", argv[0], "\": ", error == ENOENT ? "executable file not found in $PATH" : strerror(error)));
  }
  return end;
}

}  // namespace keel::ctl
