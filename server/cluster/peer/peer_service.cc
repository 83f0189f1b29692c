#include "server/cluster/peer/peer_service.h"

#include <memory>
#include <optional>
#include <utility>

#include "absl/algorithm/container.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "base/log.h"
#include "raft/wire.h"

namespace keel::server {

// One stream from a peer. What is written is the PeerAck, and a refusal when the peer stops being welcome.
class PeerService::IncomingStream final : public CallHandler {
 public:
  IncomingStream(PeerService* service, std::shared_ptr<ServerCall> call)
      : service_(*service), call_(std::move(call)), peer_(service) {}

  // On any thread.
  void JudgeAgain() {
    raftpb::PeerHello hello;
    {
      absl::MutexLock lock(&mu_);
      if (!accepted_.has_value()) return;
      hello = *accepted_;
    }
    const PeerIdentity::Verdict verdict = service_.identity_.Judge(hello);
    if (!verdict.accepted()) Say(service_.Refusal(hello, verdict));
  }

  // Returns true if this stream comes from the same member as `hello`, but from another process at another address.
  bool IsTwinOf(const raftpb::PeerHello& hello) {
    absl::MutexLock lock(&mu_);
    return accepted_.has_value() && accepted_->from() == hello.from() && accepted_->process() != hello.process() &&
           !absl::c_equal(accepted_->peer_urls(), hello.peer_urls());
  }

 private:
  void OnMessage(std::string message) override {
    if (!frame_.ParseFromString(message)) return call_->Finish(absl::InternalError("not a PeerFrame"));
    const StreamAnswer answer = peer_.Take(&frame_);
    if (answer.ack.has_value() && answer.status.ok()) {
      absl::MutexLock lock(&mu_);
      accepted_ = frame_.hello();
    }
    Say(answer);
    if (answer.status.ok()) call_->Read();
  }
  void OnCaughtUp() override { peer_.Deliver(); }
  void OnHalfClose() override { call_->Finish(absl::OkStatus()); }
  void OnClosed() override { service_.Forget(this); }

  void Say(const StreamAnswer& answer) {
    if (answer.ack.has_value()) call_->Send(Payload(answer.ack->SerializeAsString()), /*more_follows=*/false);
    if (!answer.status.ok()) call_->Finish(answer.status);
  }

  PeerService& service_;
  const std::shared_ptr<ServerCall> call_;
  IncomingPeer peer_;
  raftpb::PeerFrame frame_;  // On the heap, not an arena: payloads are moved out of it.

  absl::Mutex mu_;
  std::optional<raftpb::PeerHello> accepted_ ABSL_GUARDED_BY(mu_);  // With which the stream has begun.
};

// The chunks of one snapshot, as its connection brings them and a thread of its own takes them.
class PeerService::IncomingSnapshot final : public CallHandler, public SnapshotChunks {
 public:
  explicit IncomingSnapshot(std::shared_ptr<ServerCall> call) : call_(std::move(call)) {}

  bool Read(raftpb::SnapshotChunk* chunk) override {
    call_->Read();
    absl::MutexLock lock(&mu_);
    auto there = [this]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) { return message_.has_value() || is_over_; };
    mu_.Await(absl::Condition(&there));
    if (!message_.has_value()) return false;
    const std::string message = *std::move(message_);
    message_.reset();
    return chunk->ParseFromString(message);
  }

 private:
  void OnMessage(std::string message) override {
    absl::MutexLock lock(&mu_);
    message_ = std::move(message);
  }
  void OnHalfClose() override { OnClosed(); }
  void OnClosed() override {
    absl::MutexLock lock(&mu_);
    is_over_ = true;
  }

  const std::shared_ptr<ServerCall> call_;
  absl::Mutex mu_;
  std::optional<std::string> message_ ABSL_GUARDED_BY(mu_);
  bool is_over_ ABSL_GUARDED_BY(mu_) = false;
};

PeerService::PeerService(PeerIdentity* identity, Delivery* delivery, SnapshotObserver* snapshots, Events events)
    : identity_(*identity),
      delivery_(*delivery),
      receiver_(identity, delivery, snapshots),
      events_(std::move(events)) {}

