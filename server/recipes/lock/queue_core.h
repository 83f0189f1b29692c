#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "absl/container/flat_hash_map.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "base/run_queue.h"
#include "base/timed_wait.h"
#include "proto/command.pb.h"
#include "server/recipes/lock/key_watches.h"
#include "server/recipes/lock/ownership_queue.h"
#include "server/recipes/lock/pending_call.h"
#include "server/store/store.h"

namespace keel::server {

class QueueCore;

// A call in progress. The core keeps it alive until it has ended.
class QueueCall : public PendingCall, public std::enable_shared_from_this<QueueCall> {
 public:
  explicit QueueCall(QueueCore* core);

  void Cancel() final;

  // To the run queue; false when that has ended.
  bool Post(Closure task) { return tasks_->Run(std::move(task)); }

  // --- On the run queue.
  virtual void Begin() = 0;
  // Ends it with `why`, unless it has ended.
  virtual void Abort(absl::Status why) = 0;

 protected:
  QueueCore* const core_;  // On the run queue only.

 private:
  friend class QueueCore;

  const std::shared_ptr<RunQueue> tasks_;
  bool entered_ = false;
};

// What the calls of an ownership queue share: the run queue that they run on, the watches, the way down to the
// keyspace. Members say from where they may be used.
class QueueCore {
 public:
  QueueCore(Store* store, const OwnershipQueue::Options& options);
  ~QueueCore() { Stop(); }

  Store& store() const { return *store_; }

  // --- Any thread.

  // Begin() follows on the run queue, or, when stopping or full, Abort() on this thread.
  void Enter(std::shared_ptr<QueueCall> call);
  // As OwnershipQueue::Stop().
  void Stop();
  // Outlives the core for those who call back late.
  const std::shared_ptr<RunQueue>& tasks() const { return tasks_; }

  // --- The run queue.

  void Leave(const std::shared_ptr<QueueCall>& call);
  KeyWatches* watches();
  // Does not check rights. The store checks a read before its answer leaves, and TurnCall checks before a grant.
  CheckedView View() const { return store_->Look(""); }
  // A caller was told that the key created then has its turn. Keeps no large keys, and forgets all when there
  // are many.
  void NoteHeld(const std::string& key, storage::Revision create);
  // Somebody was told so here.
  bool IsHeld(const std::string& key, storage::Revision create) const;

  // `then` runs on the run queue; not at all when that has ended meanwhile.
  void Propose(const Caller& caller, command::Command command, std::function<void(absl::StatusOr<ApplyResult>)> then);
  // After a moment; else as with Propose().
  void Pause(std::function<void()> then);
  // When everything committed by now can be read here.
  void Barrier(std::function<void(absl::Status)> then);

 private:
  Store* const store_;
  const size_t calls_max_;
  const absl::Duration withdrawal_max_;
  std::atomic<size_t> call_count_{0};
  absl::flat_hash_map<std::shared_ptr<QueueCall>, uint64_t> calls_;  // Each with its number in the order of arrival.
  uint64_t arrivals_ = 0;
  std::unique_ptr<KeyWatches> watches_;  // Opened by the first that watches.
  absl::flat_hash_map<std::string, storage::Revision> held_;
  std::shared_ptr<Notification> newest_answered_;  // Of the commands submitted.
  const std::shared_ptr<RunQueue> tasks_ = std::make_shared<RunQueue>("locks", store_->scheduler());
};

// The oldest key under `prefix`, as `view` shows it; nullopt: there is none. Not OK: the keyspace cannot be read.
absl::StatusOr<std::optional<mvccpb::KeyValue>> OldestUnder(const std::string& prefix,
                                                            const storage::KeyspaceReader& view);

}  // namespace keel::server
