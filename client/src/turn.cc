#include "client/src/turn.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "base/status_macros.h"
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
      ledger_(patience_, name) {}

absl::StatusOr<bool> Turn::Take(std::string_view value, Wait wait, Deadline deadline) {
  Place place;
  {
    absl::MutexLock lock(&mu_);
    if (!AwaitFor(&mu_, absl::Condition(this, &Turn::IsFree), deadline.left())) {
      return absl::DeadlineExceededError(absl::StrCat(patience_.recipe(), ": another thread is taking it"));
    }
    place = Begin();
  }
  KEEL_RETURN_IF_ERROR(Prepare(deadline));
  if (const absl::Status queued = Enqueue(value, deadline, &place); !queued.ok()) return Conclude(place, queued);
  if (place.is_first) return Conclude(place, place.header);
  if (wait == Wait::kNo) return Conclude(place, absl::UnknownError(""), /*is_behind=*/true);
  return Conclude(place, WaitForTurn(place, deadline));
}

void Turn::TakeAsync(const std::string& value, Deadline deadline, PendingCallbacks::Done done) {
  absl::ReleasableMutexLock lock(&mu_);
  if (!IsFree()) {
    lock.Release();
    return done(absl::FailedPreconditionError(
        absl::StrCat(patience_.recipe(), ": another call is taking or releasing it; wait until that has ended")));
  }
  Place place = Begin();
  lock.Release();
  patience_.client().core().callbacks().PostOrRun([=, this, done = callbacks_.Track(std::move(done))]() mutable {
    if (const absl::Status prepared = Prepare(deadline); !prepared.ok()) return done(prepared);
    const absl::Status queued = Enqueue(value, deadline, &place);
    if (!queued.ok()) return done(Conclude(place, queued).status());
    if (place.is_first) return done(Conclude(place, place.header).status());
    WaitForTurnAsync(place, {}, deadline, done);
  });
}

Turn::Place Turn::Begin() {
  taking_ = true;
  patience_.Begin();
  return {.revision = queued_};
}

absl::Status Turn::Prepare(Deadline deadline) {
  absl::Status left = patience_.GiveUpWhatIsLeft(deadline);
  if (!left.ok()) {
    absl::MutexLock lock(&mu_);
    taking_ = false;
  }
  return left;
}

absl::StatusOr<bool> Turn::Conclude(const Place& place, absl::StatusOr<ResponseHeader> turn, bool is_behind) {
  if (turn.ok() && session_lost()) turn = patience_.Expired();

  const bool is_ours = turn.ok();
  if (!is_ours) {
    {
      // Perhaps we had it all the time, and somebody else may have it next.
      absl::MutexLock lock(&mu_);
      ours_ = false;
    }
    // Somebody behind us must not wait for one who is no longer there.
    if (place.revision != 0) patience_.Abandon(Leaving(place.revision), key_);
    const absl::Status left = patience_.GiveUpWhatIsLeft();
    if (is_behind && !left.ok()) turn = left;
    is_behind = is_behind && left.ok();
  }
  absl::MutexLock lock(&mu_);
  taking_ = false;
  ours_ = false;
  queued_ = is_ours ? place.revision : 0;
  if (!is_ours) {
    if (is_behind) return false;
    return turn.status();
  }
  // Leave() came when it was too late to stop waiting; it goes on to delete the key.
  if (patience_.called_off()) return patience_.CalledOff();
  ours_ = true;
  token_.store(place.revision, std::memory_order_release);
  header_ = *turn;
  return true;
}

