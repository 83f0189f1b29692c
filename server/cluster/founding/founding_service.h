#pragma once

// Runs the protocol that admits new data directories to a cluster. It answers peers' requests on the peer port, and
// sends its own from a thread until this member's directory is admitted.

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "raft/node.h"
#include "server/cluster/founding/founding_file.h"
#include "server/cluster/peer/peer_identity.h"
#include "server/cluster/proposer.h"
#include "server/transport/net/tls_source.h"
#include "server/transport/rpc/rpc_methods.h"

namespace keel::server {

// Thread-safe.
class FoundingService {
 public:
  struct Options {
    FounderOptions founder;
    std::vector<PeerAddress> peers;         // The candidate addresses of the other members.
    std::map<uint64_t, std::string> names;  // Maps the initial members' ids to names, for log messages.
    std::vector<std::string> peer_urls;     // This member's peer URLs.
    uint32_t version = 0;                   // This member's version.
    std::shared_ptr<TlsSource> tls;
    absl::Duration call_timeout = absl::Seconds(1);
  };
  // At most one callback runs, and none if the cluster has already admitted this member's data directory. Callbacks
  // must not block.
  struct Events {
    std::function<void(uint64_t founding_id)> admitted;
    std::function<void()> removed;
    std::function<void(absl::Status)> failed;
  };

  // `file`, `store` and `proposer` must outlive the service.
  static std::unique_ptr<FoundingService> Create(Options options, FoundingFile* file, const storage::StateStore* store,
                                                 Proposer* proposer);
  virtual ~FoundingService() = default;

  // The service outlives `methods`.
  virtual void AddTo(RpcMethods* methods) = 0;
  // REQUIRES: the proposer is attached to `node`, which lives until Stop().
  virtual void Start(const raft::Node* node, Events events) = 0;
  // Idempotent; blocks until the thread has ended.
  virtual void Stop() = 0;

  // Says why the directory is not admitted yet, and who is silent. It is empty before the first survey too.
  virtual std::string waits_for() = 0;
};

}  // namespace keel::server
