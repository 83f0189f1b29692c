#pragma once

#include "absl/time/time.h"

namespace keel::server::zookeeper {

// Decides when a session's lease is renewed, and when its client may be answered.
//
// A client trusts its session for two thirds of the timeout after an answer. So it is answered only in the first third
// after an acknowledged renewal was sent, and it has given up before the lease can end.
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

  // The client has been active since the last renewal was sent.
  bool is_owed() const { return is_owed_; }
  bool IsDue(absl::Time now) const {
    return is_owed_ && !is_renewing_ && now - renewed_ >= timeout_ / 6 && now - failed_ >= absl::Milliseconds(50);
  }
  bool MayAnswer(absl::Time now) const { return now - renewed_ < timeout_ / 3; }
  // The client has been silent, or the leader out of reach, for the whole timeout.
  bool HasLapsed(absl::Time now) const { return now - renewed_ > timeout_; }

 private:
  absl::Duration timeout_;
  absl::Time renewed_;
  absl::Time failed_ = absl::InfinitePast();
  bool is_owed_ = false;
  bool is_renewing_ = false;
};

}  // namespace keel::server::zookeeper
