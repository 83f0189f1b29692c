#pragma once

#include <atomic>
#include "absl/status/status.h"
#include "server/store/guard/request_guard.h"

namespace keel::server {

// Says which requests must wait after a restore or a recovery (server/member/restore/README.md). Thread-safe.
class RollbackGate {
 public:
  // While a rollback is due, clients must neither see nor use the revisions and leases that it is going to end.
  void set_is_due(bool is_due) { is_due_ = is_due; }
  bool is_due() const { return is_due_; }

  // Returns why the request cannot run yet, or OK.
  absl::Status Check(const RequestTerms& terms, const storage::StateStore& state) const;

 private:
  std::atomic<bool> is_due_ = false;
};

}  // namespace keel::server
