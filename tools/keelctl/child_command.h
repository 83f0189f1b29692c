#pragma once

// Runs a user's command: under a lock, for an event, as a service or as its check.

#include <sys/types.h>

#include <functional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"

namespace keel::ctl {

// What is to become of a command that runs.
enum class Verdict {
  kRun,
  kEnd,   // SIGTERM, and after the grace SIGKILL.
  kKill,  // SIGKILL.
};

struct CommandEnd {
  int exit_code = 255;     // 255 also when a signal ended it.
  bool by_itself = false;  // Before a verdict other than kRun.
  bool all_ended = true;   // False: what was to end may not be signalled, as under sudo, and goes on.
  int signal = 0;          // That ended it; 0: none.
};

struct ChildOptions {
  // The command gets a session of its own instead of the terminal, so that Ctrl-C reaches this process.
  bool is_detached = false;
  int output_fd = -1;  // Takes stdout and stderr, and stdin is empty; -1: all three are this process's.
  std::function<void(pid_t)> on_start = nullptr;  // The id is also that of the process group.
  std::function<void()> on_exit = nullptr;        // Of the command itself; others of its group may still run.
};

// With this process's input, output and environment plus `environment` ("NAME=value"). kNotFound: it cannot be
// executed. It has a process group of its own, in the foreground if this one was, and gets SIGTERM when this process
// dies. With a `verdict`, which is asked a few times a second, this returns when everything in the group has ended, and
// signals go to the whole group; without, when the command has.
absl::StatusOr<CommandEnd> RunChildCommand(const std::vector<std::string>& argv,
                                           const std::vector<std::string>& environment,
                                           const std::function<Verdict()>& verdict = nullptr,
                                           absl::Duration grace = absl::ZeroDuration(),
                                           const ChildOptions& options = {});

}  // namespace keel::ctl
