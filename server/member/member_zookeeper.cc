#include "server/member/member_zookeeper.h"

#include <algorithm>
#include "base/status_macros.h"

namespace keel::server {

absl::Status MemberZooKeeper::Bind(const Config& config, const DiscoveryPorts::Parts& parts, raft::Node* node) {
  if (config.listen_zookeeper_addresses.empty()) return absl::OkStatus();
  const zookeeper::Options options{.user = config.zookeeper_user,
                                   .super_digest = config.zookeeper_super_digest,
                                   .session_timeout_min = config.zookeeper_min_session_timeout,
                                   .session_timeout_max = config.zookeeper_max_session_timeout,
                                   .frame_bytes_max = config.zookeeper_max_request_bytes,
                                   .memory_bytes_max = config.zookeeper_memory_bytes,
                                   .ephemerals_max = config.zookeeper_max_ephemerals};
  const auto synced_followers = [node] {
    const auto status = node->status();
    return static_cast<int>(std::ranges::count_if(status.followers, [&status](const raft::FollowerStatus& follower) {
      return follower.id != status.core.id && follower.recently_active &&
             follower.state == raft::FollowerStatus::State::kReplicate &&
             std::ranges::count(status.core.membership.voters, follower.id) > 0;
    }));
  };
  KEEL_ASSIGN_OR_RETURN(
      port_, zookeeper::Port::Bind(config.listen_zookeeper_addresses, options,
                                   {parts.store, parts.metrics, parts.connections, parts.tls, synced_followers}));
  return absl::OkStatus();
}

void MemberZooKeeper::Start() {
  if (port_ != nullptr) port_->Start();
}

void MemberZooKeeper::Stop() {
  if (port_ != nullptr) port_->Stop();
  sweeper_.Stop();
  sessions_.Stop();
}

}  // namespace keel::server
