#pragma once

#include <deque>
#include <map>
#include <string>
#include "absl/synchronization/mutex.h"
#include "base/job.h"
#include "server/layers/discovery/model/public_records.h"
#include "server/store/store.h"

namespace keel::server::eureka {

// Remembers which instances have come, changed or gone in the last three minutes, for apps/delta. The store cannot
// tell, because its history may be compacted. After a start every instance counts as changed. Thread-safe.
class RecentChanges {
 public:
  struct Entry {
    std::string key;  // The catalog key, whose rights apply.
    std::string id;   // As CatalogId() makes it.
    std::string status;
    consul::Listing listing;
    int64_t revision = 0;
    absl::Time changed_at;
    std::string_view action;  // Eureka's actionType. It is empty once the change is old.
  };
  static constexpr std::string_view kDeleted = "DELETED";

  explicit RecentChanges(const Store* store) : store_(*store) {}

  // Refreshes every second, because a client may have learnt of an instance from another member.
  void Start() { job_.Start(absl::Seconds(1)); }
  void Stop() { job_.Stop(); }

  absl::Status Refresh();
  // Visits all instances that exist, and then those that have gone. Returns the revision of the last change.
  int64_t ForEach(absl::FunctionRef<void(const Entry&)> visit) const;
  // Returns a number that changes whenever changes have become old.
  uint64_t expiries() const { return expiries_; }

 private:
  absl::Duration Step();
  void Update(const std::string& key, int64_t revision, const std::optional<consul::Listing>& listing)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);

  const Store& store_;
  std::atomic<uint64_t> expiries_ = 0;
  mutable absl::Mutex mu_;
  int64_t checked_at_ ABSL_GUARDED_BY(mu_) = 0;
  int64_t revision_ ABSL_GUARDED_BY(mu_) = 0;
  std::map<std::string, Entry, std::less<>> listed_ ABSL_GUARDED_BY(mu_);  // By key.
  std::deque<Entry> gone_ ABSL_GUARDED_BY(mu_);                            // The oldest comes first.
  size_t gone_bytes_ ABSL_GUARDED_BY(mu_) = 0;
  Job job_{"eureka-delta", [this] { return Step(); }};
};

}  // namespace keel::server::eureka
