#include "server/store/guard/history_shares.h"

#include <algorithm>
#include <utility>
#include "storage/state/namespace_errors.h"

namespace keel::server {
namespace {

constexpr size_t kHistorySamplesMax = 256;

int64_t SupersededBytes(const storage::StateStore& store, const std::string& prefix) {
  return store.UseOf(prefix).value_or(storage::NamespaceUse()).superseded_bytes;
}

}  // namespace

void HistoryEstimate::Observe(int64_t superseded, int64_t revision, int64_t compacted) {
  if (superseded < last_observed()) *this = {};  // Starts over, because a snapshot has reset the count.
  if (superseded > last_observed()) samples_.push_back({revision, superseded});
  if (compacted > compacted_) {
    compacted_ = compacted;
    // Drops the samples before the compaction. Counting from the next sample underestimates the history, in the
    // tenant's favour.
    samples_.erase(samples_.begin(),
                   std::ranges::lower_bound(samples_.begin(), samples_.end() - 1, compacted, {}, &Sample::revision));
    compacted_bytes_ = samples_.front().superseded;
  }
  if (samples_.size() < kHistorySamplesMax) return;
  // Thins out the samples, keeping one for every `step` bytes.
  const int64_t step = Bytes(superseded) / static_cast<int64_t>(kHistorySamplesMax / 2) + 1;
  const auto are_close = [step](const Sample& a, const Sample& b) {
    return a.superseded / step == b.superseded / step;
  };
  samples_.erase(std::unique(samples_.begin(), samples_.end() - 1, are_close), samples_.end() - 1);
}

void HistoryShares::Refresh(const storage::StateStore& store, int64_t in_use_bytes, int64_t limit_bytes) {
  const std::shared_ptr<const storage::NamespaceBook> book = store.namespaces();
  absl::MutexLock lock(&mu_);
  in_use_bytes_ = in_use_bytes;
  limit_bytes_ = limit_bytes;
  std::erase_if(accounts_, [&](const auto& account) { return book->Find(account.first) == nullptr; });
  for (const auto& [prefix, space] : book->all()) {
    AccountOf(prefix)->history.Observe(SupersededBytes(store, prefix), store.current_revision().value(),
                                       store.compact_revisions().Of(space->keys()).value());
  }
}

absl::StatusOr<std::shared_ptr<void>> HistoryShares::Admit(const storage::StateStore& store,
                                                           const storage::NamespaceBook& book, const Needs& needs,
                                                           int64_t request_bytes) {
  const storage::Namespace* written = nullptr;
  absl::MutexLock lock(&mu_);
  for (const Needs::Keys& keys : needs.keys) {
    const storage::Namespace* const space = keys.access == Access::kWrite ? book.Containing(keys.key) : nullptr;
    if (space == nullptr || std::exchange(written, space) == space) continue;
    if (const int64_t excess = Excess(store, space->prefix()); excess > 0) {
      return storage::OverLimitError(*space, storage::NamespaceLimit::kHistory, excess);
    }
  }
  if (written == nullptr) return std::shared_ptr<void>();
  const std::shared_ptr<Account>& account = AccountOf(written->prefix());
  account->bytes_in_flight += request_bytes;
  return std::shared_ptr<void>(account.get(),
                               [account, request_bytes](void*) { account->bytes_in_flight -= request_bytes; });
}

bool HistoryShares::Refuses(const storage::StateStore& store, const std::string& prefix) {
  absl::MutexLock lock(&mu_);
  return Excess(store, prefix) > 0;
}

const std::shared_ptr<HistoryShares::Account>& HistoryShares::AccountOf(const std::string& prefix) {
  std::shared_ptr<Account>& account = accounts_[prefix];
  if (account == nullptr) account = std::make_shared<Account>();
  return account;
}

int64_t HistoryShares::Excess(const storage::StateStore& store, const std::string& prefix) {
  const Account& account = *AccountOf(prefix);
  const int64_t superseded = account.bytes_in_flight.load() + SupersededBytes(store, prefix);
  const int64_t free = limit_bytes_ - in_use_bytes_ - (superseded - account.history.last_observed());
  // Reports no excess if over a quarter of the store is free. A full store reports none either, because it already
  // refuses all puts with etcd's error.
  if (limit_bytes_ <= in_use_bytes_ || free > limit_bytes_ / 4) return 0;
  return account.history.Bytes(superseded) - free;
}

}  // namespace keel::server
