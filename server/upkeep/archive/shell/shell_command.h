#pragma once

// Runs the operator's --archive-command.

#include <atomic>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"

namespace keel::server::archive {

// Replaces %p with `path`, %f with `name` and %% with %. Any other % is kInvalidArgument.
absl::StatusOr<std::string> ExpandCommand(std::string_view pattern, std::string_view path, std::string_view name);

struct ShellCommand {
  std::string text;
  std::string working_dir;
  absl::Duration timeout;
  std::string name = "the archive command";  // Errors call the command so.
  int stdout_fd = -1;                        // If set, the standard output goes there, and into no error.
};

// Runs the command with /bin/sh in a new process group, without inheriting file descriptors. Returns OK if it exits
// with status 0. An error includes the exit status or signal and the end of the output, but not the command, which may
// contain a secret. The group is killed on timeout or when `cancelled` becomes true.
absl::Status RunShellCommand(const ShellCommand& command, const std::atomic<bool>& cancelled);

}  // namespace keel::server::archive
