#pragma once

#include <gtest/gtest.h>

#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <thread>

#include "server/cluster/peer/peer_network.h"
#include "tests/support/eventually.h"
#include "tests/unit/server/cluster/peer/fakes.h"

namespace keel::server {
// Other folders of the same test program have classes with these names.
inline namespace peer_tests {

inline constexpr uint64_t kCluster = 0xc1;

// One member in this process.
struct TestMember {
  FakeNode node;
  FakeLeaseKeeper leases;
  TempDir dir;
  std::unique_ptr<PeerNetwork> network;

  std::string IncomingDir(const raft::SnapshotMeta& meta) const {
    return absl::StrCat(dir.path(), "/incoming-", meta.last.index.value());
  }
};

class PeerNetworkTest : public ::testing::Test {
 protected:
  // Addresses of members 1..count; nobody listens yet.
  explicit PeerNetworkTest(int count = 3) {
    for (int i = 1; i <= count; ++i) urls_[raft::MemberId(i)] = FreeUrl();
  }

  PeerNetworkOptions OptionsFor(raft::MemberId self) {
    PeerNetworkOptions options;
    options.cluster_id = kCluster;
    options.self = self;
    options.listen = {urls_[self]};
    for (const auto& [id, url] : urls_) {
      if (id != self) options.peers.push_back({.id = id, .urls = {url}});
    }
    return options;
  }

  std::unique_ptr<TestMember> StartMember(const PeerNetworkOptions& options, storage::StateStore* store = nullptr) {
    auto member = std::make_unique<TestMember>();
    auto network = PeerNetwork::Start(options, store);
    EXPECT_TRUE(network.ok()) << network.status();
    if (!network.ok()) return nullptr;
    member->network = *std::move(network);
    member->network->Attach(&member->node, &member->leases,
                            [m = member.get()](const raft::SnapshotMeta& meta) { return m->IncomingDir(meta); });
    return member;
  }
  std::unique_ptr<TestMember> StartMember(uint64_t id) { return StartMember(OptionsFor(raft::MemberId(id))); }

  static bool AwaitConnected(const PeerNetwork& network, int count) {
    return AwaitTrue([&] { return network.connected() == count; });
  }
  static bool AwaitTrue(const std::function<bool()>& condition) { return Eventually(condition, kGenerous); }

  std::map<raft::MemberId, Url> urls_;
  const raft::MemberId a_{1}, b_{2}, c_{3};
};

}  // namespace peer_tests
}  // namespace keel::server
