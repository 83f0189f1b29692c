#pragma once

#include <functional>
#include <memory>
#include <string>
#include "absl/status/statusor.h"
#include "base/job.h"
#include "server/member/config.h"
#include "server/member/joining/join_file.h"
#include "server/member/joining/waiting_log.h"
#include "server/store/store.h"

namespace keel::server {

// Returns the hash of the password in --root-password-file, or an empty string without that flag.
absl::StatusOr<std::string> HashRootPassword(const Config& config, int bcrypt_cost);

// Keeps clients away from a new cluster until it has all its voters and, with --root-password-file, authentication.
// So no write is acknowledged by a single disk, and nobody gets in before root exists.
class Opening {
 public:
  // `root_hash` is from HashRootPassword(). `open` is called once: within this call if there is nothing to wait for.
  // The pointers must live until Stop().
  Opening(std::string root_hash, JoinFile* file, const Member* member, Store* store, std::function<void()> open,
          std::function<void(const std::string&)> on_obstacle);

  void Stop() { job_.Stop(); }

 private:
  absl::Duration Step();
  std::string AdvanceRoot();

  const std::string root_hash_;
  JoinFile& file_;
  const Member& member_;
  Store& store_;
  const std::function<void()> open_;
  const std::function<void(const std::string&)> on_obstacle_;  // It is called at each look that does not open.
  std::weak_ptr<bool> proposal_;                               // It expires when the last proposal has been answered.
  WaitingLog log_{"the member serves no clients yet"};
  Job job_{"opening", [this] { return Step(); }};
};

}  // namespace keel::server
