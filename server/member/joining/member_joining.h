#pragma once

// The part of a running member that keeps its profile published and, with --join, admits newcomers.

#include <atomic>
#include <functional>
#include <memory>
#include "base/job.h"
#include "server/cluster/joining/join_peers.h"
#include "server/cluster/joining/layout_keeper.h"
#include "server/member/bootstrap.h"
#include "server/member/config.h"
#include "server/member/joining/waiting_log.h"
#include "server/store/member.h"
#include "server/transport/net/detached_tasks.h"

namespace keel::server {

// Thread-safe. It must live until the member changer has stopped.
class MemberJoining {
 public:
  // `config` and `data` outlive it. The other pointers must live until Stop().
  MemberJoining(const Config* config, const Bootstrapped* data, const Member* member, PeerNetwork* network);

  // Tells it that the member has caught up.
  void Wake() { keeper_->Wake(); }
  void Stop();

  // Serves a JOIN request without blocking. `done` gets the caller's member id. A newcomer that this member cannot call
  // back is refused, because it would never get any data.
  void Admit(const joining::Request& request, const JoinPeers::Options& dialling, absl::Time deadline,
             const std::function<void(absl::StatusOr<uint64_t>)>& done);

 private:
  void AddMetrics();
  absl::Duration FollowSizeFile();

  const Config& config_;
  const Member* const member_;
  std::atomic<uint32_t> declared_size_;
  std::unique_ptr<LayoutKeeper> keeper_;
  DetachedTasks calls_back_;
  WaitingLog size_log_{"keeping the cluster's size"};  // Only the job uses this.
  Job job_{"joining", [this] { return FollowSizeFile(); }};
};

}  // namespace keel::server
