#pragma once

// What a feeder knows of the observers that it feeds. Only committed entries travel, so logs never part and an index is
// all that both sides need. The observer notices a loss, because every message names the last index sent before it, and
// restarts the feed with a new epoch.

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>

#include "raft/message.h"
#include "raft/options.h"
#include "raft/types.h"

namespace keel::raft {

// The feed to one observer, bounded by messages and bytes in flight. A restart halves the number of messages, and each
// acknowledged message adds one: a link that loses or reorders messages would otherwise carry the whole window again
// for every few entries that arrive in order.
class FeedWindow {
 public:
  // Takes a request of kind kEntries or kPause, unless a later one has overtaken it.
  void OnRequest(const FeedRequest& request, uint64_t now);
  void OnSent(Index last, size_t bytes);
  // A snapshot has brought the observer to `last`.
  void SkipTo(Index last);
  void PauseUntil(uint64_t tick) { paused_until_ = tick; }

  bool CanSend(const CoreOptions& options, uint64_t now) const;
  uint64_t epoch() const { return epoch_; }
  Index next() const { return next_; }
  Index acknowledged() const { return acknowledged_; }
  uint64_t heard_at() const { return heard_at_; }

  template <typename Sink>
  void DescribeTo(Sink& sink) const {
    sink(epoch_, next_, acknowledged_, wants_entries_, flights_.size(), flights_max_);
  }

 private:
  struct Flight {
    Index last;
    size_t bytes;
  };

  uint64_t epoch_ = 0;
  Index next_;
  Index acknowledged_;
  bool wants_entries_ = false;
  uint64_t heard_at_ = 0;
  uint64_t paused_until_ = 0;
  std::deque<Flight> flights_;
  size_t flight_bytes_ = 0;
  size_t flights_max_ = SIZE_MAX;  // Besides the options' limit.
};

// A member's part as a feeder, in whatever role.
struct Feeding {
  std::map<MemberId, FeedWindow> windows;
  // As of the last flush.
  Term term;
  MemberId leader = kNobody;
  Index commit;
  // For the next flush.
  bool flush = false;
  bool heartbeats_due = false;
  bool offers_due = false;
};

}  // namespace keel::raft
