#pragma once

#include <atomic>
#include <string_view>
#include "absl/status/status.h"
#include "proto/joining.pb.h"
#include "server/store/guard/request_guard.h"

namespace keel::server {

// Says which requests must wait after a restore or a recovery (server/member/restore/README.md), and which a crash
// would roll back. Thread-safe.
class RollbackGate {
 public:
  using IsLockKey = bool (*)(std::string_view key, int64_t lease);
  explicit RollbackGate(IsLockKey is_lock_key) : is_lock_key_(is_lock_key) {}

  // While a rollback is due, clients must neither see nor use the revisions and leases that it is going to end.
  void set_is_due(bool is_due) { is_due_ = is_due; }
  bool is_due() const { return is_due_; }
  // A member whose log is gone takes no writes, because it cannot tell whether the others still store them. Neither
  // does one whose state is gone, because the next flush would end the process, which may have the last copy of the
  // keys. The same holds for an only voter whose state is damaged.
  void set_lacks_files(bool lacks_files) { lacks_files_ = lacks_files; }
  bool lacks_files() const { return lacks_files_; }

  // Returns whether a past rollback can hold the request back, so that only a member that has caught up can check it.
  static bool ConcernsLock(const Needs& needs);
  // Returns why the request cannot run yet, or OK.
  absl::Status Check(const RequestTerms& terms, const storage::StateStore& state) const;

 private:
  bool HasEndedFence(const Needs& needs, const storage::StateStore& state, const joining::Rollback& last) const;

  const IsLockKey is_lock_key_;
  std::atomic<bool> is_due_ = false;
  std::atomic<bool> lacks_files_ = false;
};

}  // namespace keel::server
