#include "server/store/broken_key.h"

#include "server/store/lease/lease_bar.h"

namespace keel::server {

std::optional<int64_t> FindBrokenKey(const Store& store, int64_t lease) {
  const std::optional<storage::LeaseRecord> record =
      (*store.Read(Caller::Internal(), {}))->Lease(storage::LeaseId(lease));
  if (!record.has_value()) return 0;
  return IsBarred(*record) ? std::optional(BarredKeyOf(*record)) : std::nullopt;
}

}  // namespace keel::server
