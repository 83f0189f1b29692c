#include "server/lease/renewal_pacer.h"

#include <gtest/gtest.h>

#include "tests/apply/one_member.h"

namespace keel::server {
namespace {

struct PacedLoad {
  size_t renewals = 0;
  size_t batches = 0;
  absl::Duration longest_wait;
};

// A minute in steps of 1 ms. `arrivals` says how many renewals come in a step while so many wait.
template <typename Arrivals>
PacedLoad Pace(Arrivals arrivals, absl::Duration ttl = absl::Seconds(10)) {
  RenewalPacer pacer;
  PacedLoad load;
  size_t queued = 0;
  absl::Time first;
  for (int step = 0; step < 60000; ++step) {
    const absl::Time now = absl::UnixEpoch() + absl::Milliseconds(step);
    if (queued == 0) first = now;
    for (size_t more = arrivals(step, queued); more > 0; --more, ++queued) pacer.Count(now);
    if (queued == 0 || pacer.Hold(queued, now)) continue;
    load.renewals += std::exchange(queued, 0);
    ++load.batches;
    pacer.Answered(ttl, now);
    load.longest_wait = std::max(load.longest_wait, now - first);
  }
  return load;
}

TEST(RenewalPacerTest, ALightLoadNeverWaits) {
  EXPECT_EQ(Pace([](int step, size_t) -> size_t { return step % 11 == 0; }).longest_wait, absl::ZeroDuration());
}

TEST(RenewalPacerTest, AHeavyLoadNeverWaits) {
  EXPECT_EQ(Pace([](int, size_t queued) { return 256 - queued; }).longest_wait, absl::ZeroDuration());
}

TEST(RenewalPacerTest, ASteadyStreamSharesFewRounds) {
  const PacedLoad load = Pace([](int, size_t) -> size_t { return 1; });
  EXPECT_LT(load.batches, load.renewals / 25);
  EXPECT_EQ(load.longest_wait, RenewalPacer::kHoldMax);
}

TEST(RenewalPacerTest, ShortLeasesAreHeldLessLong) {
  EXPECT_EQ(Pace([](int, size_t) -> size_t { return 1; }, absl::Seconds(9)).longest_wait, RenewalPacer::kShortHoldMax);
}

TEST(RenewalPacerTest, ALullBetweenBurstsIsNotMistakenForWaitingClients) {
  // 800 renewals within 100 ms of each second, and 150 a second in between.
  const PacedLoad load = Pace([](int step, size_t) -> size_t { return step % 1000 < 100 ? 8 : step % 6 == 0; });
  EXPECT_LT(load.batches, load.renewals / 40);
}

TEST(RenewalPacerTest, ABurstSharesOneRound) {
  // As from sessions that were answered together: 100 renewals within 10 ms, nine times a second.
  const PacedLoad load = Pace([](int step, size_t) -> size_t { return step % 110 < 10 ? 10 : 0; });
  EXPECT_LT(load.batches, load.renewals / 80);
}

TEST(RenewalPacerTest, ClientsThatWaitForTheirAnswersKeepTheirThroughput) {
  for (const size_t clients : {1, 16, 1000}) {
    EXPECT_GT(Pace([&](int, size_t queued) { return clients - queued; }).renewals, clients * 59400) << clients;
  }
}

TEST(RenewalPacerTest, APromptRenewalEndsALongHoldEarly) {
  RenewalPacer pacer;
  size_t queued = 0;
  int prompt_renewals = 0;
  bool waits = false;
  // Beside 1,000 renewals a second, one client renews again as soon as it has its answer.
  for (int step = 0; step < 10000; ++step) {
    const absl::Time now = absl::UnixEpoch() + absl::Milliseconds(step);
    pacer.Count(now);
    if (step >= 5050 && !std::exchange(waits, true)) pacer.ShortenHold(now);
    if (pacer.Hold(++queued, now)) continue;
    queued = 0;
    prompt_renewals += std::exchange(waits, false) ? 1 : 0;
  }
  EXPECT_NEAR(prompt_renewals, absl::Seconds(5) / RenewalPacer::kPromptHoldMax, 25);
}

TEST(RenewalPacerTest, TheKeeperSendsHeldRenewalsWithAPromptOne) {
  OneMember member;
  const auto renew = [&](auto how) {
    Awaited<int64_t> ttl;
    (member.leases().*how)(storage::LeaseId(1), absl::InfiniteFuture(),
                           [ttl](const auto& answer) { ttl.Set(answer.value_or(-1)); });
    return ttl;
  };
  member.Grant(1, 60);
  for (size_t i = 0; i < RenewalPacer::kRatePerSecondMin; ++i) renew(&LeaseKeeper::Renew).Get();
  member.clock().Advance(absl::Seconds(1));
  const Awaited<int64_t> held = renew(&LeaseKeeper::Renew);
  const Awaited<int64_t> prompt = renew(&LeaseKeeper::RenewPromptly);
  member.clock().Advance(RenewalPacer::kPromptHoldMax);
  EXPECT_EQ(prompt.Get(), 60);
  EXPECT_EQ(held.Get(), 60);
}

TEST(RenewalPacerTest, ALeaseDoesNotExpireWhileItsRenewalIsHeld) {
  OneMember member({.leases = {.check_interval = absl::Milliseconds(1)}});
  const auto renew = [&](int64_t id) {
    Awaited<int64_t> ttl;
    member.leases().Renew(storage::LeaseId(id), absl::InfiniteFuture(),
                          [ttl](const auto& answer) { ttl.Set(answer.value_or(-1)); });
    return ttl;
  };
  renew(2).Get();
  member.Grant(1, 3);
  member.clock().Advance(absl::Milliseconds(1999));
  for (size_t i = 0; i < RenewalPacer::kRatePerSecondMin; ++i) renew(2).Get();
  member.clock().Advance(absl::Milliseconds(1000));
  const Awaited<int64_t> ttl = renew(1);  // One millisecond before the deadline.
  EXPECT_FALSE(ttl.WaitFor(std::chrono::milliseconds(50)));
  member.clock().Advance(absl::Milliseconds(5));
  ttl.WaitFor(std::chrono::milliseconds(50));  // Gives a wrong expiry its chance.
  EXPECT_TRUE(member.store().Lease(storage::LeaseId(1)).has_value());
  member.clock().Advance(RenewalPacer::kHoldMax);
  EXPECT_EQ(ttl.Get(), 3);
}

}  // namespace
}  // namespace keel::server
