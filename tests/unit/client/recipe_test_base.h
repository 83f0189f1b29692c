#pragma once

// What the tests of locks, queues and the like have in common.

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "keel/client.h"
#include "keel/session.h"
#include "tests/unit/client/faulty_proxy.h"

namespace keel::testing {

std::unique_ptr<Client> Connect(const std::vector<std::string>& endpoints);
std::unique_ptr<Session> Open(Client& client, absl::Duration ttl = absl::Seconds(10));

// Long enough for whatever should happen; short, for what should not.
absl::Time Soon();
absl::Time AtOnce();

// Until there are `count` keys below `prefix`.
void AwaitKeys(Client& client, const std::string& prefix, int64_t count);
int64_t CountKeys(Client& client, const std::string& prefix);
// The value of a key; "(none)" if it does not exist.
std::string ValueAt(Client& client, const std::string& key);

// How many events the member at `endpoint` has sent to watchers, as its metrics say.
int64_t EventsSent(const std::string& endpoint);

// A lock of some kind under a session.
struct TestLock {
  std::function<absl::Status(absl::Time)> lock;
  std::function<absl::Status()> unlock;
  std::function<bool()> held;
};
using MakeLock = std::function<TestLock(Session&)>;

template <typename Lock>
TestLock AsTestLock(Lock& lock) {
  return {.lock = [&](absl::Time deadline) { return lock.Lock(deadline); },
          .unlock = [&] { return lock.Unlock(); },
          .held = [&] { return lock.held(); }};
}

// A claim about every kind of lock for one: who waits for it leaves when its session dies or it is called off. Keys of
// those who wait are below `queue`, and `holders_keys` of the holder.
void ExpectWaitersLeave(Client& client, const MakeLock& make, const std::string& queue, int64_t holders_keys);

// Another one: who cannot reach a server when it gives up its place does not wait behind it later. `waits` goes through
// `network`, the others do not.
void ExpectNobodyWaitsForItself(Client& client, const TestLock& holder, const TestLock& waits, FaultyProxy& network,
                                const std::string& queue, int64_t holders_keys);

// And another: that place goes by itself as soon as a server can be reached, though `destroy` has ended who had it.
void ExpectWhatIsLeftGoesByItself(Client& client, const TestLock& holder, const TestLock& waits,
                                  const std::function<void()>& destroy, FaultyProxy& network, const std::string& queue,
                                  int64_t holders_keys);

// Who unlocks while one thread waits for the lock and another for that thread gives up the first one's place, not what
// the other takes afterwards. Nobody else uses `queue`.
void ExpectAnUnlockLeavesLaterLocksAlone(Client& client, const TestLock& holder, const TestLock& shared,
                                         const std::string& queue);

}  // namespace keel::testing
