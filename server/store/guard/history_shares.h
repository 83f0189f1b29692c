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

// Estimates how much history one namespace has, from a running count of the bytes that its changes have superseded.
class HistoryEstimate {
 public:
  // Notes that the count was `superseded` at `revision`, and that the history before `compacted` is gone.
  void Observe(int64_t superseded, int64_t revision, int64_t compacted);
  // Returns the bytes of history for a later value of the count.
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
  // The owner calls it several times a second. `limit_bytes` is Member::SizeLimit().
  void Refresh(const storage::StateStore& store, int64_t in_use_bytes, int64_t limit_bytes);

  // Returns OverLimitError(), or a handle. The request counts as history until the handle is destroyed, so that many
  // requests at once cannot pass the bound together.
  absl::StatusOr<std::shared_ptr<void>> Admit(const storage::StateStore& store, const storage::NamespaceBook& book,
                                              const Needs& needs, int64_t request_bytes);
  bool Refuses(const storage::StateStore& store, const std::string& prefix);

 private:
  struct Account {
    HistoryEstimate history;
    std::atomic<int64_t> bytes_in_flight{0};
  };

  const std::shared_ptr<Account>& AccountOf(const std::string& prefix) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  // Returns a positive number if the namespace's puts are refused.
  int64_t Excess(const storage::StateStore& store, const std::string& prefix) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);

  absl::Mutex mu_;
  int64_t in_use_bytes_ ABSL_GUARDED_BY(mu_) = 0;
  int64_t limit_bytes_ ABSL_GUARDED_BY(mu_) = 0;
  std::map<std::string, std::shared_ptr<Account>> accounts_ ABSL_GUARDED_BY(mu_);
};

}  // namespace keel::server