absl::Status Turn::Enqueue(std::string_view value, Deadline deadline, Place* place) {
  const RangeOptions first = {
      .prefix = true, .limit = 1, .sort_order = SortOrder::kAscend, .sort_target = SortTarget::kCreateRevision};
  const Txn enqueue = Txn()
                          .If(CreateRevisionOf(*key_) == 0)
                          .Then(Put(*key_, value).WithLease(lease()), Get(prefix_, first))
                          .Else(Get(*key_), Get(prefix_, first));
  // If it was not executed, that may be for a key that was there before.
  Txn leave = Txn().Then(Delete(*key_)).Else(Delete(*key_));
  const absl::StatusOr<Ledger::Outcome> outcome = ledger_.Commit(enqueue, deadline, &leave);
  if (absl::IsUnknown(outcome.status())) {
    patience_.Abandon(std::move(leave), key_);
    place->revision = 0;
  }
  if (!outcome.ok()) {
    return absl::IsNotFound(outcome.status()) ? patience_.Expired() : outcome.status();  // No such lease.
  }
  place->header = outcome->header;
  if (outcome->succeeded) place->revision = outcome->header.revision;
  if (!outcome->responses.has_value()) {
    // It was executed and its answer lost, with who is before us.
    int64_t now = 0;
    KEEL_ASSIGN_OR_RETURN(const TxnResponse look, Look(*place, now, deadline));
    place->is_first = look.responses[0].range().kvs.empty();
    place->header = look.header;
    return absl::OkStatus();
  }
  const std::vector<OpResponse>& responses = *outcome->responses;
  if (responses.size() != 2 || !responses[1].is_range() ||
      (!outcome->succeeded && (!responses[0].is_range() || responses[0].range().kvs.empty()))) {
    return patience_.NoAnswerFits();
  }
  if (!outcome->succeeded) {
    const KeyValue& own = responses[0].range().kvs[0];
    place->revision = own.create_revision;
    if (own.value != value) KEEL_RETURN_IF_ERROR(PutValue(value, own.create_revision, deadline));
  }
  const std::vector<KeyValue>& owner = responses[1].range().kvs;
  place->is_first = owner.empty() || owner[0].create_revision == place->revision;
  return absl::OkStatus();
}

absl::Status Turn::PutValue(std::string_view value, int64_t revision, Deadline deadline) {
  const absl::StatusOr<Ledger::Outcome> replaced = ledger_.Commit(
      Txn().If(CreateRevisionOf(*key_) == revision).Then(Put(*key_, value).WithLease(lease())), deadline);
  if (!replaced.ok() && !absl::IsNotFound(replaced.status())) return replaced.status();
  return replaced.ok() && replaced->succeeded ? absl::OkStatus() : patience_.Expired();
}

absl::StatusOr<ResponseHeader> Turn::WaitForTurn(const Place& place, Deadline deadline) {
  WatchResponse change;
  while (true) {
    KEEL_ASSIGN_OR_RETURN(const Predecessor before, FindPredecessor(place, change, deadline));
    if (before.key.empty()) return before.header;
    KEEL_ASSIGN_OR_RETURN(change, patience_.AwaitChange(before.key, before.watch, deadline));
  }
}

void Turn::WaitForTurnAsync(const Place& place, const WatchResponse& change, Deadline deadline,
                            const PendingCallbacks::Done& done) {
  const absl::StatusOr<Predecessor> before = FindPredecessor(place, change, deadline);
  if (!before.ok()) return done(Conclude(place, before.status()).status());
  if (before->key.empty()) return done(Conclude(place, before->header).status());
  patience_.AwaitChangeAsync(before->key, before->watch, deadline, [=, this](absl::StatusOr<WatchResponse> next) {
    if (!next.ok()) return done(Conclude(place, next.status()).status());
    WaitForTurnAsync(place, *next, deadline, done);
  });
}

absl::StatusOr<Turn::Predecessor> Turn::FindPredecessor(const Place& place, const WatchResponse& change,
                                                        Deadline deadline) {
  int64_t deleted = change.events.empty() ? 0 : change.events.back().kv.mod_revision;
  KEEL_ASSIGN_OR_RETURN(const TxnResponse look, Look(place, deleted, deadline));
  const std::vector<KeyValue>& before = look.responses[0].range().kvs;
  const std::vector<KeyValue>& own = look.responses[1].range().kvs;
  if (own.empty() || own[0].create_revision != place.revision) return patience_.Expired();
  if (before.empty()) return Predecessor{.header = look.header};
  const int64_t seen = deleted != 0 ? deleted : look.header.revision;
  return Predecessor{.key = before[0].key, .watch = {.start_revision = seen + 1, .without_puts = true}};
}