void PeerService::AddTo(RpcMethods* methods) {
  constexpr char kRaftTransport[] = "keel.raftpb.RaftTransport";
  methods->Add(kRaftTransport, "Stream",
               {.client_streams = true, .lasts = true, .serve = [this](std::shared_ptr<ServerCall> call, const auto&) {
                  auto stream = std::make_shared<IncomingStream>(this, call);
                  {
                    absl::MutexLock lock(&mu_);
                    streams_.emplace(stream.get(), stream);
                  }
                  call->Listen(std::move(stream));
                  call->Read();
                }});
  methods->Add(kRaftTransport, "InstallSnapshot",
               {.client_streams = true, .lasts = true, .serve = [this](std::shared_ptr<ServerCall> call, const auto&) {
                  ReceiveSnapshot(std::move(call));
                }});
}

void PeerService::ReceiveSnapshot(std::shared_ptr<ServerCall> call) {
  if (const absl::Status refused = receiver_.Begin(); !refused.ok()) return call->Finish(refused);
  auto chunks = std::make_shared<IncomingSnapshot>(call);
  call->Listen(chunks);
  snapshots_.Run([this, call, chunks] {
    raftpb::SnapshotReceipt receipt;
    const absl::Status status = receiver_.Receive(chunks.get(), &receipt);
    if (!status.ok()) return call->Finish(status);
    call->Finish(absl::OkStatus(), Payload(receipt.SerializeAsString()));
  });
}

std::vector<std::shared_ptr<PeerService::IncomingStream>> PeerService::OpenStreams() const {
  std::vector<std::shared_ptr<IncomingStream>> open;
  absl::MutexLock lock(&mu_);
  for (const auto& [raw, stream] : streams_) {
    if (auto held = stream.lock()) open.push_back(std::move(held));
  }
  return open;
}

void PeerService::JudgeAgain() {
  for (const auto& stream : OpenStreams()) stream->JudgeAgain();
}

void PeerService::Forget(IncomingStream* stream) {
  absl::MutexLock lock(&mu_);
  streams_.erase(stream);
}

void PeerService::Stop() {
  receiver_.Stop();
  snapshots_.Stop();
}

StreamAnswer IncomingPeer::Take(raftpb::PeerFrame* frame) {
  StreamAnswer answer;
  if (traffic_ == nullptr) {
    const PeerIdentity::Verdict verdict = service_.Greet(frame->hello());
    if (!verdict.accepted()) return service_.Refusal(frame->hello(), verdict);
    hello_ = frame->hello();
    epoch_ = service_.identity_.epoch();
    traffic_ = service_.traffic(raft::MemberId(hello_.from()));
    answer.ack.emplace().set_format(kPeerFormat);
    service_.events_.acknowledge(&*answer.ack);
  } else if (const uint64_t epoch = service_.identity_.epoch(); epoch != epoch_) {
    // Who is a member has changed under the stream.
    epoch_ = epoch;
    const PeerIdentity::Verdict verdict = service_.identity_.Judge(hello_);
    if (!verdict.accepted()) return service_.Refusal(hello_, verdict);
  }
  traffic_->bytes.fetch_add(frame->ByteSizeLong(), std::memory_order_relaxed);
  const absl::Status status = service_.ReadFrame(hello_, traffic_, frame, &taken_);
  if (!status.ok() && !std::exchange(complained_, true)) {
    KEEL_LOG_ERROR("refused a message from a peer",
                   {{"member", HexId(service_.identity_.self())}, {"peer", HexId(hello_.from())}, {"error", status}});
  }
  return answer;
}

void IncomingPeer::Deliver() {
  if (taken_.empty()) return;
  service_.delivery_.WithNode([this](raft::Node& node) { node.Deliver(std::exchange(taken_, {})); });
  taken_.clear();  // Without a node there is nobody to hear it.
}

