#include "client/src/renewal_streams.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <future>
#include <vector>

#include "base/timed_wait.h"
#include "client/src/core.h"
#include "tests/unit/client/fake_server.h"

namespace keel::client {
namespace {

// Answers with the lease's id as its TTL, except for the leases below.
class ScriptedLeases final : public etcdserverpb::Lease::Service {
 public:
  static constexpr LeaseId kNeverAnswered = 101;
  static constexpr LeaseId kRefused = 102;
  static constexpr LeaseId kEndsStreamOnce = 103;
  static constexpr LeaseId kAnsweredWithOtherIdOnce = 104;

  grpc::Status LeaseKeepAlive(grpc::ServerContext* /*context*/,
                              grpc::ServerReaderWriter<etcdserverpb::LeaseKeepAliveResponse,
                                                       etcdserverpb::LeaseKeepAliveRequest>* stream) override {
    Count(1, 1);
    grpc::Status status;
    bool is_silent = false;
    etcdserverpb::LeaseKeepAliveRequest request;
    while (status.ok() && stream->Read(&request)) {
      etcdserverpb::LeaseKeepAliveResponse response;
      response.set_id(request.id());
      if (request.id() == kAnsweredWithOtherIdOnce && !has_misbehaved_.exchange(true)) response.set_id(1);
      response.set_ttl(response.id());
      is_silent = is_silent || request.id() == kNeverAnswered;
      if (request.id() == kRefused) {
        status = {grpc::StatusCode::PERMISSION_DENIED, "etcdserver: permission denied"};
      } else if (request.id() == kEndsStreamOnce && !has_misbehaved_.exchange(true)) {
        status = {grpc::StatusCode::UNAVAILABLE, "etcdserver: no leader"};
      } else if (!is_silent) {
        stream->Write(response);
      }
    }
    Count(0, -1);
    return status;
  }

  int opened() {
    absl::MutexLock lock(&mu_);
    return opened_;
  }
  bool AwaitAllClosed() {
    absl::MutexLock lock(&mu_);
    const auto none = [this]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) { return open_ == 0; };
    return AwaitFor(&mu_, absl::Condition(&none), absl::Seconds(30));
  }

 private:
  void Count(int opened, int open) {
    absl::MutexLock lock(&mu_);
    opened_ += opened;
    open_ += open;
  }

  std::atomic<bool> has_misbehaved_ = false;
  absl::Mutex mu_;
  int opened_ ABSL_GUARDED_BY(mu_) = 0;
  int open_ ABSL_GUARDED_BY(mu_) = 0;
};

class RenewalStreamsTest : public ::testing::Test {
 protected:
  using Answer = absl::StatusOr<absl::Duration>;

  // Renew once to connect, because the first renewal does not use the streams under test.
  void SetUp() override { ASSERT_EQ(Renew(1).get(), Answer(absl::Seconds(1))); }
  void TearDown() override { core_->Shutdown(); }

  std::future<Answer> Renew(LeaseId lease, absl::Duration timeout = absl::Seconds(30),
                            absl::Duration keep_open = absl::Hours(1)) {
    auto answer = std::make_shared<std::promise<Answer>>();
    core_->renewals().Renew(lease, timeout, keep_open, [answer](Answer ttl) { answer->set_value(std::move(ttl)); });
    return answer->get_future();
  }

  ScriptedLeases leases_;
  testing::FakeServer server_{&leases_};
  const std::shared_ptr<Core> core_ = *Core::Create({.endpoints = {server_.address()}});
};

TEST_F(RenewalStreamsTest, RenewalsShareOneStreamAndEachGetsItsOwnAnswer) {
  for (int round = 0; round < 3; ++round) {
    std::vector<std::future<Answer>> answers;
    for (LeaseId lease = 1; lease <= 50; ++lease) answers.push_back(Renew(lease));
    for (LeaseId lease = 1; lease <= 50; ++lease) EXPECT_EQ(answers[lease - 1].get(), Answer(absl::Seconds(lease)));
  }
  EXPECT_EQ(leases_.opened(), 2);
}

TEST_F(RenewalStreamsTest, ARenewalIsRepeatedWhenItsStreamEnds) {
  EXPECT_EQ(Renew(ScriptedLeases::kEndsStreamOnce).get(), Answer(absl::Seconds(ScriptedLeases::kEndsStreamOnce)));
}

TEST_F(RenewalStreamsTest, TheAnswerForAnotherLeaseIsNotBelieved) {
  constexpr LeaseId kLease = ScriptedLeases::kAnsweredWithOtherIdOnce;
  EXPECT_EQ(Renew(kLease).get(), Answer(absl::Seconds(kLease)));
}

TEST_F(RenewalStreamsTest, ARefusalFailsNoOtherRenewal) {
  auto refused = Renew(ScriptedLeases::kRefused);
  auto other = Renew(7);
  EXPECT_EQ(refused.get().status().code(), absl::StatusCode::kPermissionDenied);
  EXPECT_EQ(other.get(), Answer(absl::Seconds(7)));
}

TEST_F(RenewalStreamsTest, ARenewalWithoutAnAnswerTimesOutAndFailsNoOther) {
  auto late = Renew(ScriptedLeases::kNeverAnswered, absl::Milliseconds(100));
  auto other = Renew(7);
  EXPECT_EQ(late.get().status().code(), absl::StatusCode::kUnavailable);
  EXPECT_EQ(other.get(), Answer(absl::Seconds(7)));
  EXPECT_EQ(Renew(8).get(), Answer(absl::Seconds(8)));
}

TEST_F(RenewalStreamsTest, AnIdleStreamIsClosed) {
  EXPECT_EQ(Renew(7, absl::Seconds(2), /*keep_open=*/absl::ZeroDuration()).get(), Answer(absl::Seconds(7)));
  EXPECT_TRUE(leases_.AwaitAllClosed());
  EXPECT_EQ(Renew(8).get(), Answer(absl::Seconds(8)));
}

TEST_F(RenewalStreamsTest, ShutdownEndsWhatWaits) {
  auto waiting = Renew(ScriptedLeases::kNeverAnswered);
  core_->Shutdown();
  EXPECT_EQ(waiting.get().status(), Core::ClosedError());
  EXPECT_EQ(Renew(7).get().status(), Core::ClosedError());
}

}  // namespace
}  // namespace keel::client
