#include "client/src/ledger.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "base/random.h"
#include "base/status_macros.h"
#include "base/string_view.h"
#include "base/timed_wait.h"
#include "client/src/boottime_clock.h"

namespace keel::client {
namespace {

// Of leases for those without a session. They are not renewed but replaced, at half their time.
constexpr absl::Duration kLeaseTtl = absl::Minutes(10);

// Whether nothing is left of what `txn` does once `lease` has ended.
bool EndsWith(const Txn& txn, LeaseId lease) {
  return std::all_of(txn.then_ops().begin(), txn.then_ops().end(), [&](const Op& op) {
    if (op.txn() != nullptr) return EndsWith(*op.txn(), lease) && op.txn()->else_ops().empty();
    return op.get() != nullptr || (op.put() != nullptr && op.put()->options.lease == lease);
  });
}

}  // namespace

Ledger::Ledger(Patience& patience, std::string_view name)
    : patience_(patience), name_(name), random_(Random::EntropySeed()) {}

Ledger::~Ledger() {
  const CallOptions call = {.timeout = kLeaveTimeout};
  absl::MutexLock lock(&mu_);
  if (patience_.session() == nullptr) {
    // Takes the pages along, and what is still on its way cannot be executed without it.
    if (lease_ != 0) patience_.client().leases().RevokeAsync(lease_, call, [](absl::StatusOr<LeaseRevokeResponse>) {});
    return;
  }
  if (patience_.session_lost()) return;
  for (const auto& page : free_) {
    if (page->revision == 0 || page->must_stay || !page->is_certain) continue;
    patience_.client().kv().DeleteAsync(page->key, {}, call, [](absl::StatusOr<DeleteResponse>) {});
  }
}

std::unique_ptr<Ledger::Page> Ledger::TakePage() {
  if (absl::MutexLock lock(&mu_); !free_.empty()) {
    std::unique_ptr<Page> page = std::move(free_.back());
    free_.pop_back();
    return page;
  }
  return NewPage(patience_.client().core().helper_keys_beside_name());
}

std::unique_ptr<Ledger::Page> Ledger::NewPage(bool beside_name) {
  auto page = std::make_unique<Page>();
  page->beside_name = beside_name;
  page->key = absl::StrCat(beside_name ? name_ + ".__/" : "__" + name_ + "/", absl::Hex(random_, absl::kZeroPad16), "-",
                           NewMark());
  return page;
}

void Ledger::PutBack(std::unique_ptr<Page> page) {
  absl::MutexLock lock(&mu_);
  if (page->is_certain) {
    in_doubt_.erase(page->key);
  } else {
    in_doubt_.insert(page->key);
  }
  free_.push_back(std::move(page));
}

std::string Ledger::NewMark() {
  absl::MutexLock lock(&mu_);
  return absl::StrCat(++marks_);
}

absl::StatusOr<LeaseId> Ledger::Lease(Deadline deadline) {
  if (patience_.session() != nullptr) return patience_.session()->lease();
  const absl::Time now = Boottime().Now();
  {
    absl::MutexLock lock(&mu_);
    if (now < granted_ + kLeaseTtl / 2) return lease_;
  }
  KEEL_ASSIGN_OR_RETURN(const LeaseGrantResponse granted, patience_.Try(deadline, [&](const CallOptions& call) {
    return patience_.client().leases().Grant(kLeaseTtl, {}, call);
  }));
  absl::MutexLock lock(&mu_);
  lease_ = granted.id;
  granted_ = now;
  return lease_;
}

void Ledger::Forget(LeaseId lease) {
  absl::MutexLock lock(&mu_);
  if (lease_ == lease) granted_ = absl::InfinitePast();
}

absl::StatusOr<Ledger::Outcome> Ledger::Commit(const Txn& txn, Deadline deadline, Txn* undo) {
  return Commit(Waiting::kBlock, txn, deadline, undo).Wait();
}

Step<Ledger::Outcome> Ledger::Commit(Waiting how, const Txn& txn, Deadline deadline, Txn* undo) {
  const absl::StatusOr<LeaseId> first = Lease(deadline);
  if (!first.ok()) co_return first.status();
  LeaseId lease = *first;
  std::unique_ptr<Page> page = TakePage();
  absl::StatusOr<Outcome> outcome = co_await CommitOn(how, *page, lease, txn, deadline);
  if (absl::IsPermissionDenied(outcome.status()) && page->revision == 0 && page->is_certain) {
    page = NewPage(!page->beside_name);
    outcome = co_await CommitOn(how, *page, lease, txn, deadline);
    if (outcome.ok()) patience_.client().core().helper_keys_beside_name() = page->beside_name;
  }
  if (absl::IsNotFound(outcome.status()) && patience_.session() == nullptr) {
    // Our own lease went before its time: it was revoked, or the servers have been restored from a snapshot.
    Forget(lease);
    const absl::StatusOr<LeaseId> next = Lease(deadline);
    if (next.ok()) {
      lease = *next;
      outcome = co_await CommitOn(how, *page, lease, txn, deadline);
    } else {
      outcome = next.status();
    }
  }
  if (undo != nullptr && absl::IsUnknown(outcome.status())) {
    undo->If(ValueOf(page->key) == page->mark);
    *undo = Txn().If(ValueOf(page->key) == "").Else(std::move(*undo), Put(page->key, "").WithLease(lease));
    // Until then the mark must stay, so nobody uses this page again. It goes with the lease.
    absl::MutexLock lock(&mu_);
    in_doubt_.erase(page->key);
    co_return outcome;
  }
  PutBack(std::move(page));
  co_return outcome;
}

absl::Status Ledger::Settle(const CallOptions& call) {
  const Deadline deadline = Deadline::In(call.timeout.value_or(kLeaveTimeout));
  const auto is_in_doubt = [](const std::unique_ptr<Page>& page) { return !page->is_certain; };
  // The last of them may be with another thread, which turns it.
  const auto can_go_on = [&]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) {
    return in_doubt_.empty() || std::any_of(free_.begin(), free_.end(), is_in_doubt);
  };
  while (true) {
    std::unique_ptr<Page> page;
    {
      absl::MutexLock lock(&mu_);
      if (!AwaitFor(&mu_, absl::Condition(&can_go_on), deadline.left())) return patience_.TooLate();
      const auto next = std::find_if(free_.begin(), free_.end(), is_in_doubt);
      if (next == free_.end()) return absl::OkStatus();
      page = std::move(*next);
      free_.erase(next);
    }
    const absl::Status turned =
        Turn(Waiting::kBlock, *page, patience_.session()->lease(), "", deadline).Wait().status();
    PutBack(std::move(page));
    if (absl::IsNotFound(turned)) return absl::OkStatus();  // Nothing is executed without the lease.
    KEEL_RETURN_IF_ERROR(turned);
  }
}

