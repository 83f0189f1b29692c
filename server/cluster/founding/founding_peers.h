#pragma once

// Sends a Founder's requests to the peers and collects their responses.

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "absl/time/time.h"
#include "base/url.h"
#include "server/cluster/founding/founder.h"
#include "server/cluster/peer/peer_calls.h"
#include "server/transport/net/client_io.h"

namespace keel::server {

// One thread uses it, but any thread may call Stop().
class FoundingPeers {
 public:
  explicit FoundingPeers(std::shared_ptr<TlsSource> tls) : tls_(std::move(tls)) {}

  // `member_id` is the member that is expected at `url`. The response says who is really there.
  void Add(uint64_t member_id, const Url& url);
  // Blocks until each addressee has answered or failed.
  std::vector<founding::Response> Ask(const Founder::Round& round, absl::Duration timeout);
  void Stop() { calls_.Stop(); }

 private:
  struct Address {
    uint64_t member_id = 0;
    Url url;
    std::unique_ptr<RpcChannel> channel;
    absl::StatusOr<founding::Response> response = absl::UnavailableError("not asked yet");
    std::string logged_error;
  };

  absl::StatusOr<founding::Response> AskReleased(const Address& address, uint64_t cluster_id, absl::Duration timeout);
  static void NoteFailure(uint64_t self, Address* address);

  const std::shared_ptr<TlsSource> tls_;
  ClientIo io_{"founding-io"};
  std::map<std::string, Address> addresses_;  // By URL.
  PeerCalls calls_;
};

}  // namespace keel::server
