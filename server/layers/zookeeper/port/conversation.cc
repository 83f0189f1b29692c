#include "server/layers/zookeeper/port/conversation.h"

#include "absl/strings/str_cat.h"
#include "server/layers/zookeeper/model/acl.h"
#include "server/store/undone.h"

namespace keel::server::zookeeper {
namespace {

// With this much input waiting, no more is read. With this much output waiting, no request is taken.
constexpr size_t kBacklogBytes = 128 << 10;
constexpr size_t kUnsentEventBytesMax = 32 << 20;
constexpr int kStepsPerAdvance = 128;
constexpr absl::Duration kTimePerAdvance = absl::Milliseconds(1);
constexpr size_t kPingBytes = 12;
// A client has this long to open its session, and to take the last output.
constexpr absl::Duration kGraceTime = absl::Seconds(10);
constexpr absl::Duration kPingDelayMax = absl::Seconds(1);

constexpr int32_t kNotificationXid = -1;
constexpr int32_t kConnectedState = 3;

void AppendFrame(std::string* out, int32_t xid, const Reply& reply) {
  Append(out, static_cast<int32_t>(sizeof xid + sizeof reply.zxid + sizeof reply.error + reply.body.size()), xid,
         reply.zxid, reply.error);
  out->append(reply.body);
}

}  // namespace

void Conversation::Handle::Post(std::function<void(Conversation&)> work) const {
  post_([service = service_, number = number_, work = std::move(work)] {
    const std::shared_ptr<Conversation> conversation = service->Find(number);
    if (conversation == nullptr) return;
    service->Wake(number);
    work(*conversation);
  });
}

void Conversation::Handle::Resume(int64_t revision, Step step) const {
  Post([revision, step = std::move(step)](Conversation& conversation) mutable {
    conversation.next_revision_ = revision;
    conversation.next_step_ = std::move(step);
  });
}

Conversation::Conversation(Service* service, uint64_t number, Peer peer, std::function<void()> on_change)
    : service_(*service),
      store_(service->store_),
      number_(number),
      local_port_(peer.local_port),
      handle_(std::make_shared<Handle>(service, number, std::move(peer.origin))),
      on_change_(std::move(on_change)),
      deadline_(Now() + kGraceTime) {
  for (const Identity& proven : peer.identities) AddIdentity(proven);
}

bool Conversation::wants_input() const {
  if (has_input_ended_ || phase_ >= Phase::kDraining) return false;
  return input_.size() < kBacklogBytes || (!HasBadLength(0) && !FrameAt(0).has_value());
}

void Conversation::Receive(std::string_view bytes) {
  input_.tail()->append(bytes);
  heartbeat_.OnClientActive();
  service_.Wake(number_);
}

void Conversation::OnEndOfInput() {
  has_input_ended_ = true;
  service_.Wake(number_);
}

void Conversation::OnSent(size_t bytes) {
  if (output_.size() >= kBacklogBytes || memory_units_ > 0 || phase_ == Phase::kDraining) service_.Wake(number_);
  // The client's pings cannot arrive while the input is full.
  if (!wants_input()) heartbeat_.OnClientActive();
  output_.Consume(bytes);
}

void Conversation::Tick(absl::Time now) {
  if (phase_ == Phase::kServing ? heartbeat_.HasLapsed(now) : now > deadline_) return Abort();
  if (phase_ == Phase::kServing && heartbeat_.IsDue(now)) Renew();
  if (phase_ == Phase::kServing && now - locking_since_ > kPingDelayMax && IsInLockGrace(store_)) AnswerPingOutOfTurn();
}

// An ephemeral node may wait for the --lock-grace, and a client gives up a connection that leaves a ping unanswered.
void Conversation::AnswerPingOutOfTurn() {
  size_t position = 0;
  std::optional<Frame> frame = FrameAt(position);
  while (frame.has_value() && frame->type != Op::kPing) frame = FrameAt(position += frame->wire_size());
  if (!frame.has_value() || output_.size() >= kBacklogBytes || !MayAnswer()) return;
  ++service_.counts_.received;
  ++received_;
  Answer(frame->xid, {.zxid = answered_zxid_});
  const std::string others = std::string(input_.view()).erase(position, frame->wire_size());
  input_.Consume(input_.size());
  input_.tail()->append(others);
  service_.Wake(number_);
}

int Conversation::Advance(const TreeView& tree) {
  const absl::Time end = Now() + kTimePerAdvance;
  int steps = 0;
  while (phase_ < Phase::kDraining && TakeStep(tree)) {
    if (++steps < kStepsPerAdvance && Now() < end) continue;
    service_.Wake(number_);
    break;
  }
  if (phase_ == Phase::kDraining && output_.size() == 0) Abort();
  if (!has_ended()) ChargeMemory();
  if (!has_ended()) on_change_();
  return steps;
}

bool Conversation::HasRequests() const {
  if (phase_ == Phase::kGreeting) return HasBadLength(0);  // This is a word of four letters.
  return phase_ == Phase::kServing && (input_.size() > kPingBytes || saved_watches_.has_value());
}

bool Conversation::TakeStep(const TreeView& tree) {
  if (phase_ == Phase::kServing && std::exchange(is_session_in_doubt_, false)) {
    CheckSession(tree);
    return true;
  }
  if (is_waiting_) {
    if (next_step_ == nullptr || !MayAnswer()) return false;
    if (tree.revision() < next_revision_) {
      service_.Wake(number_);
      return false;
    }
    is_waiting_ = false;
    std::exchange(next_step_, nullptr)(tree);
    return true;
  }
  if (saved_watches_.has_value()) {
    if (!MayAnswer()) return false;
    RestoreNextWatch(*saved_watches_, tree);
    return true;
  }
  if (const std::optional<Frame> frame = FrameAt(0); frame.has_value()) {
    if (output_.size() >= kBacklogBytes || !MayAnswer()) return false;
    ++service_.counts_.received;
    ++received_;
    if (phase_ == Phase::kServing && RefusesWithoutLogin(*frame)) return true;
    const size_t write_bytes = phase_ == Phase::kServing && IsWrite(frame->type) ? ExecuteWrites() : 0;
    if (write_bytes == 0) phase_ == Phase::kGreeting ? Greet(*frame) : Serve(*frame, tree);
    input_.Consume(std::max(write_bytes, frame->wire_size()));
    return true;
  }
  if (HasBadLength(0)) {
    const std::string_view word = input_.view().substr(0, sizeof(int32_t));
    if (const auto text = phase_ == Phase::kGreeting ? AnswerWord(word, tree) : std::nullopt; text.has_value()) {
      output_.tail()->append(*text);
      Drain();
    } else if (word.starts_with("\x16\x03")) {  // A TLS handshake begins so.
      Refuse(absl::InvalidArgumentError("the client speaks TLS to a port without it; listen with tls://"));
    } else {
      Refuse(absl::InvalidArgumentError(absl::StrCat(
          "a request has the length ", ReadBigEndian32(word.data()),
          ", which is not between 8 and --zookeeper-max-request-bytes=", service_.options_.frame_bytes_max)));
    }
  }
  if (has_input_ended_) Drain();
  return false;
}

bool Conversation::HasBadLength(size_t position) const {
  if (input_.size() < position + sizeof(int32_t)) return false;
  const uint32_t length = ReadBigEndian32(input_.view().data() + position);
  return length < sizeof(Frame::xid) + sizeof(Frame::type) || length > service_.options_.frame_bytes_max;
}

std::optional<Conversation::Frame> Conversation::FrameAt(size_t position) const {
  Frame frame;
  if (HasBadLength(position) || !JuteReader(input_.view().substr(position)).Read(frame.bytes)) return std::nullopt;
  JuteReader(frame.bytes).Read(frame.xid, frame.type);
  return frame;
}

void Conversation::Answer(int32_t xid, const Reply& reply) {
  ++service_.counts_.sent;
  ++sent_;
  AppendFrame(output_.tail(), xid, reply);
  output_bytes_after_reply_ = output_.size();
  throttled_since_ = absl::InfiniteFuture();
  answered_zxid_ = std::max(answered_zxid_, reply.zxid);
}

void Conversation::Notify(EventType type, int64_t zxid, const std::string& path) {
  ++service_.counts_.sent;
  ++sent_;
  AppendFrame(held_events_.has_value() ? &*held_events_ : output_.tail(), kNotificationXid,
              {.zxid = zxid, .body = Encode(type, kConnectedState, path)});
}

void Conversation::OnEvent(const Event& event, const std::string& acl) {
  if (!Allows(acl, identities_, kRead)) return;
  Notify(event.type, event.zxid, event.path);
  if (output_.size() <= output_bytes_after_reply_ + kUnsentEventBytesMax) return ChargeMemory();
  Refuse(absl::ResourceExhaustedError("the client does not read its notifications"));
  Abort();
}

void Conversation::Execute(const char* method, FamilyRequest request,
                           std::function<void(const absl::StatusOr<FamilyReply>&, const TreeView&)> then) {
  is_waiting_ = true;
  Caller caller = handle_->CallerOf(method);
  caller.request_bytes = request.command.request().size();
  store_.Execute(caller, std::move(request),
                 [handle = handle_, then = std::move(then)](absl::StatusOr<FamilyReply> reply) mutable {
                   const int64_t revision = reply.ok() ? reply->revision : 0;
                   handle->Resume(revision, std::bind_front(std::move(then), std::move(reply)));
                 });
}

// A connection's first unit is free, so one with little to hold is never refused.
void Conversation::ChargeMemory() {
  const size_t bytes = input_.size() + throttled_frames_.size() + output_.size() +
                       (held_events_.has_value() ? held_events_->size() : 0) +
                       (saved_watches_.has_value() ? saved_watches_->bytes() : 0) + service_.watches_.BytesOf(number_);
  const size_t units = bytes / Service::kMemoryUnitBytes;
  const size_t before = std::exchange(memory_units_, units);
  if (units == before) return;
  memory_ = nullptr;
  if (units == 0) return;
  memory_ = service_.memory_.Take(HolderAt(handle_->address()), static_cast<int64_t>(units)).value_or(nullptr);
  if (memory_ != nullptr) return;
  Refuse(absl::ResourceExhaustedError(
      absl::StrCat("the connection's buffers and watches take ", bytes,
                   " bytes, and its address has used up its share of --zookeeper-memory-bytes=",
                   service_.options_.memory_bytes_max)));
  Abort();
}

void Conversation::Refuse(const absl::Status& why) {
  service_.NoteRefusal(handle_->address(), why);
  Drain();
}

void Conversation::Drain() {
  if (phase_ >= Phase::kDraining) return;
  // The session lasts for its timeout after the last request.
  if (phase_ == Phase::kServing && heartbeat_.is_owed()) Renew();
  phase_ = Phase::kDraining;
  deadline_ = Now() + kGraceTime;
  service_.watches_.RemoveAll(number_);
  service_.sessions_.erase({session_.id, number_});
}

void Conversation::Abort() {
  if (has_ended()) return;
  const std::shared_ptr<Conversation> self = shared_from_this();
  Drain();
  phase_ = Phase::kEnded;
  admission_ = memory_ = nullptr;
  service_.conversations_.erase(number_);
  --service_.counts_.connections;
  on_change_();
}

}  // namespace keel::server::zookeeper
