#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/synchronization/mutex.h"
#include "base/run_queue.h"
#include "proto/raft.pb.h"
#include "raft/message.h"
#include "server/cluster/peer/delivery.h"
#include "server/cluster/peer/peer_identity.h"
#include "server/cluster/peer/snapshot_receiver.h"
#include "server/transport/rpc/rpc_methods.h"

namespace keel::server {

// What a caller's stream of messages is answered.
struct StreamAnswer {
  std::optional<raftpb::PeerAck> ack;  // To be sent.
  absl::Status status;                 // Not OK: after `ack`, the end of the stream.
};

// The callee's half of RaftTransport. What a stream of messages brings is handed to the node by the thread that reads
// its connection, which may then wait for the disk; a snapshot has a thread of its own for as long as it takes.
//
// Thread-safe.
class PeerService {
 public:
  // Who has called. Neither may block.
  struct Events {
    // An accepted peer that was not known before.
    std::function<void(const PeerAddress&, uint64_t index)> newcomer;
    // Every accepted stream; after `newcomer`. `moved_to` as in the verdict.
    std::function<void(raft::MemberId peer, const std::vector<Url>& moved_to)> caller;
    // Adds to the acknowledgement of an accepted stream; after `caller`.
    std::function<void(raftpb::PeerAck* ack)> acknowledge = [](raftpb::PeerAck*) {};
  };
  // `snapshots` may be null.
  PeerService(PeerIdentity* identity, Delivery* delivery, SnapshotObserver* snapshots, Events events);

  ~PeerService() { Stop(); }

  // Outlives them.
  void AddTo(RpcMethods* methods);

  // Who is a member may have changed: callers that are not welcome any more are told so, also those that say nothing.
  void JudgeAgain();
  // Counts a refusal, and logs it unless the caller was refused for the same reason before.
  void NoteRefusal(const raftpb::PeerHello& hello, const PeerIdentity::Verdict& verdict);
  // No more waiting for decisions about snapshots; returns when none is being received any more. Idempotent.
  void Stop();

  struct Received {
    uint64_t bytes = 0;
    uint64_t refused = 0;  // Messages that made no sense or were not the peer's to send.
  };
  Received received(raft::MemberId peer) const;
  // Messages that made no sense or were not the caller's to send.
  uint64_t refused_messages() const { return refused_messages_.load(std::memory_order_relaxed); }
  // Streams and snapshots whose caller was not welcome.
  uint64_t refused_callers() const { return refused_callers_.load(std::memory_order_relaxed); }

 private:
  friend class IncomingPeer;
  class IncomingStream;
  class IncomingSnapshot;

  // By peer; entries stay, since ids do not come back.
  struct Traffic {
    std::atomic<uint64_t> bytes{0};
    std::atomic<uint64_t> refused{0};
  };
  Traffic* traffic(raft::MemberId peer);

  void ReceiveSnapshot(std::shared_ptr<ServerCall> call);
  std::vector<std::shared_ptr<IncomingStream>> OpenStreams() const;
  void Forget(IncomingStream* stream);
  StreamAnswer Refusal(const raftpb::PeerHello& hello, const PeerIdentity::Verdict& verdict);

  PeerIdentity::Verdict Greet(const raftpb::PeerHello& hello);
  // Adds what is well-formed to `messages`, and says what was wrong with the first that was not.
  absl::Status ReadFrame(const raftpb::PeerHello& hello, Traffic* traffic, raftpb::PeerFrame* frame,
                         std::vector<raft::Message>* messages);

  PeerIdentity& identity_;
  Delivery& delivery_;
  SnapshotReceiver receiver_;
  const Events events_;
  std::atomic<uint64_t> refused_messages_{0};
  std::atomic<uint64_t> refused_callers_{0};

  RunQueue snapshots_{"snapshot-recv"};

  mutable absl::Mutex mu_;
  std::map<IncomingStream*, std::weak_ptr<IncomingStream>> streams_ ABSL_GUARDED_BY(mu_);  // That are open.
  std::map<raft::MemberId, std::unique_ptr<Traffic>> traffic_ ABSL_GUARDED_BY(mu_);
  // A caller that is refused comes again; each reason is logged once. Bounded.
  std::map<uint64_t, std::string> logged_ ABSL_GUARDED_BY(mu_);
};

// What one member hears of another on one stream: the hello, then frames. Not thread-safe; ends before the service.
class IncomingPeer {
 public:
  explicit IncomingPeer(PeerService* service) : service_(*service) {}

  // The next frame, of which it takes what it needs. What it says is kept until Deliver().
  StreamAnswer Take(raftpb::PeerFrame* frame);
  // Hands over what has been taken. To be called when nothing more is there yet: frames that have come together are one
  // delivery, and what they bring shares a sync.
  void Deliver();

 private:
  PeerService& service_;
  PeerService::Traffic* traffic_ = nullptr;  // Set by the hello, as are the next two.
  raftpb::PeerHello hello_;
  uint64_t epoch_ = 0;
  std::vector<raft::Message> taken_;
  bool complained_ = false;
};

}  // namespace keel::server
