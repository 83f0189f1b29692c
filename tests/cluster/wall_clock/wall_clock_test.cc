// Tests that setting the wall clock makes no wait end earlier or later.

#include "tests/cluster/wall_clock/wall_clock.h"

#include <gtest/gtest.h>
#include <signal.h>

#include <filesystem>
#include <functional>
#include <memory>
#include <optional>
#include <thread>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "base/clock.h"
#include "base/timed_wait.h"
#include "keel/client.h"
#include "keel/lease.h"
#include "keel/mutex.h"
#include "keel/session.h"
#include "keel/watch.h"
#include "tests/support/members.h"
#include "tests/support/paths.h"
#include "tests/support/temp_dir.h"
#include "tools/local_cluster/local_cluster.h"

namespace keel::test {
namespace {

// This timeout is far above any correct wait but below kStep, so it catches a wait prolonged by a clock jump.
constexpr absl::Duration kPatience = absl::Seconds(25);
constexpr absl::Duration kStep = absl::Minutes(1);
constexpr absl::Duration kShort = absl::Seconds(1);

absl::Duration Took(const std::function<void()>& wait) {
  const absl::Time begin = Clock::Real().Now();
  wait();
  return Clock::Real().Now() - begin;
}

class WallClockTest : public ::testing::Test {
 protected:
  WallClockTest() { members_clock_.emplace(dir_ + "/clock"); }
  ~WallClockTest() override {
    if (HasFailure() && cluster_.has_value()) std::cerr << cluster_->LogTails();
    client_.reset();
    cluster_.reset();
  }

  void Start(int members) {
    cluster_ = NewCluster({.dir = dir_, .members = members, .environment = members_clock_->Environment()});
    ASSERT_TRUE(cluster_->StartAll().ok());
    auto client = Client::Create({.endpoints = {cluster_->endpoint(0)}});
    ASSERT_TRUE(client.ok()) << client.status();
    client_ = *std::move(client);
    const auto first = client_->kv().Put("first", "", {}, {.timeout = absl::Minutes(1), .wait_for_ready = true});
    ASSERT_TRUE(first.ok()) << first.status();
  }

  // Sets this process's wall clock back while `wait` runs, and returns how long `wait` took.
  static absl::Duration TookWithStepBack(const std::function<void()>& wait) {
    WallClock clock;
    std::thread setter([&clock] {
      absl::SleepFor(kShort / 4);
      clock.Step(-kStep);
    });
    const absl::Duration took = Took(wait);
    setter.join();
    return took;
  }

