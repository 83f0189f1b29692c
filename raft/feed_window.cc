#include "raft/feed_window.h"

#include <algorithm>

namespace keel::raft {
namespace {

// An observer increments its epoch whenever it restarts the feed. A request up to this many epochs old is ignored as
// stale. A larger gap means that the observer's process has restarted and picked a new random epoch.
constexpr uint64_t kLateEpochs = 1024;
// Restarting a feed never shrinks its in-flight window below this many messages.
constexpr size_t kRestartFlightsMin = 16;

}  // namespace

void FeedWindow::OnRequest(const FeedRequest& request, uint64_t now) {
  if (request.epoch < epoch_ && epoch_ - request.epoch <= kLateEpochs) return;
  if (request.epoch != epoch_) {
    epoch_ = request.epoch;
    next_ = acknowledged_ = Index(0);
    if (flights_.size() > kRestartFlightsMin) flights_max_ = std::max(kRestartFlightsMin, flights_.size() / 2);
    flights_.clear();
    flight_bytes_ = 0;
  }
  heard_at_ = now;
  wants_entries_ = request.kind == FeedRequest::Kind::kEntries;
  SkipTo(request.commit);
  acknowledged_ = std::max(acknowledged_, request.durable);
  while (!flights_.empty() && flights_.front().last <= acknowledged_) {
    flight_bytes_ -= flights_.front().bytes;
    flights_.pop_front();
    if (flights_max_ != SIZE_MAX) ++flights_max_;
  }
}

void FeedWindow::OnSent(Index last, size_t bytes) {
  next_ = last + 1;
  flights_.push_back({last, bytes});
  flight_bytes_ += bytes;
}

void FeedWindow::SkipTo(Index last) { next_ = std::max(next_, last + 1); }

bool FeedWindow::CanSend(const CoreOptions& options, uint64_t now) const {
  return wants_entries_ && now >= paused_until_ &&
         flights_.size() < std::min<size_t>(flights_max_, options.inflight_messages_max) &&
         flight_bytes_ < options.inflight_bytes_max;
}

}  // namespace keel::raft
