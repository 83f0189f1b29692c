#pragma once

#include <map>
#include <optional>
#include <string>

#include "base/job.h"
#include "records/release/rollout_driver.h"
#include "server/recipes/leader_watch.h"

namespace keel::server::configs {

// Takes each rollout to its end, whether or not its keelctl still runs. It runs on every member, and acts on the
// leader.
class RolloutKeeper {
 public:
  explicit RolloutKeeper(Store* store);
  void Stop();

 private:
  struct Tended {
    std::optional<release::RolloutDriver> driver;
    std::optional<uint64_t> rights_revision;  // The rights were found sound at this revision.
    absl::Time retry_at = absl::InfinitePast();
    absl::Status failure;
  };

  absl::Duration Step();
  // Returns false if nothing is to be done until the rollout's record changes.
  absl::StatusOr<bool> Tend(const std::string& prefix, Tended* tended);
  // Returns why the member must not act on the rollout's record, or an empty text.
  absl::StatusOr<std::string> FindObstacle(const std::string& prefix, Tended* tended);
  absl::StatusOr<records::TxnResult> Commit(const records::Txn& txn);

  Store& store_;
  LeaderWatch watch_;
  std::map<std::string, Tended> rollouts_;  // The key is the configuration's prefix.
  Job job_;
};

}  // namespace keel::server::configs
