#pragma once

// Clients that write, read, watch, hold a lock and wait for it while the members of a cluster are replaced. Each
// records its answers, which are checked at the end.

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/status/status.h"
#include "absl/synchronization/mutex.h"
#include "keel/client.h"
#include "keel/mutex.h"
#include "keel/session.h"
#include "tests/cluster/end_to_end/writers.h"

namespace keel::test {

// Reads the newest acknowledged write from each member in turn, and skips a member that does not answer.
class Readers {
 public:
  Readers(Client& client, const Writers& writers, std::vector<std::string> endpoints);
  ~Readers() { Stop(); }
  void Stop();

  // Blocks until each of the first `members` members has answered `count` more reads. Returns false after a minute.
  bool AwaitMore(int members, size_t count);
  // Returns a description of each stale read, that is, one that missed a write acknowledged before it began.
  std::vector<std::string> stale() const;

 private:
  void Run();

  Client& client_;
  const Writers& writers_;
  const std::vector<std::string> endpoints_;
  std::atomic<bool> stop_ = false;
  mutable absl::Mutex mu_;
  std::vector<size_t> answered_ ABSL_GUARDED_BY(mu_);  // The number of reads that each member has answered.
  std::vector<std::string> stale_ ABSL_GUARDED_BY(mu_);
  std::thread thread_;
};

// Records the events of a watch on all keys that Writers write.
class WatchLog {
 public:
  // The watch stays with `endpoint` even while that is down. With an empty endpoint it uses any member.
  WatchLog(Client& client, const std::string& endpoint, int64_t start_revision);

  // Waits for the events of `writes`, and expects exactly one for each write, in order.
  void ExpectAll(const std::vector<KeyValue>& writes);

 private:
  void Note(const absl::StatusOr<WatchResponse>& response);

  const std::string name_;
  absl::Mutex mu_;
  std::vector<std::pair<std::string, int64_t>> events_ ABSL_GUARDED_BY(mu_);  // Key and revision.
  absl::Status error_ ABSL_GUARDED_BY(mu_);
  std::unique_ptr<Watcher> watcher_;  // This is last, so that it stops before the other fields are destroyed.
};

// A lock that one session holds while a second session waits for it.
class HeldLock {
 public:
  explicit HeldLock(Client& client);
  ~HeldLock();

  // Expects that the lock is still held on its first lease, and that a transaction fenced by it succeeds.
  void ExpectHeld();
  // Releases the lock and expects the waiter to get it.
  void ExpectHandOver();

 private:
  Client& client_;
  std::unique_ptr<Session> holders_session_;
  std::unique_ptr<Session> waiters_session_;
  std::unique_ptr<Mutex> holder_;
  std::unique_ptr<Mutex> waiter_;
  std::atomic<bool> has_waited_ = false;
  absl::Status waited_;  // Only the waiting thread uses this until it has ended.
  std::thread thread_;
};

// Runs all of the clients above.
class Traffic {
 public:
  // Writes and reads go through every member in turn.
  explicit Traffic(const std::vector<std::string>& endpoints);

  Client& client() { return *client_; }
  Writers& writers() { return *writers_; }
  Readers& readers() { return *readers_; }
  HeldLock& lock() { return *lock_; }

  // Ends the traffic. Expects that no acknowledged write is lost, no read was stale, every watch is complete, and the
  // waiter gets the lock.
  void ExpectNothingLost();

 private:
  std::unique_ptr<Client> client_;
  std::unique_ptr<HeldLock> lock_;
  std::vector<std::unique_ptr<WatchLog>> watches_;
  std::unique_ptr<Writers> writers_;
  std::unique_ptr<Readers> readers_;
};

}  // namespace keel::test