Step<Ledger::Outcome> Ledger::CommitOn(Waiting how, Page& page, LeaseId lease, const Txn& txn, Deadline deadline) {
  if (!page.is_certain) {
    const std::string no_mark;
    const Patience::Attempt<absl::StatusOr<bool>> turn = [&](const CallOptions&) {
      return Turn(how, page, lease, no_mark, deadline);
    };
    const absl::StatusOr<bool> turned = co_await patience_.Try(how, deadline, turn);
    if (!turned.ok()) co_return turned.status();
  }
  const std::string mark = page.mark = NewMark();
  bool in_doubt = false;  // Something we sent may be executed yet, or has been.
  // With `outcome`, unless something we sent has been executed after all.
  const auto end_with = [&](absl::StatusOr<Outcome> outcome) -> Step<Outcome> {
    if (!in_doubt) co_return outcome;
    // A session that is lost takes the lease along that the transaction needs: it will not be executed any more, but
    // it may have been.
    if (patience_.session_lost() && EndsWith(txn, lease)) co_return outcome;
    const Deadline until = std::max(deadline, Deadline::In(kLeaveTimeout));
    const absl::StatusOr<bool> executed = co_await Turn(how, page, lease, mark, until);
    if (!executed.ok()) {
      const absl::Status& why = outcome.ok() ? executed.status() : outcome.status();
      co_return absl::UnknownError(absl::StrCat(patience_.recipe(), ": outcome unknown: ", why.message()));
    }
    if (*executed) co_return Outcome{.succeeded = true, .header = {.revision = page.revision}};
    co_return outcome;
  };
  while (true) {
    Txn once = txn;
    once.If(ModRevisionOf(page.key) == page.revision).Then(Put(page.key, mark).WithLease(lease)).Else(Get(page.key));
    const Patience::Attempt<absl::StatusOr<TxnResponse>> send = [&](const CallOptions& call) -> Step<TxnResponse> {
      // Not kAlways: we must know that an attempt may have been executed.
      const CallOptions unrepeated = {.timeout = call.timeout};
      absl::StatusOr<TxnResponse> result = co_await patience_.Commit(how, once, unrepeated);
      if (!result.ok() && !absl::IsUnavailable(result.status()) && IsWorthAnotherTry(result.status())) {
        in_doubt = true;
        page.must_stay = page.must_stay || page.revision == 0;
      }
      co_return result;
    };
    absl::StatusOr<TxnResponse> answer = co_await patience_.Try(how, deadline, send);
    if (absl::IsResourceExhausted(answer.status())) {
      // Of the write that fills the quota the server says so, and executes it. After that no page can be turned.
      const Txn read = Txn().Then(Get(page.key));
      const absl::StatusOr<TxnResponse> seen = co_await patience_.TryCommit(how, read, deadline);
      if (!seen.ok() || seen->responses.empty() || !seen->responses[0].is_range()) {
        page.is_certain = false;
        co_return absl::UnknownError(
            absl::StrCat(patience_.recipe(), ": outcome unknown: ", answer.status().message()));
      }
      const std::vector<KeyValue>& own = seen->responses[0].range().kvs;
      if (!own.empty() && own[0].value == mark) {
        page.revision = own[0].mod_revision;
        co_return Outcome{.succeeded = true, .header = {.revision = page.revision}};
      }
    }
    if (!answer.ok()) co_return co_await end_with(answer.status());
    if (answer->responses.empty()) co_return patience_.NoAnswerFits();
    const OpResponse own = std::move(answer->responses.back());
    answer->responses.pop_back();
    if (answer->succeeded) {
      page.revision = answer->header.revision;
      co_return Outcome{.succeeded = true, .header = answer->header, .responses = std::move(answer->responses)};
    }
    if (!own.is_range()) co_return patience_.NoAnswerFits();
    const int64_t found = own.range().kvs.empty() ? 0 : own.range().kvs[0].mod_revision;
    if (found == page.revision) {
      // The conditions of `txn` do not hold. What is still on its way must not find them holding later.
      Outcome refused = {.succeeded = false, .header = answer->header, .responses = std::move(answer->responses)};
      co_return co_await end_with(std::move(refused));
    }
    if (found != 0 && own.range().kvs[0].value == mark) {
      page.revision = found;
      co_return Outcome{.succeeded = true, .header = {.revision = found}};
    }
    // Our lease ran out while the page was not used; nobody else writes it.
    if (in_doubt || found != 0) {
      page.is_certain = false;
      co_return absl::UnknownError(absl::StrCat(patience_.recipe(), ": outcome unknown: ", page.key, " was changed"));
    }
    page.revision = 0;
  }
}

