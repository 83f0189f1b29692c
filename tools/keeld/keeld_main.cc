// keeld: one member of a Keel cluster. Flags to configuration to Server; then signals.

#include <signal.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <exception>
#include <iostream>
#include <memory>
#include <optional>
#include <string>
#include <system_error>
#include <thread>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/synchronization/mutex.h"
#include "base/descriptor_limit.h"
#include "base/log.h"
#include "base/status_macros.h"
#include "certificate/pair_files.h"
#include "server/member/bootstrap.h"
#include "server/member/member_archive.h"
#include "server/member/server.h"
#include "server/member/start/drill_copy.h"
#include "server/member/start/force_claim.h"
#include "server/member/start_check.h"
#include "storage/volume_pin.h"
#include "tools/keeld/flags.h"
#include "tools/keeld/readiness.h"

namespace keel::keeld {
namespace {

constexpr int kExitFailure = 1;
constexpr int kExitUsage = 2;
constexpr int kExitArchiveDown = 3;  // --check found that the member could start, but not use its bucket.

// The line that tells why the process ends, whatever the log level is.
void LogFatal(const absl::Status& status) {
  Log(LogLevel::kFatal, __FILE__, __LINE__, "cannot go on", {{"error", std::string(status.message())}});
  FlushLog();
}

int Fail(const char* message, const absl::Status& status) {
  Log(LogLevel::kFatal, __FILE__, __LINE__, message, {{"error", std::string(status.message())}});
  FlushLog();
  return kExitFailure;
}

// Lets the limits of the process end it with their cause.
void NameLimits() {
  std::signal(SIGXFSZ, [](int) {});  // The write then fails with EFBIG. Commands would inherit SIG_IGN.
  // Any library may start a thread, so no call site can catch this exception.
  static const std::terminate_handler usual = std::set_terminate([] {
    try {
      if (std::current_exception() != nullptr) throw;
    } catch (const std::system_error& error) {
      if (error.code() == std::errc::resource_unavailable_try_again) {
        LogFatal(absl::ResourceExhaustedError(
            "the process cannot start a thread; raise its limit of processes or memory (ulimit -u, or TasksMax)"));
        _exit(kExitFailure);
      }
    } catch (...) {  // The usual handler describes it.
    }
    usual();
  });
}

sigset_t StopSignals() {
  sigset_t signals;
  sigemptyset(&signals);
  sigaddset(&signals, SIGTERM);
  sigaddset(&signals, SIGINT);
  return signals;
}

// Ends the process as the signal would have, so that whoever started it sees why; the first process of a container has
// no default action to fall back on.
int EndBy(int signal) {
  FlushLog();
  if (getpid() != 1) raise(signal);
  return 0;
}

// Waits for a signal to stop. One that comes before Serve() ends the process at once: nobody is served yet, and what is
// on the disk bears it.
class StopSignal {
 public:
  explicit StopSignal(const sigset_t& signals) {
    std::thread([this, signals] {
      int signal = 0;
      sigwait(&signals, &signal);
      ::signal(SIGTERM, SIG_DFL);
      ::signal(SIGINT, SIG_DFL);
      pthread_sigmask(SIG_UNBLOCK, &signals, nullptr);
      Note(signal);
      while (true) pause();  // This thread takes a second signal, which ends the process at once.
    }).detach();
  }
  void Serve() {
    absl::MutexLock lock(&mu_);
    serves_ = true;
  }
  void AskForRestart() {
    absl::MutexLock lock(&mu_);
    restarts_ = true;
  }
  // Returns the signal, or 0 after AskForRestart().
  int Wait() {
    absl::MutexLock lock(&mu_);
    mu_.Await(absl::Condition(this, &StopSignal::IsDue));
    return signal_;
  }
  // Call it once the member has stopped, which may take until it has saved its state. Returns the signal that has come
  // by then, or 0. From now on a signal ends the process at once, until the next Serve().
  int EndServing() {
    absl::MutexLock lock(&mu_);
    restarts_ = serves_ = false;
    return signal_;
  }

 private:
  void Note(int signal) {
    absl::MutexLock lock(&mu_);
    if (!serves_) _exit(EndBy(signal));
    signal_ = signal;
  }
  bool IsDue() const ABSL_SHARED_LOCKS_REQUIRED(mu_) { return signal_ != 0 || restarts_; }

