#pragma once

// The operator's --archive-command.

#include <atomic>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"

namespace keel::server::archive {

// `pattern` with `path` for %p, `name` for %f and % for %%. kInvalidArgument: any other %.
absl::StatusOr<std::string> ExpandCommand(std::string_view pattern, std::string_view path, std::string_view name);

struct ShellCommand {
  std::string text;
  std::string working_dir;
  absl::Duration timeout;
};

// Runs the command by /bin/sh, in a process group of its own and without this process's files. OK only for exit status
// 0; an error has the status or signal and the end of the output, but not the command, which may hold a secret. At the
// timeout, or once `cancelled` is true, the group is killed.
absl::Status RunShellCommand(const ShellCommand& command, const std::atomic<bool>& cancelled);

}  // namespace keel::server::archive
