#include "tests/compat/upgrade/traffic.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "base/check.h"

namespace keel::test {
namespace {

constexpr absl::Duration kTrafficPatience = absl::Seconds(60);
// The TTL is short, so that missing renewals show within a test of half a minute.
constexpr absl::Duration kTtl = absl::Seconds(8);

std::unique_ptr<Session> OpenSession(Client& client) {
  auto session = Session::Open(client, {.ttl = kTtl});
  KEEL_CHECK_OK(session);
  return *std::move(session);
}

}  // namespace

Readers::Readers(Client& client, const Writers& writers, std::vector<std::string> endpoints)
    : client_(client),
      writers_(writers),
      endpoints_(std::move(endpoints)),
      answered_(endpoints_.size()),
      thread_([this] { Run(); }) {}

void Readers::Stop() {
  stop_ = true;
  if (thread_.joinable()) thread_.join();
}

void Readers::Run() {
  for (size_t member = 0; !stop_; member = (member + 1) % endpoints_.size()) {
    const auto [key, revision] = writers_.latest();
    const auto got = client_.kv().Get(key.empty() ? "none" : key, {},
                                      {.timeout = absl::Seconds(2), .endpoint = endpoints_[member], .fail_fast = true});
    if (!got.ok()) continue;
    absl::MutexLock lock(&mu_);
    ++answered_[member];
    if (key.empty() || (got->kvs.size() == 1 && got->kvs[0].mod_revision == revision)) continue;
    stale_.push_back(absl::StrCat(key, " of revision ", revision, " is not there for ", endpoints_[member],
                                  " at revision ", got->header.revision));
  }
}

bool Readers::AwaitMore(int members, size_t count) {
  absl::MutexLock lock(&mu_);
  std::vector<size_t> wanted(answered_.begin(), answered_.begin() + members);
  for (size_t& reads : wanted) reads += count;
  const auto have_answered = [&] {
    mu_.AssertReaderHeld();
    return std::equal(wanted.begin(), wanted.end(), answered_.begin(), std::less_equal<size_t>());
  };
  return mu_.AwaitWithTimeout(absl::Condition(&have_answered), kTrafficPatience);
}

std::vector<std::string> Readers::stale() const {
  absl::MutexLock lock(&mu_);
  return stale_;
}

WatchLog::WatchLog(Client& client, const std::string& endpoint, int64_t start_revision)
    : name_(endpoint.empty() ? "a watch that may go elsewhere" : absl::StrCat("the watch at ", endpoint)),
      watcher_(client.Watch("w", {.prefix = true, .start_revision = start_revision, .endpoint = endpoint},
                            [this](const auto& response) { Note(response); })) {}

void WatchLog::Note(const absl::StatusOr<WatchResponse>& response) {
  absl::MutexLock lock(&mu_);
  if (!response.ok()) {
    error_ = response.status();
    return;
  }
  for (const Event& event : response->events) events_.emplace_back(event.kv.key, event.kv.mod_revision);
}

void WatchLog::ExpectAll(const std::vector<KeyValue>& writes) {
  SCOPED_TRACE(name_);
  absl::MutexLock lock(&mu_);
  const auto is_over = [&] {
    mu_.AssertReaderHeld();
    return events_.size() >= writes.size() || !error_.ok();
  };
  mu_.AwaitWithTimeout(absl::Condition(&is_over), kTrafficPatience);
  EXPECT_TRUE(error_.ok()) << error_;
  EXPECT_EQ(events_.size(), writes.size());
  for (size_t i = 0; i < std::min(events_.size(), writes.size()); ++i) {
    ASSERT_EQ(events_[i], std::pair(writes[i].key, writes[i].mod_revision)) << "event " << i;
  }
}

HeldLock::HeldLock(Client& client)
    : client_(client), holders_session_(OpenSession(client)), waiters_session_(OpenSession(client)) {
  holder_ = std::make_unique<Mutex>(client, *holders_session_, "lock");
  waiter_ = std::make_unique<Mutex>(client, *waiters_session_, "lock");
  KEEL_CHECK_OK(holder_->Lock(absl::Now() + kTrafficPatience));
  thread_ = std::thread([this] {
    waited_ = waiter_->Lock();
    has_waited_ = true;
  });
}

HeldLock::~HeldLock() {
  waiters_session_->Orphan();  // Ends the wait.
  thread_.join();
}

void HeldLock::ExpectHeld() {
  EXPECT_TRUE(holder_->held());
  EXPECT_TRUE(waiters_session_->alive());
  EXPECT_FALSE(has_waited_) << "two have the lock";
  const auto guarded = client_.kv().Commit(holder_->Guard(Txn().Then(Put("guarded", ""))), {.repeat = Repeat::kAlways});
  ASSERT_TRUE(guarded.ok()) << guarded.status();
  EXPECT_TRUE(guarded->succeeded) << "the holder's key is gone";
}

void HeldLock::ExpectHandOver() {
  ExpectHeld();
  EXPECT_TRUE(holder_->Unlock().ok());
  const absl::Time deadline = absl::Now() + kTrafficPatience;
  while (!has_waited_ && absl::Now() < deadline) absl::SleepFor(absl::Milliseconds(5));
  ASSERT_TRUE(has_waited_) << "nobody tells who waits";
  EXPECT_TRUE(waiter_->held());
  EXPECT_GT(waiter_->fencing_token(), holder_->fencing_token());
}

Traffic::Traffic(const std::vector<std::string>& endpoints) {
  auto client = Client::Create({.endpoints = endpoints, .timeout = absl::Seconds(10), .balance = Balance::kRoundRobin});
  KEEL_CHECK_OK(client);
  client_ = *std::move(client);
  lock_ = std::make_unique<HeldLock>(*client_);
  const auto begin = client_->kv().Put("begin", "");
  KEEL_CHECK_OK(begin);
  for (const std::string& endpoint : endpoints) {
    watches_.push_back(std::make_unique<WatchLog>(*client_, endpoint, begin->header.revision));
  }
  watches_.push_back(std::make_unique<WatchLog>(*client_, "", begin->header.revision));
  writers_ = std::make_unique<Writers>(*client_, 2);
  readers_ = std::make_unique<Readers>(*client_, *writers_, endpoints);
}

void Traffic::ExpectNothingLost() {
  readers_->Stop();
  writers_->Stop();
  EXPECT_EQ(readers_->stale(), std::vector<std::string>());
  ExpectAllPresent(*client_, writers_->acknowledged());
  // Every key is written once, so the current keys are also the whole history.
  auto writes = client_->kv().Get("w", {.prefix = true, .sort_target = SortTarget::kModRevision, .keys_only = true});
  ASSERT_TRUE(writes.ok()) << writes.status();
  std::sort(writes->kvs.begin(), writes->kvs.end(),
            [](const KeyValue& a, const KeyValue& b) { return a.mod_revision < b.mod_revision; });
  for (const auto& watch : watches_) watch->ExpectAll(writes->kvs);
  lock_->ExpectHandOver();
}

}  // namespace keel::test