  absl::Mutex mu_;
  bool serves_ ABSL_GUARDED_BY(mu_) = false;
  bool restarts_ ABSL_GUARDED_BY(mu_) = false;
  int signal_ ABSL_GUARDED_BY(mu_) = 0;
};

struct Ending {
  int code = 0;
  int signal = 0;  // If it is set, the process ends by this signal.
};

// Runs the member until it ends. Returns nullopt when it is to be started again.
std::optional<Ending> RunMember(const server::Config& config, StopSignal* stop) {
  auto server = server::Server::Start(config, [stop, &config](absl::Status status) {
    // Whatever has failed first, an exchanged volume is its cause, and the pin keeps the member from writing to it.
    if (const absl::Status pinned = storage::VolumePin::Check(config.data_dir); !pinned.ok()) {
      KEEL_LOG_ERROR("this member stops serving", {{"reason", std::string(pinned.message())}});
      return stop->AskForRestart();
    }
    if (status == server::RestartRequest()) return stop->AskForRestart();
    // A file that could not be opened leaves no doubt about what the disk holds.
    if (absl::StrContains(status.message(), std::strerror(EMFILE))) {
      KEEL_LOG_ERROR("this member stops serving", {{"reason", std::string(status.message())}});
      return stop->AskForRestart();
    }
    LogFatal(status);
    _exit(kExitFailure);  // Nothing may be written any more: what the disk holds is not known.
  });
  if (!server.ok() && server::IsRemovedError(server.status())) {
    KEEL_LOG_WARN("the member has been permanently removed from the cluster",
                  {{"error", std::string(server.status().message())}});
    FlushLog();
    return Ending();
  }
  if (!server.ok()) return Ending{.code = Fail("cannot start the member", server.status())};
  stop->Serve();
  (*server)->OnReady(NotifyReady);
  // Ends the wait below as a signal from outside does.
  static std::atomic<bool> removed{false};
  (*server)->OnRemoved([] {
    removed = true;
    kill(getpid(), SIGTERM);
  });

  if (const int signal = stop->Wait(); signal != 0 && !removed)
    KEEL_LOG_INFO("received signal; shutting down", {{"signal", strsignal(signal)}});
  (*server)->Stop();
  server->reset();
  const int signal = stop->EndServing();
  if (signal == 0) return std::nullopt;
  const sigset_t signals = StopSignals();
  pthread_sigmask(SIG_UNBLOCK, &signals, nullptr);  // EndBy() raises the signal in this thread.
  if (removed) {
    FlushLog();
    return Ending();
  }
  return Ending{.signal = signal};
}

int Run(CommandLine line) {
  NameLimits();
  if (const absl::Status outputs = server::CheckDrillsLogOutputs(line.config); !outputs.ok())
    return Fail("cannot start the member", outputs);
  const absl::Status log = ConfigureLog({.level = line.config.log_level,
                                         .format = line.config.log_format,
                                         .outputs = line.config.log_outputs,
                                         .rotation = line.config.log_rotation});
  if (!log.ok()) {
    server::SpendForce(line.config);
    return Fail("cannot open the log output", log);
  }
  for (const std::string& warning : line.warnings) KEEL_LOG_WARN(warning);
  if (!line.config.archive_command.empty())
    WarnIfWorldReadable(line.config.settings_file, "archive-command, and any credentials in it");
  // Before any thread starts, so that all inherit it and the signals come to who waits for them.
  const sigset_t signals = StopSignals();
  pthread_sigmask(SIG_BLOCK, &signals, nullptr);
  static auto* const stop = new StopSignal(signals);  // Its thread may outlive everything.
  RaiseDescriptorLimit();  // RocksDB keeps its files open, and every client takes a descriptor.

  std::unique_ptr<server::DrillCopy> drill;
  if (line.config.drill) {
    auto copy = server::DrillCopy::Make(line.config);
    if (!copy.ok()) return Fail("cannot start the member", copy.status());
    drill = *std::move(copy);
    KEEL_LOG_WARN("this is a drill: it serves a temporary copy of the data, and its writes end with the process",
                  {{"source", line.config.data_dir}, {"copy", drill->data_dir()}});
    line.config.data_dir = drill->data_dir();
  }
  while (true) {
    if (const std::optional<Ending> ending = RunMember(line.config, stop)) {
      drill.reset();
      return ending->signal != 0 ? EndBy(ending->signal) : ending->code;
    }
    server::AwaitFreeDescriptors();
    KEEL_LOG_INFO("restarting the member within its process");
    line.config.has_run = true;
  }
}

int Refuse(const absl::Status& status) {
  std::cerr << "keeld: " << std::string(status.message()) << "\n";
  return kExitFailure;
}

// A drill is checked on its copy, as it would be started.
absl::Status CheckDrill(server::Config config) {
  KEEL_RETURN_IF_ERROR(server::CheckDrillsLogOutputs(config));
  KEEL_ASSIGN_OR_RETURN(const std::unique_ptr<server::DrillCopy> copy, server::DrillCopy::Make(config));
  config.data_dir = copy->data_dir();
  return server::CheckStart(std::move(config));
}

int Check(const CommandLine& line) {
  for (const std::string& warning : line.warnings) std::cerr << "keeld: " << warning << "\n";
  const absl::Status status = line.config.drill ? CheckDrill(line.config) : server::CheckStart(line.config);
  if (!status.ok()) return Refuse(status);
  if (const absl::Status bucket = server::CheckArchiveBucket(line.config); !bucket.ok()) {
    Refuse(bucket);
    return kExitArchiveDown;
  }
  std::cout << "keeld: nothing speaks against a start with these settings\n";
  return 0;
}

int Main(int argc, char** argv) {
  // Its checks cost a lock per lock; the lock order is written at each mutex instead.
  absl::SetMutexDeadlockDetectionMode(absl::OnDeadlockCycle::kIgnore);
  const std::vector<std::string> args(argv + 1, argv + argc);
  auto line = ParseCommandLine(args, CurrentEnvironment());
  if (!line.ok()) {
    if (const std::optional<server::Config> salvaged = SalvageConfig(args, CurrentEnvironment())) {
      server::SpendForce(*salvaged);
      if (!salvaged->settings_file.empty() && !salvaged->drill) server::NoteUnreadSettings();
      FlushLog();
    }
    if (!absl::IsInvalidArgument(line.status())) {
      return AsksForCheck(args) ? Refuse(line.status()) : Fail("cannot read the configuration", line.status());
    }
    std::cerr << std::string(line.status().message()) << "\n" << ShortUsage();
    return kExitUsage;
  }
  switch (line->action) {
    case CommandLine::Action::kCheck:
      return Check(*line);
    case CommandLine::Action::kHelp:
      std::cout << HelpText();
      return 0;
    case CommandLine::Action::kVersion:
      std::cout << VersionText();
      return 0;
    case CommandLine::Action::kRun:
      return Run(*std::move(line));
  }
  return kExitFailure;
}

}  // namespace
}  // namespace keel::keeld

int main(int argc, char** argv) { return keel::keeld::Main(argc, argv); }