  TempDir temp_;
  const std::string dir_ = temp_.path();
  std::optional<WallClock> members_clock_;
  std::optional<tools::LocalCluster> cluster_;
  std::unique_ptr<Client> client_;
};

TEST_F(WallClockTest, IsSetForAProcess) {
  const absl::Time before = absl::Now();
  {
    WallClock clock;
    clock.Step(-kStep);
    EXPECT_LT(absl::Now(), before);
  }
  EXPECT_GE(absl::Now(), before);
  // This is the control: abseil's own wait must follow the shifted clock, or the other tests would prove nothing.
  absl::Mutex mu;
  const bool never = false;
  absl::MutexLock lock(&mu);
  WallClock clock;
  std::thread setter([&clock] {
    absl::SleepFor(kShort / 4);
    clock.Step(kStep);
  });
  EXPECT_LT(Took([&] { mu.AwaitWithDeadline(absl::Condition(&never), absl::Now() + kStep / 2); }), kPatience);
  setter.join();
}

TEST_F(WallClockTest, EndsNoTimedWaitLater) {
  absl::Mutex mu;
  const bool never = false;
  const absl::Duration took = TookWithStepBack([&] {
    absl::MutexLock lock(&mu);
    EXPECT_FALSE(AwaitFor(&mu, absl::Condition(&never), kShort));
  });
  EXPECT_GE(took, kShort);
  EXPECT_LT(took, kPatience);
}

TEST_F(WallClockTest, LeasesOfAnIdleMemberEndInTime) {
  Start(1);
  const auto lease = client_->leases().Grant(absl::Seconds(2));
  ASSERT_TRUE(lease.ok()) << lease.status();
  const auto put = client_->kv().Put("k", "v", {.lease = lease->id});
  ASSERT_TRUE(put.ok()) << put.status();
  const auto watcher = client_->Watch("k", {.start_revision = put->header.revision + 1});
  members_clock_->Step(-kStep);
  const auto gone = watcher->Next(absl::Now() + kPatience);
  ASSERT_TRUE(gone.ok()) << gone.status();
  EXPECT_EQ(gone->events.at(0).type, Event::Type::kDelete);
}

TEST_F(WallClockTest, LeasesEndNoSoonerWhenItIsSetForward) {
  Start(1);
  const auto lease = client_->leases().Grant(kStep);
  ASSERT_TRUE(lease.ok()) << lease.status();
  members_clock_->Step(2 * kStep);
  // Wait for a short lease to expire, which proves that the member has checked for expiry since the clock step.
  const auto short_lease = client_->leases().Grant(absl::Seconds(2));
  ASSERT_TRUE(short_lease.ok()) << short_lease.status();
  const auto put = client_->kv().Put("k", "v", {.lease = short_lease->id});
  ASSERT_TRUE(put.ok()) << put.status();
  const auto watcher = client_->Watch("k", {.start_revision = put->header.revision + 1});
  ASSERT_TRUE(watcher->Next(absl::Now() + kPatience).ok());
  const auto left = client_->leases().TimeToLive(lease->id);
  ASSERT_TRUE(left.ok()) << left.status();
  EXPECT_GT(absl::Seconds(left->ttl_seconds), kStep - kPatience);
}

TEST_F(WallClockTest, AWriteWithoutAQuorumIsRefusedInTime) {
  Start(3);
  members_clock_->Step(-kStep);
  cluster_->Kill(1);
  cluster_->Kill(2);
  absl::Status refused;
  const absl::Duration took =
      Took([&] { refused = client_->kv().Put("k", "v", {}, {.timeout = 2 * kPatience, .fail_fast = true}).status(); });
  EXPECT_FALSE(refused.ok());
  EXPECT_LT(took, kPatience) << refused;
}

TEST_F(WallClockTest, CallsAndWaitsOfAClientEndInTime) {
  Start(1);
  EXPECT_LT(TookWithStepBack([&] {
              const auto watcher = client_->Watch("nothing", {});
              EXPECT_TRUE(absl::IsDeadlineExceeded(watcher->Next(absl::Now() + kShort).status()));
            }),
            kPatience);
  const auto holder = Session::Open(*client_, {.ttl = absl::Minutes(5)});
  const auto waiter = Session::Open(*client_, {.ttl = absl::Minutes(5)});
  ASSERT_TRUE(holder.ok() && waiter.ok());
  Mutex held(*client_, **holder, "/lock");
  ASSERT_TRUE(held.Lock().ok());
  Mutex wanted(*client_, **waiter, "/lock");
  EXPECT_LT(TookWithStepBack([&] { EXPECT_TRUE(absl::IsDeadlineExceeded(wanted.Lock(absl::Now() + kShort))); }),
            kPatience);
  cluster_->Signal(0, SIGSTOP);
  EXPECT_LT(TookWithStepBack([&] {
              const auto read = client_->kv().Get("first", {}, {.timeout = kShort});
              EXPECT_TRUE(absl::IsDeadlineExceeded(read.status())) << read.status();
            }),
            kPatience);
  cluster_->Signal(0, SIGCONT);
}

TEST_F(WallClockTest, WhoHoldsALockWithKeelctlNoticesItsLossInTime) {
  Start(1);
  WallClock clock(dir_ + "/holders-clock");
  const std::string output = dir_ + "/holder";
  auto holder = tools::ChildProcess::Start(
      {.argv = {KEELCTL_PATH, "--endpoints=" + cluster_->endpoint(0), "lock", "/lock", "--ttl=2"},
       .environment = clock.Environment(),
       .output_file = output});
  ASSERT_TRUE(holder.ok()) << holder.status();
  const absl::Time patience = Clock::Real().Now() + kPatience;
  const auto holds = [&] {
    std::error_code none;
    const auto bytes = std::filesystem::file_size(output, none);
    return !none && bytes > 0;  // keelctl prints the key once it holds the lock.
  };
  while (!holds() && Clock::Real().Now() < patience) absl::SleepFor(absl::Milliseconds(10));
  ASSERT_TRUE(holds());
  clock.Step(-kStep);
  cluster_->Kill(0);
  EXPECT_EQ(holder->Wait(kPatience), 1);
}

TEST_F(WallClockTest, AClientFindsItsMemberAgainSoon) {
  Start(1);
  WallClock clock;
  cluster_->Kill(0);
  // Make a call fail, so that the client is in its reconnect backoff when the clock steps.
  EXPECT_FALSE(client_->kv().Get("first", {}, {.timeout = kShort}).ok());
  clock.Step(-kStep);
  ASSERT_TRUE(cluster_->Start(0).ok());
  const auto read = client_->kv().Get("first", {}, {.timeout = kPatience, .wait_for_ready = true});
  EXPECT_TRUE(read.ok()) << read.status();
}

}  // namespace
}  // namespace keel::test
