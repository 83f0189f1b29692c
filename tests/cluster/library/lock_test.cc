#include <unistd.h>

#include <filesystem>
#include <future>

#include "absl/strings/str_cat.h"
#include "keel/rw_mutex.h"
#include "keel/semaphore.h"
#include "tests/cluster/library/fixture.h"

namespace keel::library_test {
namespace {

std::string Notes(const std::vector<LockEntry>& entries) {
  std::string text;
  for (const LockEntry& entry : entries)
    absl::StrAppend(&text, entry.holds ? "+" : "-", entry.who ? entry.who->note : "?");
  return text;
}

TEST(LockHolderTest, OnlyRecordsAreParsed) {
  const std::string start = R"({"keel_holder":1,)";
  for (const std::string& value :
       std::vector<std::string>{"", "n1", R"({"host":"h"})", R"({"keel_holder":2,"pid":1})", start,
                                start + R"("a":)" + std::string(16000, '['), start + R"("pid":1e999})",
                                start + R"("note":")" + std::string(20000, 'x') + R"("})"}) {
    EXPECT_FALSE(ParseLockHolder(value).has_value()) << value.substr(0, 40);
  }
  const LockHolder odd = ParseLockHolder(start + R"("host":1,"pid":"x","new":[],"user":"ann"})").value_or(LockHolder{});
  EXPECT_EQ(absl::StrCat(odd.host, odd.pid, odd.user), "0ann");
}

TEST_F(LibraryTest, ALockNamesItsProcessAndBoundsItsNote) {
  Mutex plain(*client, *session, "l");
  Mutex wordy(*client, *session, "w", {.note = "\xff" + std::string(1022, '\n') + "\u20ac"});
  ASSERT_TRUE(plain.Lock().ok() && wordy.Lock().ok());
  EXPECT_EQ(Entries().at(0).who.value_or(LockHolder{}).pid, getpid());
  EXPECT_EQ(Notes(Entries("w")), "+\ufffd" + std::string(1022, '\n'));
}

TEST_F(LibraryTest, ReadersAndWritersAreListed) {
  RwMutex a(*client, *session, "l", {.note = "a"}), b(*client, *session, "l", {.anonymous = true});
  RwMutex c(*client, *session, "l", {.note = "c"}), d(*client, *session, "l", {.note = "d"});
  ASSERT_TRUE(a.LockShared().ok() && b.LockShared().ok());
  [[maybe_unused]] const auto writer = std::async(std::launch::async, [&] { return c.Lock(); });
  AwaitEntries(3);
  [[maybe_unused]] const auto reader = std::async(std::launch::async, [&] { return d.LockShared(); });
  AwaitEntries(4);
  EXPECT_EQ(Notes(Entries()), "+a+?-c-d");
  session->Orphan();
}

TEST_F(LibraryTest, ASemaphoresPlacesAreListed) {
  Semaphore a(*client, *session, "l", 2, {.note = "a"}), b(*client, *session, "l", 2, {.note = "b"});
  Semaphore c(*client, *session, "l", 2, {.note = "c"});
  ASSERT_TRUE(a.Acquire().ok() && b.Acquire().ok());
  auto third = std::async(std::launch::async, [&] { return c.Acquire(); });
  AwaitEntries(3);
  EXPECT_EQ(Notes(Entries()), "+a+b-c");
  EXPECT_TRUE(a.Release().ok() && third.get().ok());
  EXPECT_EQ(Notes(Entries()), "+b+c");
}

TEST_F(LibraryTest, AScopedLockEndsWithItsLastOwner) {
  {
    ScopedLock owner = ScopedLock::Acquire(*client, *session, "replaced").value();
    {
      auto moved = ScopedLock::Acquire(*client, *session, "l");
      owner = std::move(moved.value());
      EXPECT_FALSE(client->kv().Commit(moved->Guard({})).value().succeeded);
    }
    EXPECT_TRUE(Entries("replaced").empty());
    EXPECT_TRUE(client->kv().Commit(owner.Guard({})).value().succeeded);
    EXPECT_FALSE(ScopedLock::TryAcquire(*client, *session, "l").value().has_value());
  }
  EXPECT_TRUE(Entries().empty());
  EXPECT_TRUE(ScopedLock::TryAcquire(*client, *session, "l").value().has_value());
}

Future<int64_t> LockOnce(CoClient co, Session& session, std::atomic<int>& inside) {
  auto lock = co_await co.Acquire(session, "l");
  EXPECT_EQ(++inside, 1);
  const auto read = co_await co.kv().Get("k");
  --inside;
  co_return lock.value().fencing_token();
}

TEST_F(LibraryTest, AsynchronousWaitersHoldNoThreadsAndTakeTurns) {
  constexpr int kWaiters = 50;
  const auto threads = [] { return std::distance(std::filesystem::directory_iterator("/proc/self/task"), {}); };
  ScopedLock first = co.Acquire(*session, "l").Wait().value();
  const auto before = threads();
  std::atomic<int> inside = 1;
  std::vector<Future<int64_t>> waiters;
  for (int i = 0; i < kWaiters; ++i) {
    waiters.push_back(LockOnce(co, *session, inside));
    AwaitEntries(i + 2);
  }
  EXPECT_TRUE(Eventually([&] { return threads() < before + kWaiters / 2; }));
  member->DropConnections();
  AwaitEntries(kWaiters + 1);
  --inside;
  co.Unlock(first).Wait().IgnoreError();
  int64_t token = first.fencing_token();
  for (Future<int64_t>& waiter : waiters) {
    const int64_t previous = std::exchange(token, waiter.Wait());
    EXPECT_GT(token, previous);
  }
  AwaitEntries(0);
}

TEST_F(LibraryTest, AsynchronousCallsHoldNoThreadsWhileTheMemberIsSilent) {
  constexpr int kLocks = 100;
  const auto threads = [] { return std::distance(std::filesystem::directory_iterator("/proc/self/task"), {}); };
  const auto before = threads();
  std::vector<std::unique_ptr<Mutex>> mutexes;
  std::vector<Future<absl::Status>> locks, unlocks;
  member->Partition();
  for (int i = 0; i < kLocks; ++i) {
    mutexes.push_back(std::make_unique<Mutex>(*client, *session, absl::StrCat("l/", i)));
    locks.push_back(co.Lock(*mutexes.back()));
  }
  EXPECT_TRUE(Eventually([&] { return client->in_flight() == kLocks; }));
  for (const auto& mutex : mutexes) unlocks.push_back(co.Unlock(*mutex));
  EXPECT_LT(threads(), before + 10);
  member->Heal();
  for (auto& lock : locks) EXPECT_EQ(lock.Wait().code(), StatusCode::kCancelled);
  for (auto& unlock : unlocks) unlock.Wait().IgnoreError();  // One that times out goes on in the background.
  AwaitEntries(0);
}

TEST_F(LibraryTest, EveryEndOfAnAsynchronousWaitLeavesTheQueue) {
  const ScopedLock holder = ScopedLock::Acquire(*client, *session, "l").value();
  const auto other = Open(*client);
  auto mutex = std::make_unique<Mutex>(*client, *other, "l");
  const auto ended_by = [&](Future<absl::Status> waiting, const std::function<void()>& end) {
    AwaitEntries(2);
    end();
    const StatusCode code = waiting.Wait().code();
    AwaitEntries(1);
    return code;
  };
  EXPECT_EQ(co.Unlock(*mutex).Wait().code(), StatusCode::kFailedPrecondition);
  EXPECT_EQ(co.Lock(*mutex, absl::Now() + absl::Milliseconds(200)).Wait().code(), StatusCode::kDeadlineExceeded);
  AwaitEntries(1);
  const auto lock_again_and_unlock = [&] {
    EXPECT_EQ(co.Lock(*mutex).Wait().code(), StatusCode::kFailedPrecondition);
    EXPECT_EQ(co.Unlock(*mutex).Wait(), OkStatus());
  };
  EXPECT_EQ(ended_by(co.Lock(*mutex), lock_again_and_unlock), StatusCode::kCancelled);
  EXPECT_EQ(ended_by(co.Lock(*mutex), [&] { mutex.reset(); }), StatusCode::kCancelled);
  mutex = std::make_unique<Mutex>(*client, *other, "l");
  const auto expire = [&] { EXPECT_EQ(member->ExpireSession(*other), OkStatus()); };
  EXPECT_EQ(ended_by(co.Lock(*mutex), expire), StatusCode::kFailedPrecondition);
}

TEST_F(LibraryTest, UnlockingAtOnceAfterAnAsynchronousLockLeavesNothing) {
  for (int i = 0; i < 40; ++i) {
    std::atomic<int> callbacks = 0;
    {
      Mutex mutex(*client, *session, "l");
      mutex.LockAsync(absl::InfiniteFuture(), [&](const absl::Status&) { ++callbacks; });
      for (int read = 0; read < i % 4; ++read) Entries();  // This varies how far the lock has got.
      mutex.UnlockAsync([&](const absl::Status&) { ++callbacks; });
      EXPECT_FALSE(mutex.held());
    }
    ASSERT_EQ(callbacks, 2);
    AwaitEntries(0);
  }
}

}  // namespace
}  // namespace keel::library_test
