#pragma once

#include "server/layers/zookeeper/node_sweeper.h"
#include "server/layers/zookeeper/port/port.h"
#include "server/member/config.h"
#include "server/member/discovery_ports.h"
#include "server/recipes/session_reaper.h"

namespace keel::server {

// The port for ZooKeeper's clients, and the leader's jobs for their tree. The jobs run also on a member without the
// port, because it may come to lead.
class MemberZooKeeper {
 public:
  MemberZooKeeper(const Config& config, Store* store)
      : sessions_(store, SessionReaper::Protocol::kZooKeeper), sweeper_(store, config.zookeeper_sweep_interval) {}

  absl::Status Bind(const Config& config, const DiscoveryPorts::Parts& parts, raft::Node* node);
  void Start();
  void Stop();

 private:
  SessionReaper sessions_;
  NodeSweeper sweeper_;
  std::unique_ptr<zookeeper::Port> port_;  // Null if it is switched off.
};

}  // namespace keel::server
