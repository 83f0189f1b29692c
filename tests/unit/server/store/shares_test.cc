#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "server/store/guard/history_shares.h"
#include "server/transport/net/address_names.h"
#include "server/transport/net/fair_share.h"
#include "server/transport/rpc/rpc_session.h"

namespace keel::server {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;
using namespace std::string_literals;

TEST(FairShareTest, EachGreedyHolderGetsHalfOfWhatIsLeft) {
  std::vector<FairShare::Ticket> tickets;  // The tickets outlive `share`.
  FairShare share("things", 64);
  const auto take_all = [&](const char* holder) {
    const size_t before = tickets.size();
    for (auto ticket = share.Take(holder); ticket.ok(); ticket = share.Take(holder)) tickets.push_back(*ticket);
    return tickets.size() - before;
  };
  EXPECT_THAT((std::vector{take_all("a"), take_all("b"), take_all("a"), take_all("c")}), ElementsAre(32, 16, 0, 8));
  EXPECT_EQ(share.refused(), 4);
  tickets.clear();
  share.SetTotal(44);
  EXPECT_EQ(take_all("a"), 10U);
  EXPECT_TRUE(FairShare("things", 0).Take("a", 1 << 30).ok());
}

TEST(HistoryEstimateTest, FollowsCompactionsAndNeverExceedsTheTruth) {
  HistoryEstimate estimate;
  int64_t compacted = 0;
  for (int64_t revision = 1; revision <= 30000; ++revision) {
    if (revision % 10000 == 0) compacted = revision - 5000;
    estimate.Observe(revision * 100, revision, compacted);
    const int64_t truth = (revision - compacted) * 100;
    ASSERT_LE(estimate.Bytes(revision * 100), truth);
    ASSERT_GE(estimate.Bytes(revision * 100), truth * 9 / 10);
  }
  estimate.Observe(0, 30001, compacted);
  EXPECT_EQ(estimate.Bytes(7), 7);
}

TEST(CallShareTest, SessionsShareTheBoundOnOpenCalls) {
  RpcMethods methods;
  methods.Add("a", "b", {.client_streams = true, .lasts = true, .serve = [](const auto&, const auto&) {}});
  const RpcSession::Options options{.call_bytes_max = 1 << 20};
  std::atomic<size_t> part_bytes{0};
  const auto open_calls = [](RpcSession& session) {
    const std::string fields = "\x83\x04\x04/a/b\x0f\x10\x10"s + "application/grpc";
    std::string bytes = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0\0"s;
    for (int id = 1; id < 2000; id += 2) {
      bytes += {0, 0, static_cast<char>(fields.size()), 1, 4, 0, 0, static_cast<char>(id >> 8), static_cast<char>(id)};
      bytes += fields;
    }
    EXPECT_EQ(session.Receive(bytes, absl::UnixEpoch()), absl::OkStatus());
    std::vector<RpcSession::Event> events;
    session.TakeEvents(&events);
    return events.size();
  };
  {
    RpcSession first(options, &methods, &part_bytes);
    RpcSession second(options, &methods, &part_bytes);
    EXPECT_THAT(open_calls(first), ::testing::AllOf(::testing::Gt(700), ::testing::Lt(900)));
    EXPECT_THAT(open_calls(second), ::testing::AllOf(::testing::Gt(40), ::testing::Lt(450)));
  }
  EXPECT_EQ(*options.all_call_bytes, 0U);
}

TEST(AddressNamesTest, FindsEveryName) {
  EXPECT_THAT(NamesInHostsFile("::1 a b # c\n10.0.0.1 d\n\n0::1\te\r\n", "::1"), ElementsAre("a", "b", "e"));
  EXPECT_EQ(ReverseDnsName("10.1.2.200"), "200.2.1.10.in-addr.arpa");
  EXPECT_EQ(ReverseDnsName("fd00::1a"), "a.1.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.d.f.ip6.arpa");
  const std::string record = "\0\0\x0c\0\1\0\0\0\1\0\5"s;
  const std::string response = "\0\1\x81\x80\0\0\0\2\0\0\0\0"s + record + "\1p\1x\0"s + record + "\1p\1y\0"s;
  EXPECT_THAT(NamesInDnsResponse(response), ElementsAre("p.x", "p.y"));
  for (size_t size = 0; size < response.size(); ++size)
    EXPECT_THAT(NamesInDnsResponse(response.substr(0, size)), IsEmpty());
}

}  // namespace
}  // namespace keel::server
