#include "server/transport/net/fair_share.h"

#include <algorithm>
#include "absl/strings/str_cat.h"

namespace keel::server {

absl::StatusOr<FairShare::Ticket> FairShare::Take(const std::string& holder, int64_t units) {
  Counts& counts = *counts_;
  absl::MutexLock lock(&counts.mu);
  const auto entry = counts.by_holder.try_emplace(holder).first;
  const int64_t own = entry->second;
  const int64_t all = counts.with_ticket + counts.without_ticket;
  if (limit_ > 0 && own + units > limit_ - all) {
    if (own == 0) counts.by_holder.erase(entry);
    ++counts.refused;
    return absl::ResourceExhaustedError(absl::StrCat("keel: too many ", things_, ": ", holder, " holds ", own,
                                                     ", and all clients together ", all, " of ", limit_,
                                                     "; end those that are not needed, or raise --max-", things_));
  }
  entry->second += units;
  counts.with_ticket += units;
  return Ticket(&counts, [shared = counts_, entry, units](void*) {
    absl::MutexLock returning(&shared->mu);
    shared->with_ticket -= units;
    entry->second -= units;
    if (entry->second == 0) shared->by_holder.erase(entry);
  });
}

void FairShare::SetTotal(int64_t units) {
  absl::MutexLock lock(&counts_->mu);
  counts_->without_ticket = std::max<int64_t>(units - counts_->with_ticket, 0);
}

int64_t FairShare::held() const {
  absl::MutexLock lock(&counts_->mu);
  return counts_->with_ticket + counts_->without_ticket;
}

int64_t FairShare::refused() const {
  absl::MutexLock lock(&counts_->mu);
  return counts_->refused;
}

}  // namespace keel::server
