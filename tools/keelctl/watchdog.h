#pragma once

#include <sys/types.h>

#include <memory>
#include "absl/status/statusor.h"
#include "absl/time/time.h"

namespace keel::ctl {

// A process that kills a process group at a deadline, also if keelctl has been stopped or killed. The destructor ends
// that process.
class Watchdog {
 public:
  static absl::StatusOr<std::unique_ptr<Watchdog>> Start();
  ~Watchdog();

  // The time on the watchdog's clock, which goes on while the machine is suspended.
  static absl::Duration Now();
  void SetDeadline(absl::Duration deadline);
  // REQUIRES: there is a deadline.
  void Guard(pid_t group);
  bool has_fired() const;

 private:
  struct Shared;

  explicit Watchdog(Shared* shared) : shared_(shared) {}
  [[noreturn]] void Run(pid_t parent);

  Shared* const shared_;
  pid_t process_ = -1;
};

}  // namespace keel::ctl
