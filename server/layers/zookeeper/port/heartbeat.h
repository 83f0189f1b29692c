#pragma once

#include <algorithm>
#include "absl/time/time.h"

namespace keel::server::zookeeper {

// Decides when a session's lease is renewed, and when its client may be answered.
//
// A session lasts for its whole timeout after every answer. So its lease is longer than the timeout by a margin, and
// the client is answered only within that margin after an acknowledged renewal was sent.
class Heartbeat {
 public:
  Heartbeat() = default;
  // The lease was asked for at `sent`.
  Heartbeat(absl::Duration timeout, absl::Time sent) : timeout_(timeout), renewed_(sent) {}

  void OnClientActive() { is_owed_ = true; }
  void OnRenewalSent() {
    is_owed_ = false;
    is_renewing_ = true;
  }
  void OnRenewed(absl::Time sent) {
    is_renewing_ = false;
    renewed_ = sent;
  }
  void OnRenewalFailed(absl::Time now) {
    is_renewing_ = false;
    is_owed_ = true;
    failed_ = now;
  }

  absl::Duration timeout() const { return timeout_; }
  absl::Duration lease_time() const { return timeout_ + margin(); }
  // The client has been active since the last renewal was sent.
  bool is_owed() const { return is_owed_; }
  bool IsDue(absl::Time now) const {
    return is_owed_ && !is_renewing_ && now - renewed_ >= margin() / 2 && now - failed_ >= absl::Milliseconds(50);
  }
  bool MayAnswer(absl::Time now) const { return now - renewed_ < margin(); }
  // The client has been silent, or the leader out of reach, for the whole timeout.
  bool HasLapsed(absl::Time now) const { return now - renewed_ > timeout_; }

 private:
  // A renewal must take less than this, and the locks of a dead client pass on this much later.
  absl::Duration margin() const { return std::min(timeout_ / 3, absl::Seconds(2)); }

  absl::Duration timeout_;
  absl::Time renewed_;
  absl::Time failed_ = absl::InfinitePast();
  bool is_owed_ = false;
  bool is_renewing_ = false;
};

}  // namespace keel::server::zookeeper
