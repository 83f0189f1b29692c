#include "tools/keelctl/config/config_program.h"

#include <signal.h>
#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "base/clock.h"
#include "base/status_macros.h"
#include "tools/keelctl/child_command.h"
#include "tools/keelctl/service/service_process.h"

namespace keel::ctl {
namespace {

constexpr off_t kHookOutputBytesMax = 16 << 20;
constexpr off_t kHookTailBytes = 500;

}  // namespace

ConfiguredProgram::ConfiguredProgram(std::vector<std::string> argv, absl::Duration grace)
    : argv_(std::move(argv)), grace_(grace) {}

void ConfiguredProgram::Restart() {
  Stop();
  if (is_interrupted_) return;
  must_stop_ = false;
  absl::MutexLock lock(&mu_);
  is_launched_ = false;
  thread_ = std::thread([this] {
    result_ = RunServiceProcess({.argv = argv_,
                                 .drain = absl::ZeroDuration(),
                                 .grace = grace_,
                                 .announce = [] {},
                                 .withdraw = [this] { SetPid(0); },
                                 .must_stop = [this] { return must_stop_.load(); },
                                 .on_start = [this](pid_t pid) { SetPid(pid); },
                                 .on_interrupt = [this] { is_interrupted_ = true; }});
    SetPid(0);
  });
  mu_.Await(absl::Condition(&is_launched_));
  started_at_ = Clock::Real().Now();
}

void ConfiguredProgram::Signal(int signal) {
  absl::MutexLock lock(&mu_);
  if (pid_ != 0) kill(pid_, signal);
}

absl::StatusOr<int> ConfiguredProgram::Join() {
  Stop();
  return result_;
}

pid_t ConfiguredProgram::pid() const {
  absl::MutexLock lock(&mu_);
  return pid_;
}

void ConfiguredProgram::Stop() {
  must_stop_ = true;
  if (thread_.joinable()) thread_.join();
}

void ConfiguredProgram::SetPid(pid_t pid) {
  absl::MutexLock lock(&mu_);
  pid_ = pid;
  is_launched_ = true;
}

absl::Status RunConfigHook(const char* flag, const std::string& command, const std::vector<std::string>& environment,
                           absl::Duration timeout, const std::function<bool()>& must_stop) {
  const int output = memfd_create("hook", MFD_CLOEXEC);
  if (output < 0) return absl::ErrnoToStatus(errno, flag);
  const absl::Cleanup closer = [output] { close(output); };
  const absl::Time deadline = Clock::Real().Now() + timeout;
  const auto printed = [output] { return lseek(output, 0, SEEK_CUR); };
  const auto verdict = [&] {
    return must_stop() || Clock::Real().Now() >= deadline || printed() > kHookOutputBytesMax ? Verdict::kKill
                                                                                             : Verdict::kRun;
  };
  KEEL_ASSIGN_OR_RETURN(const CommandEnd end,
                        RunChildCommand({"/bin/sh", "-c", command}, environment, verdict, absl::ZeroDuration(),
                                        {.is_detached = true, .output_fd = output}));
  if (end.by_itself && end.exit_code == 0) return absl::OkStatus();
  if (printed() > kHookOutputBytesMax) return absl::AbortedError(absl::StrCat(flag, " printed more than 16 MiB"));
  std::string tail(kHookTailBytes, '\0');
  const ssize_t size = pread(output, tail.data(), tail.size(), std::max<off_t>(printed() - kHookTailBytes, 0));
  tail.resize(static_cast<size_t>(std::max<ssize_t>(size, 0)));
  std::ranges::replace(tail, '\n', ' ');
  absl::RemoveExtraAsciiWhitespace(&tail);
  const std::string how = end.by_itself ? absl::StrCat(" ended with status ", end.exit_code)
                                        : " did not end within " + absl::FormatDuration(timeout);
  return absl::AbortedError(absl::StrCat(flag, how, tail.empty() ? "" : ": ", tail));
}

}  // namespace keel::ctl
