#pragma once

// The members' side of the network: raft messages, snapshots and lease forwarding between peers, over gRPC and, where
// their URLs ask for it, TLS. Peers are dialled at their peer URLs; every connection names cluster and member, and a
// stranger is refused. Members come and go while it runs.

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "base/url.h"
#include "proto/peer.pb.h"
#include "proto/raft.pb.h"
#include "raft/node.h"
#include "raft/transport.h"
#include "server/cluster/lease_calls.h"
#include "server/cluster/peer/named_feeder.h"
#include "server/cluster/peer/peer_identity.h"
#include "server/cluster/peer/snapshot_observer.h"
#include "server/transport/net/tls_source.h"
#include "server/transport/rpc/rpc_methods.h"
#include "storage/state/state_store.h"

namespace keel::server {

// How members speak TLS to each other; both are null when they do not.
struct PeerTls {
  std::shared_ptr<TlsSource> server;  // To those who call.
  std::shared_ptr<TlsSource> client;  // To those who are called.
  // Whoever calls has to do so from an address that its certificate is for.
  bool checks_addresses = true;
};

struct PeerNetworkOptions {
  uint64_t cluster_id = 0;
  raft::MemberId self;
  storage::DirectoryRecord directory = {};
  uint64_t process = 0;                // Chosen at random by every process.
  raft::EntryId recovered = {};        // Term and last index that this process found on its disk.
  std::vector<std::string> peer_urls;  // This member's, for those who have not heard of it.
  bool joining = false;                // Until SetBook, everybody of the cluster is welcome.
  // As in PeerSelf.
  uint64_t beginning = 0;
  uint64_t former_beginning = 0;
  std::map<uint64_t, uint64_t> earlier_processes;
  bool is_admitted = true;

  std::vector<std::string> moved_to;  // See SetMoved().

  std::optional<PeerBook> book;        // The members, when they are known.
  std::vector<PeerAddress> hints;      // Where members of the book may be, too; each until it has called.
  std::vector<PeerAddress> peers;      // Further ones, without this member; until SetBook.
  std::vector<Url> listen;             // --listen-peer-urls
  size_t queue_bytes_max = 64u << 20;  // Unsent messages to one peer; beyond it they are dropped.
  size_t queue_messages_max = 4096;
  size_t snapshot_chunk_bytes = 256u << 10;
  size_t message_bytes_max = 64u << 20;  // Receive limit of one frame.
  absl::Duration election_timeout = absl::Seconds(1);  // A peer gets at least this long for an answer.
  // After a failed attempt to reach a peer; the wait doubles from the one to the other. A peer that calls here is
  // dialled at once.
  absl::Duration redial_min = absl::Milliseconds(50);
  absl::Duration redial_max = absl::Milliseconds(100);
  std::function<void(RpcMethods*)>
      add_methods;  // Further ones that peers may call; what they need outlives the network.
  PeerTls tls;
  // Hears of each change of membership that was asked for at the peer port.
  std::function<void(const RpcHeaders& headers, const absl::Status& outcome)> on_member_change;
  // Where checkpoints are made for sending: created when missing, emptied of leftovers, best on the state's own file
  // system. Empty: SendSnapshot always fails.
  std::string scratch_dir;
  // How long a peer took to answer; asked every few seconds when somebody wants to know. On a thread of the network's.
  std::function<void(raft::MemberId peer, absl::Duration took)> answered;
  SnapshotObserver* snapshots = nullptr;  // May be null.
  // A heartbeat that leaves this long after the one before it is late; 0: none is.
  absl::Duration heartbeat_late = absl::ZeroDuration();
  std::vector<NamedFeeder> replicate_from;  // The first choice first.
  bool abstains = false;                    // See PeerSelf.
  std::vector<PeerStart> seen;              // SeenStarts() of the last process.
  std::shared_ptr<LiveAncestry> ancestry = std::make_shared<LiveAncestry>();
  std::function<absl::Status(const joining::Ancestry&)> check_later_side;  // See PeerSelf.
};

struct PeerCounters {
  raft::MemberId peer;
  uint64_t sent_bytes = 0;
  uint64_t received_bytes = 0;
  uint64_t sent_failures = 0;
  uint64_t received_failures = 0;  // Messages that were malformed or not its to send.
  uint64_t disconnections = 0;     // Streams to it that were accepted and have broken.
  bool connected = false;
};

// Carries out membership changes that other members' clients have asked for. Thread-safe; must not block.
class MemberChangeTarget {
 public:
  virtual ~MemberChangeTarget() = default;
  // kUnavailable "not leader": nothing was done.
  virtual void ChangeAsLeader(peer::ChangeRequest request, absl::Time deadline,
                              absl::AnyInvocable<void(absl::StatusOr<peer::ChangeResponse>)> done) = 0;
};

class PeerNetwork : public raft::Transport, public LeaseForwarder {
 public:
  // Listens and starts dialling. kUnavailable "listen tcp ADDRESS: bind: address already in use" and the like.
  // Messages that arrive before Attach are dropped.
  // kInvalidArgument: a peer without URLs.
  static absl::StatusOr<std::unique_ptr<PeerNetwork>> Start(const PeerNetworkOptions& options,
                                                            storage::StateStore* store);

