#include "server/store/lease/pending_ends.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace keel::server {

void PendingEnds::Add(End end) {
  absl::MutexLock lock(&mutex_);
  added_.push_back(std::move(end));
}

void PendingEnds::Update(raft::Index applied) {
  {
    absl::MutexLock lock(&mutex_);
    std::ranges::move(added_, std::back_inserter(unresolved_));
    added_.clear();
  }
  absl::erase_if(leases_, [applied](const auto& lease) { return lease.second <= applied; });
  std::erase_if(unresolved_, [&](const End& end) {
    if (end.index <= applied) return true;
    storage::LeaseId id = end.id;
    if (!end.key.empty()) id = store_.View().Find(end.key).value_or(std::nullopt).value_or(storage::KeyFacts()).lease;
    if (id.value() == 0) return false;
    raft::Index& last = leases_[id];
    last = std::max(last, end.index);
    return true;
  });
}

}  // namespace keel::server
