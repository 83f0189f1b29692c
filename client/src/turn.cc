#include "client/src/turn.h"

#include <algorithm>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "base/string_view.h"
#include "base/timed_wait.h"

namespace keel::client {
namespace {

std::string KeyOf(const std::string& prefix, LeaseId lease) {
  // As other clients print it: lowercase, unpadded, a negative number as minus and magnitude.
  if (lease >= 0) return absl::StrCat(prefix, absl::Hex(lease));
  return absl::StrCat(prefix, "-", absl::Hex(uint64_t{0} - static_cast<uint64_t>(lease)));
}

absl::Status NotLeader(const Patience& patience) {
  return absl::FailedPreconditionError(absl::StrCat(patience.recipe(), ": not leader"));
}

}  // namespace

Turn::Turn(Client& client, std::shared_ptr<SessionCore> session, std::string_view name, std::string_view recipe)
    : patience_(client, std::move(session), recipe),
      prefix_(absl::StrCat(ToAbsl(name), "/")),
      key_(patience_.session()->OwnKey(KeyOf(prefix_, patience_.session()->lease()))),
      ledger_(patience_, name),
      tenure_(client.core(), patience_.session()) {}

absl::StatusOr<bool> Turn::Take(std::string_view value, Wait wait, Deadline deadline) {
  Place place;
  {
    absl::MutexLock lock(&mu_);
    if (!AwaitFor(&mu_, absl::Condition(this, &Turn::IsFree), deadline.left())) {
      return absl::DeadlineExceededError(absl::StrCat(patience_.recipe(), ": another thread is taking it"));
    }
    place = Begin();
  }
  return TakeFrom(Waiting::kBlock, place, std::string(value), wait, deadline).Wait();
}

void Turn::TakeAsync(const std::string& value, Deadline deadline, PendingCallbacks::Done done) {
  absl::ReleasableMutexLock lock(&mu_);
  if (!IsFree()) {
    lock.Release();
    return done(absl::FailedPreconditionError(
        absl::StrCat(patience_.recipe(), ": another call is taking or releasing it; wait until that has ended")));
  }
  const Place place = Begin();
  lock.Release();
  auto report = [this, done = callbacks_.Track(std::move(done))](const absl::StatusOr<bool>& taken) mutable {
    Report(taken.status(), std::move(done));
  };
  WhenReady(TakeFrom(Waiting::kSuspend, place, value, Wait::kYes, deadline), std::move(report));
}

void Turn::Report(const absl::Status& status, PendingCallbacks::Done done) {
  // What `done` has captured may block when it is destroyed, so no copy of it may stay with this thread.
  const auto only = std::make_shared<PendingCallbacks::Done>(std::move(done));
  patience_.client().core().callbacks().PostOrRun([only, status] { std::exchange(*only, nullptr)(status); });
}

Turn::Place Turn::Begin() {
  taking_ = true;
  patience_.Begin();
  return {.revision = queued_};
}

Step<bool> Turn::TakeFrom(Waiting how, Place place, std::string value, Wait wait, Deadline deadline) {
  const absl::Status left = co_await patience_.GiveUpWhatIsLeft(how, deadline);
  if (!left.ok()) {
    Vacate();
    co_return left;
  }
  const absl::Status queued = co_await Enqueue(how, value, deadline, &place);
  const bool is_behind = queued.ok() && !place.is_first && wait == Wait::kNo;
  absl::StatusOr<ResponseHeader> turn = absl::UnknownError("");
  if (!queued.ok()) {
    turn = queued;
  } else if (place.is_first) {
    turn = place.header;
  } else if (!is_behind) {
    turn = co_await WaitForTurn(how, place, deadline);
  }
  absl::StatusOr<bool> taken = co_await Conclude(how, place, turn, is_behind);
  Vacate();
  co_return taken;
}

Step<bool> Turn::Conclude(Waiting how, const Place& place, absl::StatusOr<ResponseHeader> turn, bool is_behind) {
  if (turn.ok() && session_lost()) turn = patience_.Expired();

  const bool is_ours = turn.ok();
  if (!is_ours) {
    {
      // Perhaps we had it all the time, and somebody else may have it next.
      absl::MutexLock lock(&mu_);
      LetGo();
    }
    // Somebody behind us must not wait for one who is no longer there.
    if (place.revision != 0) patience_.Abandon(Leaving(place.revision), key_);
    const absl::Status left = co_await patience_.GiveUpWhatIsLeft(how);
    if (is_behind && !left.ok()) turn = left;
    is_behind = is_behind && left.ok();
  }
  absl::MutexLock lock(&mu_);
  queued_ = is_ours ? place.revision : 0;
  if (!is_ours) {
    if (is_behind) co_return false;
    co_return turn.status();
  }
  // Leave() came when it was too late to stop waiting; it goes on to delete the key.
  if (patience_.called_off()) co_return patience_.CalledOff();
  const bool is_new = token_.exchange(place.revision, std::memory_order_release) != place.revision;
  if (is_new || !ours_ || tenure_.is_lost()) Hold();
  header_ = *turn;
  co_return true;
}

Future<absl::Status> Turn::Enqueue(Waiting how, std::string_view value, Deadline deadline, Place* place) {
  const RangeOptions first = {
      .prefix = true, .limit = 1, .sort_order = SortOrder::kAscend, .sort_target = SortTarget::kCreateRevision};
  const Txn enqueue = Txn()
                          .If(CreateRevisionOf(*key_) == 0)
                          .Then(Put(*key_, value).WithLease(lease()), Get(prefix_, first))
                          .Else(Get(*key_), Get(prefix_, first));
  // If it was not executed, that may be for a key that was there before.
  Txn leave = Txn().Then(Delete(*key_)).Else(Delete(*key_));
  const absl::StatusOr<Ledger::Outcome> outcome = co_await ledger_.Commit(how, enqueue, deadline, &leave);
  if (absl::IsUnknown(outcome.status())) {
    patience_.Abandon(std::move(leave), key_);
    place->revision = 0;
  }
  if (!outcome.ok()) {
    co_return absl::IsNotFound(outcome.status()) ? patience_.Expired() : outcome.status();  // No such lease.
  }
  place->header = outcome->header;
  if (outcome->succeeded) place->revision = outcome->header.revision;
  if (!outcome->responses.has_value()) {
    // It was executed and its answer lost, with who is before us.
    int64_t now = 0;
    const absl::StatusOr<TxnResponse> look = co_await Look(how, *place, now, deadline);
    if (!look.ok()) co_return look.status();
    place->is_first = look->responses[0].range().kvs.empty();
    place->header = look->header;
    co_return absl::OkStatus();
  }
  const std::vector<OpResponse>& responses = *outcome->responses;
  if (responses.size() != 2 || !responses[1].is_range() ||
      (!outcome->succeeded && (!responses[0].is_range() || responses[0].range().kvs.empty()))) {
    co_return patience_.NoAnswerFits();
  }
  if (!outcome->succeeded) {
    const KeyValue& own = responses[0].range().kvs[0];
    place->revision = own.create_revision;
    if (own.value != value) {
      const absl::Status replaced = co_await PutValue(how, value, own.create_revision, deadline);
      if (!replaced.ok()) co_return replaced;
    }
  }
  const std::vector<KeyValue>& owner = responses[1].range().kvs;
  place->is_first = owner.empty() || owner[0].create_revision == place->revision;
  co_return absl::OkStatus();
}

Future<absl::Status> Turn::PutValue(Waiting how, std::string_view value, int64_t revision, Deadline deadline) {
  const Txn put = Txn().If(CreateRevisionOf(*key_) == revision).Then(Put(*key_, value).WithLease(lease()));
  const absl::StatusOr<Ledger::Outcome> replaced = co_await ledger_.Commit(how, put, deadline);
  if (!replaced.ok() && !absl::IsNotFound(replaced.status())) co_return replaced.status();
  co_return replaced.ok() && replaced->succeeded ? absl::OkStatus() : patience_.Expired();
}

Step<ResponseHeader> Turn::WaitForTurn(Waiting how, const Place& place, Deadline deadline) {
  int64_t deleted = 0;  // The revision at which the last predecessor left, if its watch has reported that.
  while (true) {
    const absl::StatusOr<TxnResponse> look = co_await Look(how, place, deleted, deadline);
    if (!look.ok()) co_return look.status();
    const std::vector<KeyValue>& before = look->responses[0].range().kvs;
    const std::vector<KeyValue>& own = look->responses[1].range().kvs;
    if (own.empty() || own[0].create_revision != place.revision) co_return patience_.Expired();
    if (before.empty()) co_return look->header;
    const int64_t seen = deleted != 0 ? deleted : look->header.revision;
    const WatchOptions watch = {.start_revision = seen + 1, .without_puts = true};
    const absl::StatusOr<WatchResponse> change = co_await patience_.AwaitChange(how, before[0].key, watch, deadline);
    if (!change.ok()) co_return change.status();
    deleted = change->events.empty() ? 0 : change->events.back().kv.mod_revision;
  }
}

Step<TxnResponse> Turn::Look(Waiting how, const Place& place, int64_t& revision, Deadline deadline) {
  // Who has gone from before us does not come back, so any member's state will do that is as new as the deletion we
  // were told of: no round of the members is needed, which is half the time of a hand over. Whether our own key has
  // gone since is for the session's clock and the tenure to say.
  const bool is_local = revision != 0;
  const Txn txn = Txn().Then(Get(prefix_, {.prefix = true,
                                           .limit = 1,
                                           .revision = revision,
                                           .sort_order = SortOrder::kDescend,
                                           .sort_target = SortTarget::kCreateRevision,
                                           .serializable = is_local,
                                           .max_create_revision = place.revision - 1}),
                             Get(*key_, {.revision = revision, .serializable = is_local}));
  absl::StatusOr<TxnResponse> look = co_await patience_.TryCommit(how, txn, deadline);
  if (absl::IsOutOfRange(look.status()) && is_local) {
    revision = 0;  // This member has not got so far, or has compacted it already.
    co_return co_await Look(how, place, revision, deadline);
  }
  if (look.ok() && (look->responses.size() != 2 || !look->responses[0].is_range() || !look->responses[1].is_range())) {
    co_return patience_.NoAnswerFits();
  }
  co_return look;
}

absl::Status Turn::Replace(std::string_view value, Deadline deadline) {
  if (!has_turn()) return NotLeader(patience_);
  const int64_t ours = token();
  const Deadline until = std::min(deadline, Deadline::In(patience_.client().core().options().timeout));
  const absl::Status replaced = PutValue(Waiting::kBlock, value, ours, until).Wait();
  if (!absl::IsFailedPrecondition(replaced)) return replaced;
  absl::MutexLock lock(&mu_);
  if (token() == ours) LetGo();
  return NotLeader(patience_);
}

absl::Status Turn::HandTo(std::string_view key, Deadline deadline) {
  if (!has_turn()) return NotLeader(patience_);
  if (key == *key_) return absl::OkStatus();
  // Who comes later is behind these two, and nobody's place but its owner's can be given up, so the order holds.
  const RangeOptions first_two = {
      .prefix = true, .limit = 2, .sort_order = SortOrder::kAscend, .sort_target = SortTarget::kCreateRevision};
  absl::StatusOr<RangeResponse> queue = patience_.TryGet(prefix_, first_two, deadline);
  if (!queue.ok()) return queue.status();
  const std::vector<KeyValue>& places = queue->kvs;
  if (places.size() < 2 || places[0].key != *key_ || places[1].key != key) {
    return absl::FailedPreconditionError(absl::StrCat(patience_.recipe(), ": '", ToAbsl(key), "' is not the next: ",
                                                      places.size() < 2 ? "there is none" : places[1].key));
  }
  const int64_t ours = places[0].create_revision;
  {
    absl::MutexLock lock(&mu_);
    if (!AwaitFor(&mu_, absl::Condition(this, &Turn::IsFree), deadline.left())) return patience_.TooLate();
    if (!ours_ || token() != ours) return NotLeader(patience_);
    // From when it is sent on somebody else may lead.
    LetGo();
    taking_ = true;
  }
  const Txn hand_over =
      Txn().If(IsOurs(), CreateRevisionOf(key) == places[1].create_revision).Then(Delete(*key_)).Else(Get(*key_));
  absl::StatusOr<TxnResponse> answer = patience_.TryCommit(hand_over, deadline);
  if (!answer.ok()) {
    // It may have been executed, or may be yet. Whoever is the next then, nobody must wait for us.
    patience_.Abandon(Leaving(ours), key_);
    patience_.GiveUpWhatIsLeft().IgnoreError();
  }
  const absl::Cleanup vacate = [this] { Vacate(); };
  absl::MutexLock lock(&mu_);
  if (!answer.ok()) {
    queued_ = 0;
    return answer.status();
  }
  const bool is_still_there = !answer->succeeded && answer->responses.size() == 1 && answer->responses[0].is_range() &&
                              !answer->responses[0].range().kvs.empty() &&
                              answer->responses[0].range().kvs[0].create_revision == ours;
  if (is_still_there) {
    // The candidate has gone, for good, so that no earlier attempt can succeed later.
    Hold();
    return absl::FailedPreconditionError(absl::StrCat(patience_.recipe(), ": '", ToAbsl(key), "' has withdrawn"));
  }
  queued_ = 0;
  return absl::OkStatus();
}

absl::StatusOr<bool> Turn::Leave() {
  if (!BeginLeaving()) return false;
  const absl::Status left = FinishLeaving(Waiting::kBlock).Wait();
  if (!left.ok()) return left;
  return true;
}

void Turn::LeaveAsync(const absl::Status& if_nothing, PendingCallbacks::Done done) {
  auto report = [this, done = callbacks_.Track(std::move(done))](const absl::Status& left) mutable {
    Report(left, std::move(done));
  };
  if (!BeginLeaving()) return report(if_nothing);
  WhenReady(FinishLeaving(Waiting::kSuspend), std::move(report));
}

bool Turn::BeginLeaving() {
  absl::MutexLock lock(&mu_);
  if (!taking_ && queued_ == 0 && !patience_.has_left()) return false;
  if (taking_) patience_.CallOff();
  LetGo();
  ++leaving_;
  return true;
}

Future<absl::Status> Turn::FinishLeaving(Waiting how) {
  co_await Occupy(how);  // A concurrent Take() would adopt the key that is about to be deleted.
  {
    absl::MutexLock lock(&mu_);
    --leaving_;
    LetGo();
    if (queued_ != 0) patience_.Abandon(Leaving(std::exchange(queued_, 0)), key_);
  }
  const absl::Status left = co_await patience_.GiveUpWhatIsLeft(how);
  Vacate();
  co_return left;
}

Future<bool> Turn::Occupy(Waiting how) {
  absl::MutexLock lock(&mu_);
  if (taking_ && how == Waiting::kSuspend) return suspended_.emplace_back().future();
  mu_.Await(absl::Condition(this, &Turn::IsIdle));
  taking_ = true;
  return ReadyFuture(true);
}

void Turn::Vacate() {
  absl::ReleasableMutexLock lock(&mu_);
  taking_ = !suspended_.empty();
  if (!taking_) return;
  const Promise<bool> next = suspended_.front();
  suspended_.erase(suspended_.begin());
  lock.Release();
  patience_.client().core().recipe_thread().PostOrRun([next] { next(true); });
}

void Turn::EndAsyncCalls() {
  absl::ReleasableMutexLock lock(&mu_);
  const bool was_taking = taking_;
  if (was_taking) patience_.CallOff();
  ++leaving_;  // A callback must not begin another Take().
  lock.Release();
  if (was_taking) Leave().IgnoreError();
  callbacks_.Wait();
}

void Turn::Hold() {
  ours_ = true;
  tenure_.Begin({.key = *key_, .token = token(), .rivals = prefix_});
}

void Turn::LetGo() {
  ours_ = false;
  tenure_.End();
}

Compare Turn::IsOurs() const {
  absl::MutexLock lock(&mu_);
  return tenure_.IsOwner(*key_, token());
}

bool Turn::has_turn() const {
  {
    absl::MutexLock lock(&mu_);
    if (!ours_ || tenure_.is_lost()) return false;
  }
  return !session_lost();
}

ResponseHeader Turn::header() const {
  absl::MutexLock lock(&mu_);
  return header_;
}

}  // namespace keel::client
