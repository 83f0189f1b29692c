#include "server/recipes/change_waiters.h"

#include <algorithm>

namespace keel::server {
namespace {

constexpr absl::Duration kLeaderLookInterval = absl::Milliseconds(250);
// A shorter time without a leader is an ordinary election, which wakes nobody.
constexpr absl::Duration kLeaderlessMax = absl::Seconds(1);

}  // namespace

ChangeWaiters::ChangeWaiters(Store* store) : store_(*store) {
  watches_.emplace(store, [this] { job_.Wake(); });
  job_.Start();
}

uint64_t ChangeWaiters::Add(Waiter waiter) {
  absl::ReleasableMutexLock lock(&mu_);
  // A group that began at a later revision would not report the changes in between.
  const bool is_behind = std::ranges::any_of(
      waiter.ranges, [&](const Range& range) { return groups_.contains(range) && groups_[range].seen > waiter.seen; });
  if (is_behind || !watches_.has_value()) {
    lock.Release();
    waiter.wake(is_behind ? Reason::kChanged : Reason::kCancelled);
    return 0;
  }
  const uint64_t id = ++last_id_;
  deadlines_.emplace(waiter.deadline, id);
  if (deadlines_.begin()->second == id) job_.Wake();
  for (const Range& range : waiters_.emplace(id, std::move(waiter)).first->second.ranges) Join(range, id);
  return id;
}

void ChangeWaiters::Join(const Range& range, uint64_t id) {
  Group& group = groups_[range];
  group.waiters.insert(id);
  if (group.watch != 0) return;
  group.seen = waiters_[id].seen;
  group.watch = watches_->Add({range.first, range.second, group.seen + 1}, [this, range](const auto&) {
    for (const uint64_t waiter : std::set(groups_[range].waiters)) Release(waiter, Reason::kChanged);
  });
}

void ChangeWaiters::Release(uint64_t id, Reason reason) {
  auto node = waiters_.extract(id);
  if (node.empty()) return;
  deadlines_.erase({node.mapped().deadline, id});
  for (const Range& range : node.mapped().ranges) {
    const auto group = groups_.find(range);
    group->second.waiters.erase(id);
    if (!group->second.waiters.empty()) continue;
    watches_->Remove(group->second.watch);
    groups_.erase(group);
  }
  released_.emplace_back(std::move(node.mapped().wake), reason);
}

void ChangeWaiters::WakeReleased() {
  absl::ReleasableMutexLock lock(&mu_);
  auto released = std::exchange(released_, {});
  lock.Release();
  for (auto& [wake, reason] : released) wake(reason);
}

absl::Duration ChangeWaiters::Step() {
  absl::ReleasableMutexLock lock(&mu_);
  watches_->Poll();
  const absl::Time now = store_.clock().Now();
  while (!deadlines_.empty() && deadlines_.begin()->first <= now) Release(deadlines_.begin()->second, Reason::kTimeUp);
  if (store_.TimeWithoutLeader() > kLeaderlessMax) {
    for (auto next = waiters_.begin(); next != waiters_.end();) {
      if (const auto each = next++; each->second.needs_leader) Release(each->first, Reason::kNoLeader);
    }
  }
  const absl::Duration pause =
      deadlines_.empty() ? Job::kUntilWoken : std::min(deadlines_.begin()->first - now, kLeaderLookInterval);
  lock.Release();
  WakeReleased();
  return pause;
}

void ChangeWaiters::Cancel(uint64_t id) {
  absl::MutexLock lock(&mu_);
  Release(id, Reason::kCancelled);
  job_.Wake();
}

void ChangeWaiters::Stop() {
  job_.Stop();
  absl::ReleasableMutexLock lock(&mu_);
  while (!waiters_.empty()) Release(waiters_.begin()->first, Reason::kCancelled);
  watches_.reset();
  lock.Release();
  WakeReleased();
}

}  // namespace keel::server