Step<bool> Ledger::Turn(Waiting how, Page& page, LeaseId lease, const std::string& mark, Deadline deadline) {
  const std::string blank = absl::StrCat("-", NewMark());
  page.is_certain = false;
  // Not through Patience::Try: a caller that was called off still has to turn the page.
  const Deadline until = std::min(deadline, Deadline::In(kLeaveTimeout));
  int64_t expected = page.revision;
  while (true) {
    const Txn turn =
        Txn().If(ModRevisionOf(page.key) == expected).Then(Put(page.key, blank).WithLease(lease)).Else(Get(page.key));
    const CallOptions call = {.timeout = std::max(until.left(), absl::ZeroDuration()), .repeat = Repeat::kAlways};
    const absl::StatusOr<TxnResponse> turned = co_await patience_.Commit(how, turn, call);
    if (!turned.ok()) co_return turned.status();
    const TxnResponse& answer = *turned;
    if (answer.succeeded) {
      page.revision = answer.header.revision;
      page.is_certain = true;
      co_return false;
    }
    if (answer.responses.empty() || !answer.responses[0].is_range()) co_return patience_.NoAnswerFits();
    const std::vector<KeyValue>& now = answer.responses[0].range().kvs;
    const std::string value = now.empty() ? "" : now[0].value;
    const int64_t revision = now.empty() ? 0 : now[0].mod_revision;
    if (value == blank || (!mark.empty() && value == mark)) {
      page.revision = revision;
      page.is_certain = true;
      co_return value != blank;
    }
    // An older transaction or an older turn of the page has come through; what came before it cannot any more.
    expected = revision;
  }
}

}  // namespace keel::client
