#pragma once

// The processes of `keelctl config run`: the program, and the commands that check or announce a release.

#include <sys/types.h>

#include <atomic>
#include <functional>
#include <string>
#include <thread>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/synchronization/mutex.h"
#include "absl/time/time.h"

namespace keel::ctl {

// Runs a program in the background as RunServiceProcess() does, and can start it again. Owned by one thread.
class ConfiguredProgram {
 public:
  ConfiguredProgram(std::vector<std::string> argv, absl::Duration grace);
  ~ConfiguredProgram() { Stop(); }

  // Ends the program if it runs, and starts it unless keelctl is to end. Returns once it runs or has failed to.
  void Restart();
  void Signal(int signal);
  // Ends the program's process group if it still runs, and returns the result of RunServiceProcess().
  absl::StatusOr<int> Join();

  pid_t pid() const;  // 0 unless the program runs and has not been asked to stop.
  bool was_started() const { return started_at_ != absl::InfinitePast(); }
  bool has_ended() const { return was_started() && pid() == 0; }
  absl::Time started_at() const { return started_at_; }
  bool is_interrupted() const { return is_interrupted_; }  // A signal has told keelctl to end.

 private:
  void Stop();
  void SetPid(pid_t pid);

  const std::vector<std::string> argv_;
  const absl::Duration grace_;
  absl::Time started_at_ = absl::InfinitePast();
  std::atomic<bool> must_stop_ = false;
  std::atomic<bool> is_interrupted_ = false;
  absl::StatusOr<int> result_ = 0;  // It belongs to the thread until that is joined.

  mutable absl::Mutex mu_;
  pid_t pid_ ABSL_GUARDED_BY(mu_) = 0;
  bool is_launched_ ABSL_GUARDED_BY(mu_) = false;
  std::thread thread_;
};

// Runs a shell command. If it fails or outlasts `timeout`, the error names `flag` and has the end of its output.
absl::Status RunConfigHook(const char* flag, const std::string& command, const std::vector<std::string>& environment,
                           absl::Duration timeout, const std::function<bool()>& must_stop);

}  // namespace keel::ctl
