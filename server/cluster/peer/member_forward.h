#pragma once

// The Members service between members: who they are, whether one would be welcome, and changes on their way to the
// leader.

#include <atomic>
#include <functional>
#include <memory>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/status/statusor.h"
#include "absl/synchronization/mutex.h"
#include "absl/time/time.h"
#include "base/url.h"
#include "proto/peer.pb.h"
#include "server/cluster/peer/peer_calls.h"
#include "server/cluster/peer/peer_identity.h"
#include "server/cluster/peer/peer_method.h"
#include "server/cluster/peer/peer_network.h"
#include "server/transport/net/tls_source.h"
#include "server/transport/rpc/rpc_methods.h"
#include "storage/state/state_store.h"

namespace keel::server {

// Nothing was done, and another member should be asked.
absl::Status NotLeaderError();
bool IsNotLeader(const absl::Status& status);

etcdserverpb::Member ToMessage(const storage::MemberRecord& record);
peer::ListResponse ListMembers(const storage::StateStore& store);

// The callee's half. Thread-safe.
class MemberService {
 public:
  using Refused = std::function<void(const raftpb::PeerHello&, const PeerIdentity::Verdict&)>;

  // `store` may be null: there is nothing to list. `refused` is told of callers that belong to another founding.
  MemberService(const PeerIdentity* identity, const storage::StateStore* store, Refused refused)
      : identity_(*identity), store_(store), refused_(std::move(refused)) {}

  // Outlives them.
  void AddTo(RpcMethods* methods, const PeerCallObserver& on_change);
  // Null: there is none (any more); returns when nobody is in it.
  void SetTarget(MemberChangeTarget* target);
  raftpb::PeerAck Introduce(const raftpb::PeerHello& hello) const;

 private:
  peer::ListResponse List() const;
  void Change(const peer::ChangeRequest& request, absl::Time deadline, const PeerAnswer<peer::ChangeResponse>& answer);

  const PeerIdentity& identity_;
  const storage::StateStore* const store_;
  const Refused refused_;
  absl::Mutex mu_;
  MemberChangeTarget* target_ ABSL_GUARDED_BY(mu_) = nullptr;
};

// The asking half. Thread-safe; calls block.
class MemberClient {
 public:
  // See PeerNetwork::ForwardChange.
  absl::StatusOr<peer::ChangeResponse> Change(RpcChannel* channel, const peer::ChangeRequest& request,
                                              absl::Time deadline);
  // Calls end with kUnavailable, now and later. Idempotent; blocks until they have.
  void Stop();

 private:
  std::atomic<bool> stopped_{false};
  PeerCalls calls_;
};

// Asks one address; `tls` is a client's, for URLs that ask for TLS.
absl::StatusOr<peer::ListResponse> FetchMembers(const Url& url, const std::shared_ptr<TlsSource>& tls,
                                                absl::Duration timeout);

}  // namespace keel::server