absl::StatusOr<TxnResponse> Turn::Look(const Place& place, int64_t& revision, Deadline deadline) {
  // Who has gone from before us does not come back, so any member's state will do that is as new as the deletion we
  // were told of: no round of the members is needed, which is half the time of a hand over. Whether our own key has
  // gone since is the session's clock to say.
  const bool is_local = revision != 0;
  const Txn txn = Txn().Then(Get(prefix_, {.prefix = true,
                                           .limit = 1,
                                           .revision = revision,
                                           .sort_order = SortOrder::kDescend,
                                           .sort_target = SortTarget::kCreateRevision,
                                           .serializable = is_local,
                                           .max_create_revision = place.revision - 1}),
                             Get(*key_, {.revision = revision, .serializable = is_local}));
  absl::StatusOr<TxnResponse> look = patience_.TryCommit(txn, deadline);
  if (absl::IsOutOfRange(look.status()) && is_local) {
    revision = 0;  // This member has not got so far, or has compacted it already.
    return Look(place, revision, deadline);
  }
  if (look.ok() && (look->responses.size() != 2 || !look->responses[0].is_range() || !look->responses[1].is_range())) {
    return patience_.NoAnswerFits();
  }
  return look;
}

absl::Status Turn::Replace(std::string_view value, Deadline deadline) {
  if (!has_turn()) return NotLeader(patience_);
  const int64_t ours = token();
  const absl::Status replaced =
      PutValue(value, ours, std::min(deadline, Deadline::In(patience_.client().core().options().timeout)));
  if (!absl::IsFailedPrecondition(replaced)) return replaced;
  absl::MutexLock lock(&mu_);
  if (token() == ours) ours_ = false;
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
    ours_ = false;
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
  absl::MutexLock lock(&mu_);
  taking_ = false;
  if (!answer.ok()) {
    queued_ = 0;
    return answer.status();
  }
  const bool is_still_there = !answer->succeeded && answer->responses.size() == 1 && answer->responses[0].is_range() &&
                              !answer->responses[0].range().kvs.empty() &&
                              answer->responses[0].range().kvs[0].create_revision == ours;
  if (is_still_there) {
    // The candidate has gone, for good, so that no earlier attempt can succeed later.
    ours_ = true;
    return absl::FailedPreconditionError(absl::StrCat(patience_.recipe(), ": '", ToAbsl(key), "' has withdrawn"));
  }
  queued_ = 0;
  return absl::OkStatus();
}

absl::StatusOr<bool> Turn::Leave() {
  {
    absl::MutexLock lock(&mu_);
    if (!taking_ && queued_ == 0 && !patience_.has_left()) return false;
    if (taking_) {
      patience_.CallOff();
      ++leaving_;
      mu_.Await(absl::Condition(this, &Turn::IsIdle));
      --leaving_;
    }
    ours_ = false;
    if (queued_ != 0) patience_.Abandon(Leaving(std::exchange(queued_, 0)), key_);
    taking_ = true;  // Who queued up now would find the key, and lose it.
  }
  const absl::Status left = patience_.GiveUpWhatIsLeft();
  absl::MutexLock lock(&mu_);
  taking_ = false;
  if (!left.ok()) return left;
  return true;
}

void Turn::LeaveAsync(const absl::Status& if_nothing, PendingCallbacks::Done done) {
  absl::ReleasableMutexLock lock(&mu_);
  const bool was_taking = taking_;
  if (was_taking) patience_.CallOff();
  ours_ = false;
  ++leaving_;  // A Take() that began before the Leave() below would lose its turn to it.
  lock.Release();
  patience_.client().core().callbacks().PostOrRun([=, this, done = callbacks_.Track(std::move(done))] {
    const absl::StatusOr<bool> left = Leave();
    {
      absl::MutexLock ended(&mu_);
      --leaving_;
    }
    done(left.ok() && !*left && !was_taking ? if_nothing : left.status());
  });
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

bool Turn::has_turn() const {
  {
    absl::MutexLock lock(&mu_);
    if (!ours_) return false;
  }
  return !session_lost();
}

ResponseHeader Turn::header() const {
  absl::MutexLock lock(&mu_);
  return header_;
}

}  // namespace keel::client
