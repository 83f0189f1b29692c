#include "server/store/guard/client_shares.h"

#include <algorithm>
#include "absl/strings/escaping.h"
#include "server/store/metrics.h"
#include "storage/state/auth_book.h"

namespace keel::server {

ClientShares::ClientShares(const ClientLimits& limits, const Member* member)
    : member_(*member),
      streams_("streams", limits.streams),
      watchers_("watchers", limits.watchers),
      waiters_("waiters", limits.waiters),
      leases_("leases", limits.leases) {
  if (member->metrics == nullptr) return;
  for (const FairShare* const share : {&streams_, &watchers_, &waiters_, &leases_})
    AddShareSeries(share, member->metrics);
}

std::string ClientShares::HolderOf(const auth::Identity* identity, const ClientOrigin* origin) const {
  if (identity != nullptr) return "user " + absl::CHexEscape(identity->user());
  if (origin == nullptr || member_.state->auth()->enabled()) return "the anonymous user";
  return HolderAt(origin->address);
}

void ClientShares::KeepForLease(storage::LeaseId id, FairShare::Ticket ticket) {
  absl::MutexLock lock(&mu_);
  SweepLeases(2);  // Checks two leases for each one added, so that the sweep keeps up.
  granted_[id] = std::move(ticket);
}

void ClientShares::Refresh(int64_t leases_in_store) {
  absl::MutexLock lock(&mu_);
  SweepLeases(2048);
  leases_.SetTotal(leases_in_store);
}

void ClientShares::SweepLeases(size_t count) {
  auto next = granted_.upper_bound(last_swept_);
  for (count = std::min(count, granted_.size()); count > 0; --count) {
    if (next == granted_.end()) next = granted_.begin();
    last_swept_ = next->first;
    next = member_.state->Lease(last_swept_).has_value() ? std::next(next) : granted_.erase(next);
  }
}

void AddShareSeries(const FairShare* share, Metrics* metrics) {
  const std::string& things = share->things();
  metrics->AddSeries({.name = "keel_client_" + things,
                      .help = "The current use of the limit --max-" + things + ".",
                      .value = [share] { return static_cast<double>(share->held()); }});
  metrics->AddSeries({.name = "keel_client_" + things + "_refused_total",
                      .help = "Refusals of clients that had used up their share of --max-" + things + ".",
                      .kind = Metrics::Series::Kind::kCounter,
                      .value = [share] { return static_cast<double>(share->refused()); }});
}

}  // namespace keel::server