StreamAnswer PeerService::Refusal(const raftpb::PeerHello& hello, const PeerIdentity::Verdict& verdict) {
  NoteRefusal(hello, verdict);
  StreamAnswer answer;
  raftpb::PeerAck& refusal = answer.ack.emplace();
  refusal.set_format(kPeerFormat);
  refusal.set_refusal(verdict.refusal);
  refusal.set_reason(verdict.reason);
  answer.status = verdict.status();
  return answer;
}

PeerIdentity::Verdict PeerService::Greet(const raftpb::PeerHello& hello) {
  // A copy of a member counts more starts than the original, but must not take its place while the original runs.
  if (absl::c_any_of(OpenStreams(), [&hello](const auto& stream) { return stream->IsTwinOf(hello); })) {
    return {.refusal = raftpb::PeerAck::STRANGER,
            .reason = absl::StrFormat("member %x is connected from another address; stop it there, or start this copy "
                                      "with --drill",
                                      hello.from())};
  }
  PeerIdentity::Verdict verdict = identity_.Greet(hello);
  if (verdict.newcomer.has_value()) events_.newcomer(*verdict.newcomer, verdict.newcomer_index);
  if (verdict.accepted()) events_.caller(raft::MemberId(hello.from()), verdict.moved_to);
  return verdict;
}

void PeerService::NoteRefusal(const raftpb::PeerHello& hello, const PeerIdentity::Verdict& verdict) {
  if (verdict.refusal == raftpb::PeerAck::STRANGER && !identity_.is_admitted()) return;  // The caller is only early.
  refused_callers_.fetch_add(1, std::memory_order_relaxed);
  constexpr size_t kLoggedMax = 64;
  {
    absl::MutexLock lock(&mu_);
    if (logged_.size() >= kLoggedMax && !logged_.contains(hello.from())) return;
    std::string& logged = logged_[hello.from()];
    if (logged == verdict.reason) return;
    logged = verdict.reason;
  }
  KEEL_LOG_WARN("rejected connection on peer endpoint", {{"member", HexId(identity_.self())},
                                                         {"peer", HexId(hello.from())},
                                                         {"url", absl::StrJoin(hello.peer_urls(), ",")},
                                                         {"error", verdict.reason}});
}

PeerService::Traffic* PeerService::traffic(raft::MemberId peer) {
  absl::MutexLock lock(&mu_);
  std::unique_ptr<Traffic>& traffic = traffic_[peer];
  if (traffic == nullptr) traffic = std::make_unique<Traffic>();
  return traffic.get();
}

PeerService::Received PeerService::received(raft::MemberId peer) const {
  absl::MutexLock lock(&mu_);
  const auto found = traffic_.find(peer);
  if (found == traffic_.end()) return {};
  return {.bytes = found->second->bytes.load(std::memory_order_relaxed),
          .refused = found->second->refused.load(std::memory_order_relaxed)};
}

absl::Status PeerService::ReadFrame(const raftpb::PeerHello& hello, Traffic* traffic, raftpb::PeerFrame* frame,
                                    std::vector<raft::Message>* messages) {
  const raft::MemberId from(hello.from());
  absl::Status first_error;
  for (raftpb::Message& wire : *frame->mutable_messages()) {
    const uint64_t said_from = wire.from();
    const uint64_t said_to = wire.to();
    absl::StatusOr<raft::Message> message = raft::DecodeMessage(std::move(wire));
    if (message.ok() && (message->from != from || message->to != identity_.self())) {
      message = absl::InvalidArgumentError(absl::StrFormat("message from member %x to member %x on the stream from %x",
                                                           said_from, said_to, from.value()));
    }
    if (message.ok()) {
      if (absl::Status led = identity_.NoteLeader(hello, *message); !led.ok()) message = std::move(led);
    }
    if (message.ok()) {
      identity_.NotePromise(hello.process(), *message);
      messages->push_back(*std::move(message));
      continue;
    }
    refused_messages_.fetch_add(1, std::memory_order_relaxed);
    traffic->refused.fetch_add(1, std::memory_order_relaxed);
    first_error.Update(message.status());
  }
  if (!messages->empty()) identity_.own().ancestry->NoteHeard(from);
  return first_error;
}

}  // namespace keel::server
