#include "server/upkeep/archive/shell/shell_command.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "base/clock.h"
#include "base/status_macros.h"
#include "base/string_view.h"
#include "storage/disk.h"

namespace keel::server::archive {
namespace {

constexpr size_t kOutputBytesKept = 1000;
constexpr int kWaitSliceMs = 10;

// This uses posix_spawn, because fork would stall the member while it copies the page tables.
absl::StatusOr<pid_t> SpawnShell(const ShellCommand& command, int output_fd) {
  posix_spawn_file_actions_t actions;
  posix_spawn_file_actions_init(&actions);
  posix_spawn_file_actions_adddup2(&actions, command.stdout_fd >= 0 ? command.stdout_fd : output_fd, STDOUT_FILENO);
  posix_spawn_file_actions_adddup2(&actions, output_fd, STDERR_FILENO);
  posix_spawn_file_actions_addopen(&actions, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
  // Closes inherited descriptors, so that a command that outlives a killed member does not hold its ports or lock.
  posix_spawn_file_actions_addclosefrom_np(&actions, STDERR_FILENO + 1);
  posix_spawn_file_actions_addchdir_np(&actions, command.working_dir.c_str());

  posix_spawnattr_t attributes;
  posix_spawnattr_init(&attributes);
  sigset_t signals;
  sigemptyset(&signals);
  posix_spawnattr_setsigmask(&attributes, &signals);
  sigfillset(&signals);
  posix_spawnattr_setsigdefault(&attributes, &signals);
  posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETPGROUP | POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF);

  std::string shell = "sh";
  std::string option = "-c";
  std::string text = command.text;
  char* const argv[] = {shell.data(), option.data(), text.data(), nullptr};
  pid_t pid = 0;
  const int error = posix_spawn(&pid, "/bin/sh", &actions, &attributes, argv, environ);
  posix_spawnattr_destroy(&attributes);
  posix_spawn_file_actions_destroy(&actions);
  if (error != 0) return storage::ErrnoStatus(error, "start /bin/sh");
  return pid;
}

// Waits at most `wait_ms` for output and keeps its tail in `output`. Disables `source` at end of file.
void CollectOutput(pollfd* source, int wait_ms, std::string* output) {
  if (poll(source, 1, wait_ms) <= 0) return;
  char buffer[64 << 10];  // The buffer is as large as a pipe's.
  const ssize_t got = read(source->fd, buffer, sizeof buffer);
  if (got == 0) source->fd = -1;
  if (got <= 0) return;
  output->append(buffer, static_cast<size_t>(got));
  if (output->size() > kOutputBytesKept) output->erase(0, output->size() - kOutputBytesKept);
}

absl::Status CommandFailed(const ShellCommand& command, const std::string& how, const std::string& output) {
  const absl::string_view said = absl::StripAsciiWhitespace(output);
  return absl::UnavailableError(absl::StrCat(command.name, " ", how, said.empty() ? "" : ": ", said));
}

}  // namespace

absl::StatusOr<std::string> ExpandCommand(std::string_view pattern, std::string_view path, std::string_view name) {
  std::string command;
  for (size_t percent = pattern.find('%'); percent != std::string_view::npos; percent = pattern.find('%')) {
    const std::string_view placeholder = pattern.substr(percent, 2);
    if (placeholder != "%p" && placeholder != "%f" && placeholder != "%%") {
      return absl::InvalidArgumentError(
          absl::StrCat("--archive-command contains '", ToAbsl(placeholder),
                       "'; write %p for the path of the file, %f for its name and %% for a percent sign"));
    }
    command.append(pattern.substr(0, percent));
    command.append(placeholder == "%p" ? path : placeholder == "%f" ? name : "%");
    pattern.remove_prefix(percent + 2);
  }
  return command.append(pattern);
}

absl::Status RunShellCommand(const ShellCommand& command, const std::atomic<bool>& cancelled) {
  int ends[2];
  if (pipe2(ends, O_CLOEXEC) != 0) return storage::ErrnoStatus(errno, "make a pipe for the archive command");
  const absl::Cleanup close_output = [&ends] { close(ends[0]); };
  const absl::StatusOr<pid_t> spawned = SpawnShell(command, ends[1]);
  close(ends[1]);
  KEEL_ASSIGN_OR_RETURN(const pid_t pid, spawned);

  const absl::Time deadline = Clock::Real().Now() + command.timeout;
  pollfd source{.fd = ends[0], .events = POLLIN, .revents = 0};
  std::string output;
  std::string killed;
  int status = 0;
  while (true) {
    CollectOutput(&source, source.fd < 0 ? 1 : kWaitSliceMs, &output);
    const pid_t ended = waitpid(pid, &status, WNOHANG);
    if (ended == pid) break;
    if (ended < 0 && errno != EINTR) return storage::ErrnoStatus(errno, "wait for the archive command");
    if (killed.empty() && (cancelled || Clock::Real().Now() >= deadline)) {
      killed = cancelled ? "was killed because the member stops"
                         : absl::StrCat("was killed after ", absl::FormatDuration(command.timeout));
      kill(-pid, SIGKILL);
    }
  }
  CollectOutput(&source, 0, &output);
  if (WIFEXITED(status) && WEXITSTATUS(status) == 0) return absl::OkStatus();
  if (WIFEXITED(status)) return CommandFailed(command, absl::StrCat("ended with status ", WEXITSTATUS(status)), output);
  // Kills the process group, so that the shell's children do not overlap with the next attempt.
  kill(-pid, SIGKILL);
  return CommandFailed(command, killed.empty() ? absl::StrCat("was ended by signal ", WTERMSIG(status)) : killed,
                       output);
}

}  // namespace keel::server::archive
