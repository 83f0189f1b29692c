#pragma once

#include <cstdint>
#include <set>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "base/errors.h"
#include "proto/etcdserver_maintenance.pb.h"
#include "server/store/apply/request_check.h"

namespace keel::server {

// A copy of the alarms that the state store keeps, and what they forbid. The apply thread has one of its own, as of the
// entry being applied, so that every command can be gated without a look-up there. Owned by one thread.
class AlarmBoard {
 public:
  void Reset(const std::vector<etcdserverpb::AlarmMember>& alarms) {
    raised_.clear();
    for (const etcdserverpb::AlarmMember& alarm : alarms) raised_.emplace(alarm.memberid(), alarm.alarm());
  }

  // False when it was so already.
  bool Raise(uint64_t member_id, etcdserverpb::AlarmType alarm) { return raised_.emplace(member_id, alarm).second; }
  bool Disarm(uint64_t member_id, etcdserverpb::AlarmType alarm) { return raised_.erase({member_id, alarm}) > 0; }

  // On any member.
  bool IsRaised(etcdserverpb::AlarmType alarm) const {
    for (const auto& raised : raised_) {
      if (raised.second == alarm) return true;
    }
    return false;
  }
  bool IsRaisedFor(uint64_t member_id, etcdserverpb::AlarmType alarm) const {
    return raised_.contains({member_id, alarm});
  }

  // The CORRUPT and NOSPACE gates, in this order. `cost`: see QuotaCost; negative for what never adds bytes.
  absl::Status Gate(int64_t cost) const {
    if (raised_.empty()) return absl::OkStatus();
    if (IsRaised(etcdserverpb::CORRUPT)) return errors::kCorrupt();
    if (cost > 0 && IsRaised(etcdserverpb::NOSPACE)) return errors::kNoSpace();
    return absl::OkStatus();
  }

  // Ascending by member and type.
  const std::set<std::pair<uint64_t, etcdserverpb::AlarmType>>& raised() const { return raised_; }

 private:
  std::set<std::pair<uint64_t, etcdserverpb::AlarmType>> raised_;
};

}  // namespace keel::server
