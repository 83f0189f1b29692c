#pragma once

// The part of a running member that keeps its profile published and, with --join, answers newcomers and finds out why
// it has no leader.

#include <atomic>
#include <functional>
#include <memory>
#include <string>
#include "absl/synchronization/mutex.h"
#include "base/job.h"
#include "server/cluster/joining/join_peers.h"
#include "server/cluster/joining/layout_keeper.h"
#include "server/member/config.h"
#include "server/member/joining/join_file.h"
#include "server/member/joining/waiting_log.h"
#include "server/store/member.h"

namespace keel::server {

// Thread-safe. It must live until the peer network and the member changer have stopped.
class MemberJoining {
 public:
  // `config` and `file` outlive it. `end` ends the member, as the `on_fatal` of Server::Start() does.
  MemberJoining(const Config* config, const PeerTls& tls, JoinFile* file, std::function<void(absl::Status)> end);

  void AddTo(RpcMethods* methods, const PeerCallObserver& on_grant);
  void Start(const Member* member, PeerNetwork* network);
  // Tells it that the member has caught up. REQUIRES: Start() has returned.
  void Wake() { keeper_->Wake(); }
  void Stop();

  // Restarts the member, which then sets its data aside and joins anew.
  void Rejoin(const std::string& reason);

 private:
  void AddMetrics();
  void Serve(const joining::Request& request, absl::Time deadline, const PeerAnswer<joining::Standing>& answer);
  joining::Standing StandingFor(uint64_t caller) const;
  absl::Duration Step();
  void FollowSizeFile();
  JoinSurvey Survey();
  void AdviseRecovery(const joining::Standing& own, const JoinSurvey& survey, const std::string& token);
  void SetAdvice(Metrics::Labels advice);
  void Restart(const std::function<void(joining::Record&)>& edit);

  const Config& config_;
  JoinFile& file_;
  const std::function<void(absl::Status)> end_;
  JoinPeers peers_;
  std::atomic<uint32_t> declared_size_;
  std::atomic<bool> is_running_{false};  // The next three are set before it becomes true.
  const Member* member_ = nullptr;
  PeerNetwork* network_ = nullptr;
  std::unique_ptr<LayoutKeeper> keeper_;

  // Only the job uses these.
  absl::Time led_at_;  // When the member last had a leader, or started.
  absl::Time next_survey_alone_ = absl::InfinitePast();
  WaitingLog quorum_log_{"the member has no leader"};
  WaitingLog size_log_{"keeping the cluster's size"};

  absl::Mutex mu_;
  Metrics::Labels advice_ ABSL_GUARDED_BY(mu_);  // Names the member to recover from, while the quorum is lost.
  Job job_{"joining", [this] { return Step(); }};
};

}  // namespace keel::server
