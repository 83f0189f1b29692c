#pragma once

// A feeder's state for each observer. Only committed entries are sent, so the logs never diverge and an index
// identifies a position. Every message names the last index sent before it. An observer that has not reached that index
// has missed a message, and restarts the feed with a new epoch.

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>

#include "raft/message.h"
#include "raft/options.h"
#include "raft/types.h"

namespace keel::raft {

// Limits the messages and bytes in flight to one observer. Restarting the feed halves the message limit, and each
// acknowledged message raises it by one. Otherwise a link that loses or reorders messages would resend the whole window
// for every few entries delivered.
class FeedWindow {
 public:
  // Handles a request of kind kEntries or kPause. Ignores stale requests that arrive out of order.
  void OnRequest(const FeedRequest& request, uint64_t now);
  void OnSent(Index last, size_t bytes);
  // Continues the feed after `last`, which the observer has reached through a snapshot.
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
  size_t flights_max_ = SIZE_MAX;  // The adaptive limit on messages in flight. The configured limit applies too.
};

// A member's state as a feeder, which is independent of its Raft role.
struct Feeding {
  std::map<MemberId, FeedWindow> windows;
  // These fields hold the core's values as of the last FlushFeeds().
  Term term;
  MemberId leader = kNobody;
  Index commit;
  // These fields say what the next flush must send.
  bool flush = false;
  bool heartbeats_due = false;
  bool offers_due = false;
};

}  // namespace keel::raft
