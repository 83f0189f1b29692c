#include <future>
#include <stdexcept>
#include <thread>

#include "tests/cluster/library/fixture.h"

namespace keel::library_test {
namespace {

#if !defined(__clang__) && __GNUC__ < 13
static_assert(!std::is_convertible_v<RangeOptions, Named<RangeOptions>>, "GCC 12 must refuse temporary options");
#endif

Future<std::string> UseEveryService(CoClient co, Client& client) {
  const auto lease = co_await co.leases().Grant(absl::Minutes(5));
  const PutOptions leased = {.lease = lease.value().id};
  const auto put = co_await co.kv().Put("k", std::string(3, 'v'), leased);
  const auto watcher = client.Watch("k", {.start_revision = put.value().header.revision});
  const auto change = co_await co.Next(*watcher);
  RangePager pager(client, "k");
  std::string seen = change.value().events.at(0).kv.value;
  while (co_await co.Next(pager)) seen += pager.page().at(0).key;
  const AsyncRangeSink sink = [&](const std::vector<KeyValue>& kvs, const Taken& taken) {
    seen.append(kvs.size(), '+');
    taken(OkStatus());
  };
  const std::string endpoint = client.endpoints().at(0);
  absl::Status all = co_await co.Sync();
  all.Update((co_await co.kv().GetStream("k", {}, sink)).status());
  all.Update((co_await co.cluster().List()).status());
  all.Update((co_await co.maintenance().Status(endpoint)).status());
  all.Update((co_await co.auth().Status()).status());
  all.Update((co_await co.namespaces().List()).status());
  all.Update(client.kv().Get("k").status());  // A blocking call would hang on an I/O thread.
  co_return seen + all.ToString();
}

TEST_F(LibraryTest, ACoroutineAwaitsEveryService) { EXPECT_EQ(UseEveryService(co, *client).Wait(), "vvvk+OK"); }

TEST_F(LibraryTest, ErrorsAndExceptionsReachTheAwaiter) {
  const auto fail = [](CoClient on) -> Future<int> {
    const RangeOptions invalid = {.prefix = true, .from_key = true};
    const auto refused = co_await on.kv().Get("k", invalid);
    if (absl::IsInvalidArgument(refused.status())) throw std::range_error("refused");
    co_return 0;
  };
  EXPECT_THROW(fail(co).Wait(), std::range_error);
}

// Stands for another library's coroutine type, whose owner destroys the frame.
struct ForeignCoroutine {
  struct Promise {
    ForeignCoroutine get_return_object() { return {std::coroutine_handle<Promise>::from_promise(*this)}; }
    std::suspend_never initial_suspend() { return {}; }
    std::suspend_always final_suspend() noexcept { return {}; }
    void return_void() {}
    void unhandled_exception() { std::terminate(); }
  };
  using promise_type = Promise;
  std::coroutine_handle<> handle;
};

ForeignCoroutine NoteThread(CoClient co, Watcher& watcher, std::thread::id& thread) {
  const auto next = co_await co.Next(watcher);
  thread = std::this_thread::get_id();
}

TEST_F(LibraryTest, AResumerChoosesTheThreadAndSkipsADestroyedCoroutine) {
  for (const bool destroy_first : {false, true}) {
    const auto posted = std::make_shared<std::promise<std::function<void()>>>();
    auto resume = posted->get_future();
    const CoClient on_loop(*client, [posted](std::function<void()> step) { posted->set_value(std::move(step)); });
    const auto watcher = client->Watch("k");
    std::thread::id thread;
    const ForeignCoroutine coroutine = NoteThread(on_loop, *watcher, thread);
    watcher->Cancel();
    resume.wait();
    if (destroy_first) coroutine.handle.destroy();
    resume.get()();
    if (!destroy_first) coroutine.handle.destroy();
    EXPECT_EQ(thread, destroy_first ? std::thread::id() : std::this_thread::get_id());
  }
}

TEST_F(LibraryTest, DestroyingTheClientEndsAllWaits) {
  const ScopedLock holder = ScopedLock::Acquire(*client, *session, "l").value();
  auto other = Connect();
  const auto other_session = Open(*other);
  const auto watcher = other->Watch("k");
  auto change = CoClient(*other).Next(*watcher);
  EXPECT_EQ(co.Next(*watcher).Wait().status().code(), StatusCode::kFailedPrecondition);
  auto lock = CoClient(*other).Acquire(*other_session, "l");
  AwaitEntries(2);
  other.reset();
  EXPECT_FALSE(lock.Wait().ok());
  EXPECT_EQ(change.Wait().status().code(), StatusCode::kCancelled);
  EXPECT_EQ(co.Next(*watcher).Wait().status().code(), StatusCode::kCancelled);
}

}  // namespace
}  // namespace keel::library_test
