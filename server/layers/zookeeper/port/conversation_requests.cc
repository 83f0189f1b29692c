// Serves the requests of a conversation that has its session.

#include <algorithm>
#include "base/check.h"
#include "server/layers/zookeeper/model/acl.h"
#include "server/layers/zookeeper/model/family.h"
#include "server/layers/zookeeper/model/writes.h"
#include "server/layers/zookeeper/port/conversation.h"
#include "server/layers/zookeeper/port/reads.h"
#include "storage/state/namespace_errors.h"

namespace keel::server::zookeeper {
namespace {

constexpr size_t kWritesPerCommandMax = 256;
constexpr size_t kCommandBytes = 64 << 10;  // Only a single write makes a larger command.
constexpr int64_t kWriteOverheadBytes = 256;
// A list or a multiRead that looks at more than this leaves the thread that all connections share.
constexpr size_t kShortReadBytesMax = 32 << 10;

bool Stores(const Request& request) {
  return std::ranges::any_of(request.operations,
                             [](const Operation& op) { return op.type != Op::kDelete && op.type != Op::kCheck; });
}

void NameKeys(const Request& request, Access access, Needs* needs) {
  for (const Operation& op : request.operations) needs->keys.push_back({access, needs->Keep(NodeKey(op.path))});
}

// Returns nullopt if the request may have been executed, or if the client should try another member.
std::optional<Error> ErrorFor(const absl::Status& status) {
  if (absl::IsPermissionDenied(status)) return Error::kNoAuth;
  if (storage::IsOverLimit(status) || status == errors::kNoSpace()) return Error::kOverLimit;
  const std::optional<std::string> type = ErrorTypeOf(status);
  if (type == errors::kRequestTooLarge.text || type == errors::kReplyTooLarge.text) return Error::kBadArguments;
  return std::nullopt;
}

// A multi that fails has its error among its results.
Error FailureOf(Op type, const Reply& reply) {
  Error error = reply.error;
  Op result = Op::kError;
  bool is_end = false;
  for (JuteReader in(reply.body); type == Op::kMulti && error == Error::kOk;) {
    if (!in.Read(result, is_end) || is_end || result != Op::kError || !in.Read(error, error)) break;
  }
  return error;
}

// Each pair has the type of a write and the number of its paths.
std::vector<AuditPart> AuditWrites(const std::vector<std::pair<Op, size_t>>& writes, const std::string& result) {
  std::vector<Reply> replies;
  KEEL_CHECK(JuteReader(result).Read(replies) && replies.size() == writes.size());
  std::vector<AuditPart> parts;
  for (size_t i = 0; i < writes.size(); ++i) {
    const Error error = FailureOf(writes[i].first, replies[i]);
    absl::Status outcome;
    if (error != Error::kOk)
      outcome = absl::AbortedError("ZooKeeper's error " + std::to_string(static_cast<int>(error)));
    if (error == Error::kNoAuth) outcome = errors::kPermissionDenied();
    if (parts.empty() || parts.back().outcome != outcome) parts.push_back({.outcome = outcome});
    parts.back().keys += writes[i].second;
  }
  return parts;
}

}  // namespace

void Conversation::Serve(const Frame& frame, const TreeView& tree) {
  switch (frame.type) {
    case Op::kPing:
      // A client that has yet to restore its watches must not count later changes as seen.
      return Answer(frame.xid, {answered_zxid_});
    case Op::kCloseSession:
      return CloseSession(frame.xid);
    case Op::kAuth:
      return LogIn(frame);
    case Op::kSasl:
      return TakeSaslToken(frame);
    case Op::kReconfig:
      return Answer(frame.xid, {tree.zxid, Error::kReconfigDisabled});
    case Op::kSetWatches:
    case Op::kSetWatches2:
      return SetWatches(frame, tree);
    case Op::kWhoAmI: {
      Identities shown = identities_;
      for (Identity& who : shown) who.id = UserOf(who);
      return Answer(frame.xid, {.zxid = tree.zxid, .body = Encode(shown)});
    }
    default:
      return ServePaths(frame, tree);
  }
}

void Conversation::ServePaths(const Frame& frame, const TreeView& tree) {
  Request request;
  const Error malformed = ParseRequest(frame.from_type(), &request);
  if (malformed == Error::kUnimplemented) {
    Answer(frame.xid, {-1, malformed});
    return Refuse(
        absl::UnimplementedError("a request has the unknown type " + std::to_string(static_cast<int>(frame.type))));
  }
  if (malformed != Error::kOk) return Answer(frame.xid, {tree.zxid, malformed});

  // The store decides at once, since the caller is a port's user. The tree's feed has checked the right to this view.
  RequestTerms terms{.needs = {.who = WhoForRates(), .kind = Needs::Kind::kRead}, .uses_live_data = true};
  NameKeys(request, Access::kRead, &terms.needs);
  bool is_served = false;
  const auto serve = [&](const Caller&, Done done) {
    is_served = true;
    done(ServeAdmitted(frame, std::move(request), tree) == Error::kNoAuth ? errors::kPermissionDenied()
                                                                          : absl::OkStatus());
  };
  store_.Guard(handle_->CallerOf("read"), std::move(terms), serve, [&](const absl::Status& status) {
    if (!is_served && !Throttle(status, input_.view().substr(0, frame.wire_size()), 1))
      AnswerFailure({frame.xid}, status, tree);
  });
}

Error Conversation::ServeAdmitted(const Frame& frame, Request request, const TreeView& tree) {
  if (frame.type == Op::kSync) {
    Sync(frame.xid, request.operations[0].path);
    return Error::kOk;
  }
  if (frame.type != Op::kAddWatch && frame.type != Op::kCheckWatches && frame.type != Op::kRemoveWatches)
    return ServeRead(frame.xid, std::move(request), tree);
  const Error error = ChangeWatch(request.operations[0]);
  Answer(frame.xid, {tree.zxid, error, frame.type == Op::kAddWatch && error == Error::kOk ? Encode(error) : ""});
  return error;
}

size_t Conversation::ExecuteWrites() {
  Writes writes{session_.id, session_.connection, service_.host_.unix_millis(), identities_};
  writes.ephemerals_max = service_.options_.ephemerals_max;
  Needs named;
  std::vector<int32_t> xids;
  std::vector<std::pair<Op, size_t>> shapes;
  size_t bytes = 0;
  while (xids.size() < kWritesPerCommandMax) {
    const std::optional<Frame> frame = FrameAt(bytes);
    Request write;
    if (!frame.has_value() || !IsWrite(frame->type) || ParseRequest(frame->from_type(), &write) != Error::kOk) break;
    // A full store refuses a command as a whole, and must not refuse deletes.
    if (bytes > 0 && (bytes + frame->wire_size() > kCommandBytes || Stores(write) != named.stores)) break;
    named.stores = Stores(write);
    named.takes_lock |= std::ranges::any_of(write.operations, CreatesEphemeral);
    NameKeys(write, Access::kWrite, &named);
    writes.requests.emplace_back(frame->from_type());
    xids.push_back(frame->xid);
    shapes.emplace_back(write.type, write.operations.size());
    bytes += frame->wire_size();
    if (frame->type == Op::kSetAcl) break;  // It stores the node's data again, however short the request is.
  }
  if (xids.empty()) return 0;
  service_.counts_.received += xids.size() - 1;
  received_ += xids.size() - 1;
  FamilyRequest request = ToFamilyRequest(std::move(writes));
  request.audit_parts = std::bind_front(AuditWrites, std::move(shapes));
  request.needs.Add(named);
  request.needs.who = WhoForRates();
  request.needs.stores = named.stores;
  if (named.stores)
    request.command.set_stored_bytes(static_cast<int64_t>(bytes) + std::ssize(named.keys) * kWriteOverheadBytes);
  if (named.takes_lock) locking_since_ = Now();
  Execute("write", std::move(request),
          [this, xids = std::move(xids), frames = std::string(input_.view().substr(0, bytes)), began = Now()](
              const absl::StatusOr<FamilyReply>& result, const TreeView& tree) {
            locking_since_ = absl::InfiniteFuture();
            if (Throttle(result.status(), frames, xids.size())) return;
            if (!result.ok()) return AnswerFailure(xids, result.status(), tree);
            service_.latency_.Add(Now() - began);
            std::vector<Reply> replies;
            KEEL_CHECK(JuteReader(result->bytes).Read(replies) && replies.size() == xids.size());
            for (size_t i = 0; i < xids.size(); ++i) Answer(xids[i], replies[i]);
          });
  return bytes;
}

bool Conversation::Throttle(const absl::Status& why, std::string_view frames, size_t count) {
  const std::optional<storage::ExceededLimit> exceeded = storage::ExceededLimitOf(why);
  if (!exceeded.has_value() || exceeded->limit != storage::NamespaceLimit::kRequests) return false;
  is_waiting_ = true;
  throttled_frames_ = frames;
  throttled_since_ = std::min(throttled_since_, Now());
  service_.throttled_.emplace(throttled_since_, number_);
  service_.counts_.received -= count;  // The next try counts them.
  received_ -= count;
  return true;
}

void Conversation::RetryThrottled() {
  throttled_frames_.append(input_.view());
  input_.Consume(input_.size());
  input_.tail()->append(std::exchange(throttled_frames_, {}));
  is_waiting_ = false;
}

// Kazoo gives its connection up if it gets no answer for a third of its timeout, less 0.4 s.
Needs::Who Conversation::WhoForRates() const {
  const bool is_starved =
      throttled_since_ != absl::InfiniteFuture() && Now() - throttled_since_ > heartbeat_.timeout() / 6;
  return is_starved ? Needs::Who::kAnyUser : Needs::Who::kKeyUser;
}

void Conversation::AnswerFailure(const std::vector<int32_t>& xids, const absl::Status& why, const TreeView& tree) {
  const std::optional<Error> error = ErrorFor(why);
  if (!error.has_value()) return Refuse(why);
  service_.NoteRefusal(handle_->address(), why);
  for (const int32_t xid : xids) Answer(xid, {tree.zxid, *error});
}

Error Conversation::ServeRead(int32_t xid, Request request, const TreeView& tree) {
  absl::StatusOr<ReadResult> result = ExecuteRead(
      request, {*tree.keys, identities_, session_.id, [](size_t bytes) { return bytes <= kShortReadBytesMax; }});
  if (!result.ok()) {
    Refuse(result.status());
    return Error::kRuntimeInconsistency;
  }
  if (result->watch != 0) service_.watches_.Add(number_, request.operations[0].path, result->watch);
  result->was_stopped ? ServeLongRead(xid, std::move(request), tree)
                      : Answer(xid, {tree.zxid, result->error, std::move(result->body)});
  return result->error;
}

// The read keeps this turn's view, at which its watch was set. The store lends it a thread and memory.
void Conversation::ServeLongRead(int32_t xid, Request request, const TreeView& tree) {
  struct Outcome {
    Reply reply;
    std::shared_ptr<ReplyShare> share;
  };
  const auto outcome = std::make_shared<Outcome>();
  auto attempt = [outcome, tree, request = std::move(request), client = identities_, session = session_.id](
                     const storage::ReadView&, const std::shared_ptr<ReplyShare>& share) {
    absl::StatusOr<ReadResult> result =
        ExecuteRead(request, {*tree.keys, client, session, [&share](size_t bytes) { return share->Grow(bytes); }});
    if (result.ok() && !result->was_stopped) *outcome = {{tree.zxid, result->error, std::move(result->body)}, share};
    return result.status();
  };
  const auto finish = [this, xid, outcome](const absl::Status& status, const TreeView& now) {
    if (status.ok()) Answer(xid, outcome->reply);
    output_.tail()->append(std::exchange(held_events_, std::nullopt).value_or(""));
    if (!status.ok()) AnswerFailure({xid}, status, now);
  };
  is_waiting_ = true;
  held_events_.emplace();
  store_.View(
      handle_->CallerOf("read"), Consistency::kSerializable, std::move(attempt),
      [handle = handle_, finish](const absl::Status& status) { handle->Resume(0, std::bind_front(finish, status)); });
}

void Conversation::Sync(int32_t xid, const std::string& path) {
  const auto finish = [this, xid, path](const absl::Status& status, const TreeView& tree) {
    is_syncing_ = false;
    status.ok() ? Answer(xid, {.zxid = tree.zxid, .body = Encode(path)}) : Refuse(status);
  };
  is_waiting_ = is_syncing_ = true;
  store_.Barrier([store = &store_, handle = handle_, finish](const absl::Status& status) {
    const int64_t revision = status.ok() ? store->facts().current_revision().value() : 0;
    handle->Resume(revision, std::bind_front(finish, status));
  });
}

// Clients ignore an error here and would lose their watches, so no rate applies.
void Conversation::SetWatches(const Frame& frame, const TreeView& tree) {
  saved_watches_ = SavedWatches::Parse(frame.type, frame.body());
  saved_watches_xid_ = frame.xid;
  if (!saved_watches_.has_value()) Answer(frame.xid, {tree.zxid, Error::kMarshalling});
}

void Conversation::RestoreNextWatch(SavedWatches& saved, const TreeView& tree) {
  if (saved.empty()) {
    saved_watches_.reset();
    // Further pieces may follow, so the client has not seen more than before.
    return Answer(saved_watches_xid_, {answered_zxid_});
  }
  const absl::StatusOr<SavedWatches::Outcome> outcome = saved.RestoreNext(*tree.keys, identities_, &service_.nodes_);
  if (!outcome.ok()) return Refuse(outcome.status());
  if (outcome->watch != 0) service_.watches_.Add(number_, outcome->path, outcome->watch);
  if (const std::optional<EventType> missed = outcome->missed; missed.has_value()) Notify(*missed, -1, outcome->path);
}

Error Conversation::ChangeWatch(const Operation& op) {
  WatchTable& watches = service_.watches_;
  if (op.type == Op::kAddWatch) {
    if (op.mode != 0 && op.mode != 1) return Error::kMarshalling;
    watches.Add(number_, op.path, op.mode == 0 ? kPersistentWatch : kRecursiveWatch);
    return Error::kOk;
  }
  constexpr WatchKinds kKinds[] = {kChildWatch, kDataWatch, kAnyWatch, kPersistentWatch, kRecursiveWatch};
  if (op.mode < 1 || op.mode > std::ssize(kKinds)) return Error::kMarshalling;
  const WatchKinds kinds = kKinds[op.mode - 1];
  if (!watches.Has(number_, op.path, kinds)) return Error::kNoWatcher;
  if (op.type == Op::kRemoveWatches) watches.Remove(number_, op.path, kinds);
  return Error::kOk;
}

}  // namespace keel::server::zookeeper
