#pragma once

// Clients that stay while the members of a cluster are replaced: they write, read, watch, hold a lock and wait for it.
// Each part notes what it was told; what must be so of that is checked at the end.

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

// Reads the newest acknowledged write through one member after the other. A member that does not answer is left out.
class Readers {
 public:
  Readers(Client& client, const Writers& writers, std::vector<std::string> endpoints);
  ~Readers() { Stop(); }
  void Stop();

  // Blocks until each of the first `members` members has answered `count` more reads. False: not within a minute.
  bool AwaitMore(int members, size_t count);
  // Answers that did not show a write which was acknowledged before the read began.
  std::vector<std::string> stale() const;

 private:
  void Run();

  Client& client_;
  const Writers& writers_;
  const std::vector<std::string> endpoints_;
  std::atomic<bool> stop_ = false;
  mutable absl::Mutex mu_;
  std::vector<size_t> answered_ ABSL_GUARDED_BY(mu_);  // By member.
  std::vector<std::string> stale_ ABSL_GUARDED_BY(mu_);
  std::thread thread_;
};

// What a watch of all that Writers write has told.
class WatchLog {
 public:
  // Stays with `endpoint`, also while nobody is there; "": goes to whoever is there.
  WatchLog(Client& client, const std::string& endpoint, int64_t start_revision);

  // Waits for as many events as there are writes, and compares: each once, in their order.
  void ExpectAll(const std::vector<KeyValue>& writes);

 private:
  void Note(const absl::StatusOr<WatchResponse>& response);

  const std::string name_;
  absl::Mutex mu_;
  std::vector<std::pair<std::string, int64_t>> events_ ABSL_GUARDED_BY(mu_);  // Key and revision.
  absl::Status error_ ABSL_GUARDED_BY(mu_);
  std::unique_ptr<Watcher> watcher_;  // Last: nothing is noted any more when the rest goes.
};

// A lock with a holder, and somebody who waits for it all the time.
class HeldLock {
 public:
  explicit HeldLock(Client& client);
  ~HeldLock();

  // The lock is held, and the cluster says so, too: a transaction that depends on it is carried out. The lease is that
  // of the beginning.
  void ExpectHeld();
  // Lets go: it is the other one's turn.
  void ExpectHandOver();

 private:
  Client& client_;
  std::unique_ptr<Session> holders_session_;
  std::unique_ptr<Session> waiters_session_;
  std::unique_ptr<Mutex> holder_;
  std::unique_ptr<Mutex> waiter_;
  std::atomic<bool> has_waited_ = false;
  absl::Status waited_;  // The thread's until it has ended.
  std::thread thread_;
};

// All of them.
class Traffic {
 public:
  // Writes and reads go through every member in turn.
  explicit Traffic(const std::vector<std::string>& endpoints);

  Client& client() { return *client_; }
  Writers& writers() { return *writers_; }
  Readers& readers() { return *readers_; }
  HeldLock& lock() { return *lock_; }

  // Ends the traffic. Nothing that was acknowledged is lost, no read was stale, every watch is complete, and the lock
  // goes to who waits.
  void ExpectNothingLost();

 private:
  std::unique_ptr<Client> client_;
  std::unique_ptr<HeldLock> lock_;
  std::vector<std::unique_ptr<WatchLog>> watches_;
  std::unique_ptr<Writers> writers_;
  std::unique_ptr<Readers> readers_;
};

}  // namespace keel::test
