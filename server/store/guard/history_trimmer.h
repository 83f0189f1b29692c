#pragma once

#include <map>
#include "server/store/apply/command_family.h"
#include "server/store/guard/history_shares.h"
#include "server/store/guard/stream_monitor.h"
#include "server/store/member.h"

namespace keel::server {

// Compacts the keys of a command family when their history threatens to fill the store, since the family's clients can
// neither read nor compact it. Each member judges by the commands that it has proposed. Thread-safe.
class HistoryTrimmer {
 public:
  HistoryTrimmer(const Member* member, StreamMonitor* monitor) : member_(*member), monitor_(*monitor) {}

  // Counts what a command has written, and may start a compaction.
  void Count(const command::FamilyCommand& command, int64_t bytes);
  // Returns whether the history of `key` will be compacted when needed, so that no put has to be refused for it.
  bool Covers(std::string_view key) const;
  // Holds a write back while it could outrun such a compaction.
  void AwaitRoom(const Caller& caller, Done done);

 private:
  struct Account {
    int64_t written_bytes = 0;
    HistoryEstimate history;
  };

  // Returns an upper bound on the family's history, or zero if too little has been written since the last call.
  int64_t Estimate(const CommandFamily& family, int64_t added_bytes);
  void Compact(const CommandFamily& family);

  const Member& member_;
  StreamMonitor& monitor_;
  std::atomic<bool> is_supported_ = true;  // The cluster version of the last command allows such a compaction.
  std::atomic<bool> is_compacting_ = false;
  std::atomic<bool> is_urgent_ = false;
  absl::Mutex mu_;
  std::map<uint32_t, Account> accounts_ ABSL_GUARDED_BY(mu_);
};

}  // namespace keel::server
