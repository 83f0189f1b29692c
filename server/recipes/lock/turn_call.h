#pragma once

#include <memory>
#include <optional>
#include <string>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "server/recipes/lock/ownership_queue.h"
#include "server/recipes/lock/queue_core.h"

namespace keel::server {

// One caller on its way to its turn: grant a lease, queue the key, wait for those ahead, confirm. Everything but
// Cancel() runs on the run queue.
class TurnCall final : public QueueCall {
 public:
  using Done = absl::AnyInvocable<void(absl::StatusOr<Turn>)>;

  TurnCall(QueueCore* core, TurnRequest request, Done done)
      : QueueCall(core), request_(std::move(request)), done_(std::move(done)) {}

  void Begin() override;
  void Abort(absl::Status why) override;

 private:
  // Who stands below the prefix.
  struct Line {
    int64_t own_version = 0;  // Of the own key; 0: it is gone.
    std::string ahead;        // The one right before it; empty: it is first.
    storage::Revision ahead_create;
  };

  std::shared_ptr<TurnCall> Self() { return std::static_pointer_cast<TurnCall>(shared_from_this()); }

  void OnLeaseGranted(const absl::StatusOr<ApplyResult>& result);
  etcdserverpb::PutRequest OwnPut() const;
  // Null: there is none, and the call has ended. So it may have with a response: what goes over the quota is written,
  // and refused.
  const etcdserverpb::TxnResponse* AnswerIn(const absl::StatusOr<ApplyResult>& result);
  // Makes the own key, or takes over the one that is there.
  void Queue();
  void OnQueued(const absl::StatusOr<ApplyResult>& result);
  void OnExistingKey(const mvccpb::KeyValue& own, storage::Revision now);
  void TakeOver(const mvccpb::KeyValue& own);
  void OnTakenOver(const absl::StatusOr<ApplyResult>& result);
  void InLine(const etcdserverpb::TxnResponse& txn);
  absl::StatusOr<Line> LineIn(const CheckedView& view) const;
  // Looks who is ahead; watches the nearest one, or goes on.
  void Look();
  void Confirm();
  void OnConfirmed(const absl::Status& status);
  void StopWatching();
  void Finish(absl::StatusOr<Turn> turn);
  // Takes back what it has put into the keyspace, unless somebody has taken it over or may hold it.
  void Withdraw();
  void OnWithdrawn(const absl::StatusOr<ApplyResult>& result);
  // The own key is as this call knows it.
  void CompareOwn(etcdserverpb::TxnRequest* txn) const;

  TurnRequest request_;
  Done done_;  // Empty once it has ended.
  bool granted_here_ = false;
  bool queued_ = false;        // The own key is there, and this call's.
  bool created_here_ = false;  // By this call, not by an earlier one with the same lease.
  int64_t version_ = 1;        // Of the own key, as this call knows it.
  bool waited_ = false;
  Turn turn_;
  int64_t ahead_watch_ = 0;
  int64_t own_watch_ = 0;
};

}  // namespace keel::server
