#include "server/recent_reads.h"

#include "tests/api/member_fixture.h"

namespace keel::server {
namespace {

TEST(RecentReadsTest, BothKindsOfReadCountForOneWindowAndWritesDoNot) {
  RecentReads reads;
  TestMember member({.recent_reads = &reads});
  absl::Time now = absl::UnixEpoch();
  MustPut(&member, "k", "v");
  EXPECT_FALSE(reads.Any(now));
  for (const bool serializable : {false, true}) {
    SCOPED_TRACE(serializable);
    etcdserverpb::RangeRequest request = RangeOf("k");
    request.set_serializable(serializable);
    etcdserverpb::RangeResponse response;
    ASSERT_THAT(Range(&member, request, &response), Succeeds());
    EXPECT_TRUE(reads.Any(now));
    now += RecentReads::kWindow;
    EXPECT_TRUE(reads.Any(now - absl::Milliseconds(1)));
    EXPECT_FALSE(reads.Any(now));
  }
}

}  // namespace
}  // namespace keel::server
