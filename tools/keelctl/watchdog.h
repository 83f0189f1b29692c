#pragma once

#include <sys/types.h>

#include <memory>
#include "absl/status/statusor.h"
#include "absl/time/time.h"

namespace keel::ctl {

// A process that ends a process group when keelctl cannot. The kernel's parent-death signal would reach only the
// group's leader, which may ignore it. The destructor ends the watchdog.
class Watchdog {
 public:
  // If keelctl dies, the group gets SIGTERM, and SIGKILL after `grace`.
  static absl::StatusOr<std::unique_ptr<Watchdog>> Start(absl::Duration grace);
  ~Watchdog();

  // The time on the watchdog's clock, which goes on while the machine is suspended.
  static absl::Duration Now();
  // The group gets SIGKILL at this time, also if keelctl is stopped or dead.
  void SetDeadline(absl::Duration deadline);
  void Guard(pid_t group);
  bool has_fired() const;

 private:
  struct Shared;

  explicit Watchdog(Shared* shared) : shared_(shared) {}
  [[noreturn]] void Run(pid_t parent, absl::Duration grace);

  Shared* const shared_;
  pid_t process_ = -1;
};

}  // namespace keel::ctl
