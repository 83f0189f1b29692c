#pragma once

// Copies entries from one member's log files to another member, which needs them to read on behind the damage in its
// own log (log_salvage.h). That needs no leader, and the lender's log may be damaged too.

#include <atomic>
#include <functional>
#include <string>
#include <vector>
#include "absl/functional/function_ref.h"
#include "base/run_queue.h"
#include "server/cluster/healing/log_salvage.h"
#include "server/transport/rpc/rpc_methods.h"

namespace keel::server {

// Thread-safe.
class EntryLender {
 public:
  // `standing` describes the member, and is empty while it cannot lend.
  EntryLender(std::string log_dir, std::function<joining::Standing()> standing)
      : log_dir_(std::move(log_dir)), standing_(std::move(standing)) {}

  void AddTo(RpcMethods* methods);

 private:
  absl::Status Admit(const joining::LendRequest& request) const;
  absl::StatusOr<joining::LendResponse> Serve(const joining::LendRequest& request) const;

  const std::string log_dir_;
  const std::function<joining::Standing()> standing_;
  std::atomic<int> queued_{0};
  RunQueue queue_{"entry-loan"};
};

using LendCall = absl::FunctionRef<absl::StatusOr<joining::LendResponse>(const joining::LendRequest&)>;

// Returns as many of the entries that `salvage` wants as one lender has, whose log may be damaged too. No run is empty.
absl::StatusOr<std::vector<storage::LogRun>> BorrowEntries(const joining::Standing& own, const LogSalvage& salvage,
                                                           LendCall ask);

}  // namespace keel::server
