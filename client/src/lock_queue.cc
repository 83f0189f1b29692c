#include <algorithm>
#include <utility>

#include "base/status_macros.h"
#include "keel/client.h"
#include "keel/lock_holder.h"

namespace keel {

absl::StatusOr<std::vector<LockEntry>> ReadLockQueue(Client& client, std::string_view name, const CallOptions& call) {
  const std::string prefix = std::string(name) + "/";
  const RangeOptions by_arrival = {
      .prefix = true, .sort_order = SortOrder::kAscend, .sort_target = SortTarget::kCreateRevision};
  KEEL_ASSIGN_OR_RETURN(RangeResponse keys, client.kv().Get(prefix, by_arrival, call));
  const bool is_semaphore = std::ranges::count(keys.kvs, prefix + "limit", &KeyValue::key) > 0;
  std::vector<LockEntry> queue;
  bool behind_writer = false;
  for (KeyValue& kv : keys.kvs) {
    const auto is_in = [&](const char* folder) { return kv.key.starts_with(prefix + folder); };
    if (is_semaphore && !is_in("places/") && !is_in("queue/")) continue;
    const bool holds = is_semaphore ? is_in("places/") : queue.empty() || (is_in("read/") && !behind_writer);
    behind_writer = behind_writer || is_in("write");
    std::optional<LockHolder> who = ParseLockHolder(kv.value);
    queue.push_back({.kv = std::move(kv), .holds = holds, .who = std::move(who)});
  }
  std::stable_partition(queue.begin(), queue.end(), [](const LockEntry& entry) { return entry.holds; });
  return queue;
}

}  // namespace keel