  // Where to deliver. `incoming_dir` tells where the data of a received snapshot is put before it is offered.
  virtual void Attach(raft::Node* node, LeaseTarget* leases,
                      std::function<std::string(const raft::SnapshotMeta&)> incoming_dir) = 0;
  // Null: nobody any more, and calls of ForwardChange end.
  virtual void SetChangeTarget(MemberChangeTarget* target) = 0;
  // `refused` is told of every peer's refusal of this member; on any thread, must not block. Once, soon after the
  // start: earlier refusals are repeated by the peers.
  virtual void SetRefusalListener(
      std::function<void(raftpb::PeerAck::Refusal refusal, const std::string& reason)> refused) = 0;

  // These are the members from now on: links come, go and change their address. A removed member's connections end.
  virtual void SetBook(const PeerBook& book) = 0;
  // See PeerIdentity.
  virtual void Admit(uint64_t founding_id) = 0;
  virtual bool is_admitted() const = 0;
  virtual uint64_t founding_id() const = 0;
  virtual void SetHasLeader(bool has_leader) = 0;
  virtual std::vector<PeerStart> SeenStarts() const = 0;
  // For surveys, whose hellos name no callee: this member's own, and the answer to another's. Nothing is remembered.
  virtual raftpb::PeerHello Hello() const = 0;
  virtual raftpb::PeerAck Introduce(raftpb::PeerHello hello) const = 0;
  // Log entry `index`, not applied yet, makes it a member or gives it this address: dialled there and welcome at once;
  // a book from `index` or later decides.
  virtual void Expect(const PeerAddress& peer, uint64_t index) = 0;

  // This process is reached at `urls`, whatever the book says, and says so to the peers; empty: the book is right.
  virtual void SetMoved(std::vector<std::string> urls) = 0;
  // Where a member says that it is, if the book says otherwise; of this member, too. Empty: the book is right.
  virtual std::vector<std::string> moved_to(raft::MemberId member) const = 0;

  // Also dials the members that are not connected at the addresses in `ack`.
  virtual void LearnAddresses(const raftpb::PeerAck& ack) = 0;
  // An observer prefers these members as feeders, after those of `replicate_from`.
  virtual void SetNearby(std::vector<raft::MemberId> members) = 0;

  // This member does not lead any more: what it was sending as a leader would only be in the way of the next one.
  // Must not be called before Attach().
  virtual void EndSnapshots() = 0;

  // Asks `leader` to carry out a change; blocks. kUnavailable "not leader": nothing was done. Other kUnavailable and
  // kDeadlineExceeded: the outcome is unknown.
  virtual absl::StatusOr<peer::ChangeResponse> ForwardChange(raft::MemberId leader, peer::ChangeRequest request,
                                                             absl::Time deadline) = 0;

  virtual std::vector<PeerCounters> counters() const = 0;
  // How many peers have an open stream from us.
  virtual int connected() const = 0;
  // Since when, without a break; InfiniteFuture: there is none. By Clock::Real().
  virtual absl::Time connected_since(raft::MemberId peer) const = 0;
  // Messages from peers that were malformed or not theirs to send.
  virtual uint64_t refused_messages() const = 0;
  // Connections from callers that are no members, or not any more, or not of this cluster.
  virtual uint64_t refused_callers() const = 0;
  // TLS connections that came to nothing.
  virtual uint64_t refused_handshakes() const = 0;
  // Heartbeats that this leader sent late: its machine is overloaded, or its disk holds it up.
  virtual uint64_t late_heartbeats() const = 0;

  // Closes connections and listeners; idempotent, blocks.
  virtual void Stop() = 0;
};

}  // namespace keel::server
