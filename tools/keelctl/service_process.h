#pragma once

// Runs the program of `keelctl service run`, and passes signals on to it.

#include <functional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"

namespace keel::ctl {

struct ServiceProcess {
  std::vector<std::string> argv;   // Empty: there is no program, only the wait for a signal.
  absl::Duration drain;            // From the deregistration to the signal that stops the program.
  absl::Duration grace;            // From that signal to SIGKILL.
  std::function<void()> announce;  // Once the program has started.
  std::function<void()> withdraw;  // Before the program is stopped, or as soon as it has ended; perhaps both.
  std::function<bool()> must_stop;
};

// Returns the program's exit code, or 128 plus the signal that ended it, once its whole process group has ended.
// SIGINT, SIGTERM and SIGQUIT stop it; SIGHUP, SIGUSR1 and SIGUSR2 are only passed on. If this process is killed, a
// watchdog process ends the group. kNotFound: the program cannot be executed. Once per process.
absl::StatusOr<int> RunServiceProcess(const ServiceProcess& process);

}  // namespace keel::ctl
