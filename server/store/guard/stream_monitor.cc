#include "server/store/guard/stream_monitor.h"

#include <algorithm>
#include <utility>

#include "base/errors.h"
#include "base/timed_wait.h"

namespace keel::server {
namespace {

constexpr absl::Duration kPollInterval = absl::Milliseconds(5);
constexpr absl::Duration kStopGrace = absl::Milliseconds(500);

}  // namespace

StreamMonitor::StreamMonitor(const Member* member, absl::Duration election_timeout, std::function<void()> on_tick)
    : member_(member),
      leaderless_max_(3 * election_timeout),
      interval_(std::clamp(election_timeout / 4, absl::Milliseconds(5), absl::Milliseconds(250))),
      on_tick_(std::move(on_tick)) {}

StreamMonitor::~StreamMonitor() { Stop(); }

void StreamMonitor::Start() {
  leader_seen_ = member_->clock->Now();
  job_.Start();
}

void StreamMonitor::Stop() {
  {
    absl::MutexLock lock(&mu_);
    if (stopping_) return;
    stopping_ = true;
  }
  job_.Stop();
  for (Wait& wait : std::exchange(waits_, {})) wait.done(errors::kStopped());  // Nobody adds to it any more.
  for (const auto& stream : Streams(/*only_requiring_leader=*/false)) stream->End(errors::kStopped());
  if (WaitForNone()) return;
  for (const auto& stream : Streams(/*only_requiring_leader=*/false)) stream->Abort();
  WaitForNone();
}

bool StreamMonitor::WaitForNone() {
  absl::MutexLock lock(&mu_);
  auto none = [this]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) { return streams_.empty(); };
  return AwaitFor(&mu_, absl::Condition(&none), kStopGrace);
}

StreamMonitor::Id StreamMonitor::Add(std::weak_ptr<OpenStream> stream, bool requires_leader) {
  std::shared_ptr<OpenStream> late;
  Id id;
  {
    absl::MutexLock lock(&mu_);
    id = next_id_++;
    if (stopping_) late = stream.lock();
    streams_.emplace(id, Entry{std::move(stream), requires_leader});
  }
  if (late != nullptr) late->End(errors::kStopped());
  return id;
}

void StreamMonitor::Remove(Id id) {
  absl::MutexLock lock(&mu_);
  streams_.erase(id);
}

void StreamMonitor::Poll(Caller caller, absl::AnyInvocable<bool()> reached, Done done) {
  {
    absl::MutexLock lock(&mu_);
    if (!stopping_) {
      waits_.push_back({std::move(caller), std::move(reached), std::move(done)});
      return job_.Wake();
    }
  }
  done(errors::kStopped());
}

absl::Duration StreamMonitor::Step() {
  if (on_tick_) on_tick_();
  CheckLeader();
  CheckWaits();
  absl::MutexLock lock(&mu_);
  return waits_.empty() ? interval_ : kPollInterval;
}

void StreamMonitor::CheckLeader() {
  const absl::Time now = member_->clock->Now();
  // Without the writes of its leader a member has none. That may last for days, so nobody is left to wait for it.
  const bool is_spared = member_->IsSpared();
  if (member_->node->leader() != raft::kNobody && !is_spared) {
    leader_seen_ = now;
    return;
  }
  if (now - leader_seen_ < leaderless_max_) return;
  for (const auto& stream : Streams(/*only_requiring_leader=*/!is_spared)) {
    stream->End(errors::kNoLeader());
  }
}

void StreamMonitor::CheckWaits() {
  std::vector<Wait> waits;
  {
    absl::MutexLock lock(&mu_);
    waits.swap(waits_);
  }
  std::vector<Wait> remaining;
  for (Wait& wait : waits) {
    if (wait.reached()) {
      wait.done(absl::OkStatus());
    } else if (wait.caller.is_cancelled()) {
      wait.done(absl::CancelledError("context canceled"));
    } else if (member_->clock->Now() >= wait.caller.client_deadline) {
      wait.done(absl::DeadlineExceededError("context deadline exceeded"));
    } else {
      remaining.push_back(std::move(wait));
    }
  }
  absl::MutexLock lock(&mu_);
  for (Wait& wait : remaining) waits_.push_back(std::move(wait));
}

std::vector<std::shared_ptr<OpenStream>> StreamMonitor::Streams(bool only_requiring_leader) {
  std::vector<std::shared_ptr<OpenStream>> streams;
  absl::MutexLock lock(&mu_);
  for (const auto& [id, entry] : streams_) {
    if (only_requiring_leader && !entry.requires_leader) continue;
    if (auto stream = entry.stream.lock()) streams.push_back(std::move(stream));
  }
  return streams;
}

}  // namespace keel::server
