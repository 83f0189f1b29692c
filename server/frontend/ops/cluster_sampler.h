#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "server/cluster/peer/peer_calls.h"
#include "server/frontend/ops/checkup/checkup.h"
#include "server/store/member.h"
#include "server/transport/net/client_io.h"

namespace keel::server {

// Collects the input of the `keelctl doctor` checks on a member. It fetches all members' status and metrics over the
// peer ports, and tries one linearizable read. One thread calls Gather(), and any may call Stop().
class ClusterSampler {
 public:
  // `member` must outlive the sampler. `tls` is used for peer URLs that ask for TLS.
  ClusterSampler(const Member* member, std::shared_ptr<TlsSource> tls) : member_(*member), tls_(std::move(tls)) {}

  // Asks all `members` in parallel, and blocks for at most an election timeout, clamped to between 1.5 and 10 s. The
  // facts are in the order of `members`. A member too old to send samples gets the status kUnimplemented.
  ClusterFacts Gather(const std::vector<storage::MemberRecord>& members);

  // Ends the calls that are under way; later ones fail at once.
  void Stop() { calls_.Stop(); }

 private:
  struct Channel {
    std::vector<std::string> urls;
    std::unique_ptr<RpcChannel> channel;
  };

  // Returns null if the member has no usable peer URL.
  RpcChannel* ChannelTo(const storage::MemberRecord& peer);

  const Member& member_;
  const std::shared_ptr<TlsSource> tls_;
  std::unique_ptr<ClientIo> io_;          // Null until a peer is asked.
  std::map<uint64_t, Channel> channels_;  // By member id.
  PeerCalls calls_;
};

}  // namespace keel::server
