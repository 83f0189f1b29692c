#pragma once

#include <optional>
#include "server/recipes/holders/lock_source.h"
#include "storage/state/state_store.h"

namespace keel::server {

// Returns the name of the lock, election, read-write lock or semaphore that `key` belongs to, as a view into `key`.
// Returns nullopt if `key` and `lease` match none of their key formats.
std::optional<std::string_view> LockNameOf(std::string_view key, int64_t lease);

// The locks that consist of leased keys below their name. They are recognized by the form of those keys.
class QueueLocks final : public LockSource {
 public:
  explicit QueueLocks(const storage::StateStore* state) : state_(*state) {}

  std::string protocol() const override { return "etcd"; }
  absl::Status ForEachName(const LockReading& reading, VisitName visit) const override;
  absl::Status Find(const LockReading& reading, const std::string& name, FoundLock* lock) const override;
  absl::Status ForEachKeyOfSession(const LockReading& reading, const FoundPlace& place, VisitName visit) const override;

 private:
  const storage::StateStore& state_;
};

}  // namespace keel::server
