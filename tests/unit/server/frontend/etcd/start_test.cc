// Until a restarted member has heard from a quorum, its state may lack writes that it served before the restart. These
// tests delay the member's read index and meanwhile apply a write, as a replay of the log would. Every answer must
// include that write.

#include <future>

#include "tests/unit/server/frontend/etcd/member_fixture.h"

namespace keel::server {
namespace {

class StartTest : public ::testing::Test {
 protected:
  StartTest() { member_.node().HoldReads(); }

  // Runs `ask` on another thread, writes a key while the request waits for its read index, and returns the answer.
  template <typename Ask>
  auto AnswerAfterReplay(Ask ask) {
    auto answer = std::async(std::launch::async, ask);
    EXPECT_TRUE(Eventually([this] { return member_.node().held_reads() == 1; }))
        << "answered from the state of the start";
    replayed_ = MustPut(&member_, "k", "replayed");
    member_.node().ReleaseReads();
    return answer.get();
  }

  TestMember member_{{.starting = true}};
  int64_t replayed_ = 0;
};

TEST_F(StartTest, SerializableRangeWaits) {
  const auto answer = AnswerAfterReplay([this] {
    etcdserverpb::RangeRequest request = RangeOf("k");
    request.set_serializable(true);
    etcdserverpb::RangeResponse response;
    EXPECT_THAT(Range(&member_, request, &response), Succeeds());
    return response;
  });
  EXPECT_EQ(answer.header().revision(), replayed_);
  ASSERT_EQ(answer.kvs_size(), 1);
  EXPECT_EQ(answer.kvs(0).value(), "replayed");
}

TEST_F(StartTest, SerializableTransactionWaits) {
  const auto answer = AnswerAfterReplay([this] {
    etcdserverpb::TxnRequest txn;
    *txn.add_success()->mutable_request_range() = RangeOf("k");
    txn.mutable_success(0)->mutable_request_range()->set_serializable(true);
    etcdserverpb::TxnResponse response;
    EXPECT_THAT(Txn(&member_, txn, &response), Succeeds());
    return response;
  });
  EXPECT_EQ(answer.header().revision(), replayed_);
  EXPECT_EQ(answer.responses(0).response_range().kvs_size(), 1);
}

TEST_F(StartTest, SerializableStreamOfARangeWaits) {
  const auto answer = AnswerAfterReplay([this] {
    Context context;
    etcdserverpb::RangeRequest request = RangeOf("k");
    request.set_serializable(true);
    const auto stream = member_.kv().RangeStream(&context, request);
    etcdserverpb::RangeStreamResponse piece;
    int64_t count = 0;
    while (stream->Read(&piece)) count += piece.range_response().kvs_size();
    EXPECT_THAT(stream->Finish(), Succeeds());
    return count;
  });
  EXPECT_EQ(answer, 1);
}

TEST_F(StartTest, HashesAndListsWait) {
  const auto answer = AnswerAfterReplay([this] {
    Context context;
    etcdserverpb::HashKVResponse response;
    EXPECT_THAT(member_.maintenance().HashKV(&context, {}, &response), Succeeds());
    return response;
  });
  EXPECT_EQ(answer.hash_revision(), replayed_);
}

TEST_F(StartTest, ListOfMembersWaits) {
  AnswerAfterReplay([this] {
    Context context;
    etcdserverpb::MemberListResponse response;
    EXPECT_THAT(member_.cluster().MemberList(&context, {}, &response), Succeeds());
    return response;
  });
}

TEST_F(StartTest, ListOfLeasesWaits) {
  const auto answer = AnswerAfterReplay([this] {
    Context context;
    etcdserverpb::LeaseLeasesResponse response;
    EXPECT_THAT(member_.lease().LeaseLeases(&context, {}, &response), Succeeds());
    return response;
  });
  EXPECT_EQ(answer.header().revision(), replayed_);
}

TEST_F(StartTest, BackupWaits) {
  const auto answer = AnswerAfterReplay([this] {
    Context context;
    const auto stream = member_.maintenance().Snapshot(&context, {});
    etcdserverpb::SnapshotResponse piece;
    std::string bytes;
    while (stream->Read(&piece)) bytes += piece.blob();
    EXPECT_THAT(stream->Finish(), Succeeds());
    return bytes;
  });
  EXPECT_FALSE(answer.empty());
}

// Changes from before the watch must not arrive as new events.
TEST_F(StartTest, WatchFromNowBeginsBehindTheReplay) {
  Context context;
  const auto stream = member_.watch().Watch(&context);
  etcdserverpb::WatchRequest request;
  request.mutable_create_request()->set_key("k");
  ASSERT_TRUE(stream->Write(request));
  ASSERT_TRUE(Eventually([this] { return member_.node().held_reads() == 1; })) << "began at the state of the start";
  replayed_ = MustPut(&member_, "k", "replayed");
  member_.node().ReleaseReads();

  etcdserverpb::WatchResponse response;
  ASSERT_TRUE(stream->Read(&response));
  EXPECT_TRUE(response.created());
  EXPECT_GE(response.header().revision(), replayed_);
  const int64_t news = MustPut(&member_, "k", "new");
  ASSERT_TRUE(stream->Read(&response));
  ASSERT_EQ(response.events_size(), 1);
  EXPECT_EQ(response.events(0).kv().value(), "new");
  EXPECT_EQ(response.events(0).kv().mod_revision(), news);
}

// Status does not wait for a read index, because operators need it when the cluster has no quorum.
TEST_F(StartTest, StatusSaysThatTheMemberIsStarting) {
  const int64_t before = MustPut(&member_, "k", "v");
  etcdserverpb::StatusResponse response;
  {
    Context context;
    ASSERT_THAT(member_.maintenance().Status(&context, {}, &response), Succeeds());
  }
  EXPECT_EQ(response.header().revision(), before);
  ASSERT_EQ(response.errors_size(), 1);
  EXPECT_THAT(response.errors(0), testing::HasSubstr("the member is starting"));

  member_.start_gate().Open();
  Context context;
  ASSERT_THAT(member_.maintenance().Status(&context, {}, &response), Succeeds());
  EXPECT_EQ(response.header().revision(), before);
  EXPECT_EQ(response.errors_size(), 0);
}

TEST_F(StartTest, AReadThatGetsNoReadPointSaysSo) {
  auto answer = std::async(std::launch::async, [this] {
    etcdserverpb::RangeRequest request = RangeOf("k");
    request.set_serializable(true);
    etcdserverpb::RangeResponse response;
    return Range(&member_, request, &response);
  });
  ASSERT_TRUE(Eventually([this] { return member_.node().held_reads() == 1; }));
  member_.node().ReleaseReads(absl::DeadlineExceededError("late"));
  EXPECT_THAT(answer.get(), Fails(grpc::StatusCode::UNAVAILABLE, "etcdserver: request timed out"));
  EXPECT_FALSE(member_.start_gate().is_open());
}

}  // namespace
}  // namespace keel::server
