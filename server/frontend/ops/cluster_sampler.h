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

// Gathers what `doctor` judges, from inside the cluster: every member's sample over the peer ports, and one
// linearizable read. Gather() is for one thread; Stop() for any.
class ClusterSampler {
 public:
  // `member` outlives it. `tls` is for peer URLs that ask for TLS.
  ClusterSampler(const Member* member, std::shared_ptr<TlsSource> tls) : member_(*member), tls_(std::move(tls)) {}

  // Asks all of `members` at once, and blocks for at most 1.5 s. The facts are in the order of `members`; the status of
  // a member whose version gives no samples is kUnimplemented.
  ClusterFacts Gather(const std::vector<storage::MemberRecord>& members);

  // Ends the calls that are under way; later ones fail at once.
  void Stop() { calls_.Stop(); }

 private:
  struct Channel {
    std::vector<std::string> urls;
    std::unique_ptr<RpcChannel> channel;
  };

  // Null: the member has no usable peer URL.
  RpcChannel* ChannelTo(const storage::MemberRecord& peer);

  const Member& member_;
  const std::shared_ptr<TlsSource> tls_;
  std::unique_ptr<ClientIo> io_;          // Null until a peer is asked.
  std::map<uint64_t, Channel> channels_;  // By member id.
  PeerCalls calls_;
};

}  // namespace keel::server
