#include "server/recipes/lock/turn_call.h"

#include <utility>

namespace keel::server {
namespace {

constexpr int64_t kOwnLeaseTtl = 60;  // Seconds, of a lease granted on behalf of a caller that brings none.

// The error of a command, whether it was not applied or applied in vain.
absl::Status ErrorOf(const absl::StatusOr<ApplyResult>& result) {
  return result.ok() ? result->status : result.status();
}

etcdserverpb::Compare* CompareCreate(std::string_view key, storage::Revision create, etcdserverpb::TxnRequest* txn) {
  etcdserverpb::Compare* compare = txn->add_compare();
  compare->set_key(std::string(key));
  compare->set_target(etcdserverpb::Compare::CREATE);
  compare->set_result(etcdserverpb::Compare::EQUAL);
  compare->set_create_revision(create.value());
  return compare;
}

}  // namespace

void TurnCall::Begin() {
  turn_.lease = request_.lease;
  if (turn_.lease != 0) {
    Queue();
    return;
  }
  command::Command command;
  etcdserverpb::LeaseGrantRequest* grant = command.mutable_lease_grant();
  grant->set_ttl(kOwnLeaseTtl);
  core_->store().CompleteGrant(grant);
  turn_.lease = grant->id();
  core_->Propose(request_.caller, std::move(command),
                 [self = Self()](const auto& result) { self->OnLeaseGranted(result); });
}

void TurnCall::OnLeaseGranted(const absl::StatusOr<ApplyResult>& result) {
  granted_here_ = result.ok() && result->status.ok();
  if (!done_) {
    Withdraw();
  } else if (!granted_here_) {
    Finish(AsUnknown(ErrorOf(result)));
  } else {
    Queue();
  }
}

etcdserverpb::PutRequest TurnCall::OwnPut() const {
  etcdserverpb::PutRequest put;
  put.set_key(turn_.key);
  put.set_value(request_.value);
  put.set_lease(turn_.lease);
  return put;
}

void TurnCall::Queue() {
  turn_.key = OwnershipKey(request_.prefix, turn_.lease);
  command::Command command;
  etcdserverpb::TxnRequest* txn = command.mutable_txn();
  CompareCreate(turn_.key, storage::Revision{0}, txn);
  *txn->add_success()->mutable_request_put() = OwnPut();
  txn->add_failure()->mutable_request_range()->set_key(turn_.key);
  core_->Propose(request_.caller, std::move(command), [self = Self()](const auto& result) { self->OnQueued(result); });
}

const etcdserverpb::TxnResponse* TurnCall::AnswerIn(const absl::StatusOr<ApplyResult>& result) {
  const auto* txn = result.ok() ? std::get_if<etcdserverpb::TxnResponse>(&result->response) : nullptr;
  const absl::Status error = ErrorOf(result);
  if (!error.ok()) {
    Finish(AsUnknown(error));
  } else if (txn == nullptr) {
    Finish(absl::InternalError("a transaction without its response"));
  }
  if (txn == nullptr) Withdraw();
  return txn;
}

void TurnCall::OnQueued(const absl::StatusOr<ApplyResult>& result) {
  const etcdserverpb::TxnResponse* txn = AnswerIn(result);
  if (txn == nullptr) return;
  if (txn->succeeded()) {
    created_here_ = true;
    version_ = 1;
    turn_.create = turn_.queued_at = storage::Revision{txn->header().revision()};
    InLine(*txn);
  } else if (done_) {
    OnExistingKey(txn->responses(0).response_range().kvs(0), storage::Revision{txn->header().revision()});
  } else {
    Withdraw();  // Not the key: it belongs to the call that has made it.
  }
}

void TurnCall::OnExistingKey(const mvccpb::KeyValue& own, storage::Revision now) {
  turn_.create = storage::Revision{own.create_revision()};
  turn_.queued_at = now;
  const bool keeps_value = request_.on_existing == TurnRequest::OnExisting::kKeepValue || own.value() == request_.value;
  if (!keeps_value || !core_->IsHeld(turn_.key, turn_.create)) return TakeOver(own);
  turn_.confirmed_at = now;
  Finish(turn_);
}

// A new version, so that calls before this one, given up and taken back late, here or elsewhere, no longer mean the
// key.
void TurnCall::TakeOver(const mvccpb::KeyValue& own) {
  version_ = own.version();
  command::Command command;
  etcdserverpb::TxnRequest* txn = command.mutable_txn();
  CompareOwn(txn);
  etcdserverpb::PutRequest* put = txn->add_success()->mutable_request_put();
  *put = OwnPut();
  if (request_.on_existing == TurnRequest::OnExisting::kKeepValue) {
    put->clear_value();
    put->set_ignore_value(true);
  }
  core_->Propose(request_.caller, std::move(command),
                 [self = Self()](const auto& result) { self->OnTakenOver(result); });
}

void TurnCall::OnTakenOver(const absl::StatusOr<ApplyResult>& result) {
  const etcdserverpb::TxnResponse* txn = AnswerIn(result);
  if (txn == nullptr) return;
  if (txn->succeeded()) {
    ++version_;
    InLine(*txn);
  } else if (done_) {
    Queue();  // It has gone meanwhile, or somebody else has taken it over.
  } else {
    Withdraw();
  }
}

void TurnCall::InLine(const etcdserverpb::TxnResponse& txn) {
  queued_ = true;
  turn_.confirmed_at = storage::Revision{txn.header().revision()};
  if (done_) {
    Look();
  } else {
    Withdraw();
  }
}

absl::StatusOr<TurnCall::Line> TurnCall::LineIn(const CheckedView& view) const {
  Line line;
  const absl::Status status = view.ForEach(request_.prefix, PrefixEnd(request_.prefix),
                                           [&](std::string_view key, const storage::KeyFacts& facts) {
                                             if (facts.create < turn_.create && facts.create > line.ahead_create) {
                                               line.ahead = std::string(key);
                                               line.ahead_create = facts.create;
                                             }
                                             if (facts.create == turn_.create && key == turn_.key) {
                                               line.own_version = facts.version;
                                             }
                                             return true;
                                           });
  if (!status.ok()) return status;
  return line;
}

void TurnCall::Look() {
  if (!done_) return;
  StopWatching();
  const CheckedView view = core_->View();
  const absl::StatusOr<Line> line = LineIn(view);
  if (!line.ok()) {
    Finish(AsUnknown(line.status()));
    Withdraw();
  } else if (line->own_version == 0) {
    Finish(request_.gone());
  } else if (line->ahead.empty()) {
    // This view holds the own key and nothing older: it was first at that moment. Who has waited, however long, is
    // told only what a quorum confirms.
    if (waited_) {
      Confirm();
    } else {
      Finish(turn_);
    }
  } else {
    waited_ = true;
    const auto look = [self = Self()](const etcdserverpb::WatchResponse& /*response*/) { self->Look(); };
    const storage::Revision from = view.revision() + 1;
    const auto deletes = KeyWatches::Request::Events::kDeletes;
    ahead_watch_ = core_->watches()->Add({.key = line->ahead, .range_end = "", .from = from, .events = deletes}, look);
    own_watch_ = core_->watches()->Add({.key = turn_.key, .range_end = "", .from = from, .events = deletes}, look);
  }
}

void TurnCall::Confirm() {
  core_->Barrier([self = Self()](const absl::Status& status) { self->OnConfirmed(status); });
}

void TurnCall::OnConfirmed(const absl::Status& status) {
  if (!done_) return;
  // The caller may have lost its rights while it waited.
  const std::string end = PrefixEnd(request_.prefix);
  const Needs needs{.who = Needs::Who::kKeyUser,
                    .keys = {{Access::kRead, request_.prefix, end}, {Access::kWrite, turn_.key}}};
  absl::Status allowed = status;
  allowed.Update(core_->store().Read(request_.caller, needs).status());
  if (!allowed.ok()) {
    Finish(AsUnknown(allowed));
    Withdraw();
    return;
  }
  const CheckedView view = core_->View();
  const auto facts = view.Find(turn_.key);
  if (!facts.ok()) {
    Finish(AsUnknown(facts.status()));
    Withdraw();
  } else if (!facts->has_value() || (*facts)->create != turn_.create) {
    Finish(request_.gone());
  } else {
    turn_.confirmed_at = view.revision();
    Finish(turn_);
  }
}

void TurnCall::Abort(absl::Status why) {
  if (!done_) return;
  const bool stopped = absl::IsUnavailable(why);
  Finish(std::move(why));
  if (!stopped) {
    if (queued_) Withdraw();  // What is on its way is taken back when it arrives.
    return;
  }
  // A member that stops hears of no arrival any more: the end of a lease of its own goes right behind its beginning. A
  // key that it has taken over stays as long as its lease, since it takes a look at the whole line to know better. So
  // does one of the caller's lease that is on its way: a delete right behind it could not tell it from the key of an
  // earlier call with that lease, which may hold the lock.
  granted_here_ = request_.lease == 0 && turn_.lease != 0;
  if (granted_here_ || created_here_) Withdraw();
}

// The commands are the member's own, because a caller that has lost its rights must still leave the queue.
void TurnCall::Withdraw() {
  command::Command command;
  if (granted_here_) {
    // Takes the key along.
    command.mutable_lease_revoke()->set_id(turn_.lease);
    return core_->Propose(Caller::Internal(), std::move(command),
                          [self = Self()](const auto& result) { self->OnWithdrawn(result); });
  }
  if (!queued_) return;
  etcdserverpb::TxnRequest* txn = command.mutable_txn();
  if (!created_here_) {
    // The call that has made the key may hold the lock by now, and whoever holds must not lose it. So the key goes only
    // while somebody is ahead of it. One that is first stays as long as its lease, as it does in etcd.
    const absl::StatusOr<Line> line = LineIn(core_->View());
    if (!line.ok() || line->own_version != version_ || line->ahead.empty()) return;
    CompareCreate(line->ahead, line->ahead_create, txn);
  }
  CompareOwn(txn);
  txn->add_success()->mutable_request_delete_range()->set_key(turn_.key);
  core_->Propose(Caller::Internal(), std::move(command),
                 [self = Self()](const auto& result) { self->OnWithdrawn(result); });
}

void TurnCall::OnWithdrawn(const absl::StatusOr<ApplyResult>& result) {
  const absl::Status error = ErrorOf(result);
  if (absl::IsUnavailable(error) || absl::IsDeadlineExceeded(error) || absl::IsResourceExhausted(error)) {
    // Lost or refused. Nobody else takes it back, and its lease may live for ever. If it was carried out all the same,
    // the next one finds nothing.
    return core_->Pause([self = Self()] { self->Withdraw(); });
  }
  const auto* answer = error.ok() ? std::get_if<etcdserverpb::TxnResponse>(&result->response) : nullptr;
  // The one ahead has left in the same moment; there may be others.
  if (answer != nullptr && !answer->succeeded() && !created_here_) Withdraw();
}

void TurnCall::CompareOwn(etcdserverpb::TxnRequest* txn) const {
  CompareCreate(turn_.key, turn_.create, txn);
  etcdserverpb::Compare* version = txn->add_compare();
  version->set_key(turn_.key);
  version->set_target(etcdserverpb::Compare::VERSION);
  version->set_result(etcdserverpb::Compare::EQUAL);
  version->set_version(version_);
}

void TurnCall::StopWatching() {
  if (ahead_watch_ == 0) return;
  core_->watches()->Remove(std::exchange(ahead_watch_, 0));
  core_->watches()->Remove(std::exchange(own_watch_, 0));
}

void TurnCall::Finish(absl::StatusOr<Turn> turn) {
  if (!done_) return;
  StopWatching();
  if (turn.ok()) core_->NoteHeld(turn->key, turn->create);
  Done done = std::exchange(done_, nullptr);
  done(std::move(turn));
  core_->Leave(shared_from_this());
}

}  // namespace keel::server
