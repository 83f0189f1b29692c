#pragma once

// Runs the program of `keelctl service run`, and passes signals on to it.

#include <sys/types.h>

#include <functional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"

namespace keel::ctl {

struct ServiceProcess {
  std::vector<std::string> argv;   // If empty, keelctl runs no program and only waits for a signal.
  absl::Duration drain;            // The time between deregistering and sending the stop signal.
  absl::Duration grace;            // The time between the stop signal and SIGKILL.
  std::function<void()> announce;  // Called once the program has started.
  // Called before the program is stopped and when it has ended, so it must be idempotent.
  std::function<void()> withdraw;
  std::function<bool()> must_stop;
  std::function<void(pid_t)> on_start = [](pid_t) {};
  std::function<void()> on_interrupt = [] {};  // Called before `withdraw` if a signal stops the program.
};

// Runs the program until its whole process group has ended, and returns its exit code, or 128 plus the fatal signal.
// SIGINT, SIGTERM and SIGQUIT stop it; SIGHUP, SIGUSR1 and SIGUSR2 are only forwarded. If this process is killed, a
// watchdog ends the group. Returns kNotFound if the program cannot be executed. Calls must not overlap.
absl::StatusOr<int> RunServiceProcess(const ServiceProcess& process);

}  // namespace keel::ctl
