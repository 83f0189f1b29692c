#pragma once

#include <atomic>
#include <map>
#include <memory>
#include <string>
#include <vector>
#include "absl/status/statusor.h"
#include "absl/synchronization/mutex.h"
#include "server/store/rights/needs.h"
#include "storage/state/namespace_book.h"
#include "storage/state/state_store.h"

namespace keel::server {

// Estimates the size of one namespace's uncompacted history from a running total of overwritten and deleted bytes.
class HistoryEstimate {
 public:
  // Records a sample: `superseded` bytes had been overwritten or deleted by `revision`. `compacted` is the compact
  // revision.
  void Observe(int64_t superseded, int64_t revision, int64_t compacted);
  // Returns the bytes of history, given the current count of superseded bytes.
  int64_t Bytes(int64_t superseded) const { return superseded - compacted_bytes_; }
  int64_t last_observed() const { return samples_.back().superseded; }

 private:
  struct Sample {
    int64_t revision = 0;
    int64_t superseded = 0;
  };

  std::vector<Sample> samples_ = {Sample()};
  int64_t compacted_ = 0;
  int64_t compacted_bytes_ = 0;
};

// Keeps one namespace's history from filling the store. Once the store is three quarters full, puts are refused in a
// namespace that has more history than the store has free space. Each member decides by itself, before it proposes.
// Thread-safe.
class HistoryShares {
 public:
  // Updates the history estimates. Call it several times a second. `limit_bytes` is the store's size limit.
  void Refresh(const storage::StateStore& store, int64_t in_use_bytes, int64_t limit_bytes);

  // Admits a write and returns a handle, or fails with OverLimitError(). The request counts as history until the handle
  // is destroyed, so that concurrent requests cannot exceed the limit together.
  absl::StatusOr<std::shared_ptr<void>> Admit(const storage::StateStore& store, const storage::NamespaceBook& book,
                                              const Needs& needs, int64_t request_bytes);
  bool Refuses(const storage::StateStore& store, const std::string& prefix);

 private:
  struct Account {
    HistoryEstimate history;
    std::atomic<int64_t> bytes_in_flight{0};
  };

  const std::shared_ptr<Account>& AccountOf(const std::string& prefix) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  // Returns the bytes by which the namespace's history exceeds its allowance. Puts are refused if this is positive.
  int64_t Excess(const storage::StateStore& store, const std::string& prefix) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);

  absl::Mutex mu_;
  int64_t in_use_bytes_ ABSL_GUARDED_BY(mu_) = 0;
  int64_t limit_bytes_ ABSL_GUARDED_BY(mu_) = 0;
  std::map<std::string, std::shared_ptr<Account>> accounts_ ABSL_GUARDED_BY(mu_);
};

}  // namespace keel::server
