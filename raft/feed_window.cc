#include "raft/feed_window.h"

#include <algorithm>

namespace keel::raft {
namespace {

// An observer counts its epochs up from a random number. One that is just below the current one is from a late message;
// any other is from a new process.
constexpr uint64_t kLateEpochs = 1024;

}  // namespace

void FeedWindow::OnRequest(const FeedRequest& request, uint64_t now) {
  if (request.epoch < epoch_ && epoch_ - request.epoch <= kLateEpochs) return;
  if (request.epoch != epoch_) {
    epoch_ = request.epoch;
    next_ = acknowledged_ = Index(0);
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
  }
}

void FeedWindow::OnSent(Index last, size_t bytes) {
  next_ = last + 1;
  flights_.push_back({last, bytes});
  flight_bytes_ += bytes;
}

void FeedWindow::SkipTo(Index last) { next_ = std::max(next_, last + 1); }

bool FeedWindow::CanSend(const CoreOptions& options, uint64_t now) const {
  return wants_entries_ && now >= paused_until_ && flights_.size() < options.inflight_messages_max &&
         flight_bytes_ < options.inflight_bytes_max;
}

}  // namespace keel::raft
