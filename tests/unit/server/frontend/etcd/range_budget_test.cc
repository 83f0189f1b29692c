// Large replies through gRPC: how much memory they take, who waits, and what is refused.

#include <grpcpp/impl/client_unary_call.h>

#include "absl/time/clock.h"
#include "tests/unit/server/frontend/etcd/member_fixture.h"

namespace keel::server {
namespace {

using grpc::StatusCode;
using testing::HasSubstr;

constexpr char kOverload[] = "etcdserver: too many requests";
constexpr size_t kMiB = 1u << 20;

MemberOptions Budget(size_t total, size_t request, absl::Duration timeout = absl::Seconds(20)) {
  MemberOptions options;
  options.replies = {.total_bytes = total, .request_bytes = request};
  options.election_timeout = absl::Milliseconds(100);  // Waits are looked at four times in one.
  options.limits.request_timeout = timeout;
  return options;
}

void Fill(TestMember* member, int keys, size_t value_bytes) {
  for (int i = 0; i < keys; ++i) MustPut(member, absl::StrCat("k", 1000 + i), std::string(value_bytes, 'x'));
}

// A stream that its client reads piece by piece, as slowly as it likes.
class SlowReader {
 public:
  SlowReader(TestMember* member, const etcdserverpb::RangeRequest& request)
      : stream_(member->kv().RangeStream(&context_, request)) {}
  ~SlowReader() {
    if (open_) Cancel();
  }

  int ReadOne() {
    etcdserverpb::RangeStreamResponse piece;
    return stream_->Read(&piece) ? piece.range_response().kvs_size() : -1;
  }
  grpc::Status ReadRest(int* pairs) {
    for (int read = ReadOne(); read >= 0; read = ReadOne()) *pairs += read;
    open_ = false;
    return stream_->Finish();
  }
  void Cancel() {
    open_ = false;
    context_.TryCancel();
    etcdserverpb::RangeStreamResponse rest;
    while (stream_->Read(&rest)) {
    }
    EXPECT_EQ(stream_->Finish().error_code(), StatusCode::CANCELLED);
  }

 private:
  Context context_;
  std::unique_ptr<grpc::ClientReader<etcdserverpb::RangeStreamResponse>> stream_;
  bool open_ = true;
};

// Many times what the buffers between server and client can hold.
constexpr int kManyKeys = 600;
constexpr size_t kLargeValue = 100000;

TEST(RangeBudgetTest, AStreamIsHeldBackByItsReader) {
  TestMember member(Budget(64 * kMiB, 64 * kMiB));
  Fill(&member, kManyKeys, kLargeValue);
  int pairs = 0;
  {
    SlowReader reader(&member, RangeOf("k", "l"));
    pairs += reader.ReadOne();
    EXPECT_GT(pairs, 0);
    EXPECT_THAT(reader.ReadRest(&pairs), Succeeds());
  }
  EXPECT_EQ(pairs, kManyKeys);
  EXPECT_TRUE(Eventually([&] { return member.services().reply_stats().in_use_bytes == 0; }));
  const ReplyBudget::Stats stats = member.services().reply_stats();
  // The piece that is made and those that gRPC has not got rid of.
  EXPECT_LT(stats.in_use_bytes_max, 8 * kMiB);
  EXPECT_EQ(stats.waits, 0u);
}

TEST(RangeBudgetTest, CancellationGivesTheMemoryBack) {
  TestMember member(Budget(64 * kMiB, 64 * kMiB));
  Fill(&member, kManyKeys, kLargeValue);
  for (int i = 0; i < 10; ++i) {
    SlowReader reader(&member, RangeOf("k", "l"));
    EXPECT_GT(reader.ReadOne(), 0);
    reader.Cancel();
  }
  EXPECT_TRUE(Eventually([&] { return member.services().reply_stats().in_use_bytes == 0; }));
}

TEST(RangeBudgetTest, StreamsShareLittleMemoryAndAllGetThrough) {
  TestMember member(Budget(4 * kMiB, 4 * kMiB));
  Fill(&member, 100, kLargeValue);
  constexpr int kStreams = 6;
  std::vector<std::thread> threads;
  std::atomic<int> whole = 0;
  for (int i = 0; i < kStreams; ++i) {
    threads.emplace_back([&] {
      SlowReader reader(&member, RangeOf("k", "l"));
      int pairs = 0;
      const grpc::Status status = reader.ReadRest(&pairs);
      EXPECT_THAT(status, Succeeds());
      if (pairs == 100) ++whole;
    });
  }
  for (std::thread& thread : threads) thread.join();
  EXPECT_EQ(whole, kStreams);
  EXPECT_LE(member.services().reply_stats().in_use_bytes_max, 4 * kMiB + kMiB);
}

// What `request` gives on a member that holds it in memory at once, and on one that sends it in parts.
TEST(RangeBudgetTest, ARangeAboveTheLimitIsTheSameReplyInLittleMemory) {
  TestMember roomy;
  TestMember tight(Budget(4 * kMiB, 2 * kMiB));
  for (TestMember* member : {&roomy, &tight}) {
    Fill(member, 120, kLargeValue);
    MustPut(member, "k1060", "replaced");
  }
  std::vector<etcdserverpb::RangeRequest> requests(8, RangeOf("k", "l"));
  requests[1].set_limit(119);
  requests[2].set_limit(120);
  requests[3].set_limit(42);  // Ends with the first slice that is measured.
  requests[4].set_limit(30);  // Ends with a part.
  requests[5].set_revision(100);
  requests[6].set_min_mod_revision(50);
  requests[6].set_limit(60);
  requests[7].set_sort_order(etcdserverpb::RangeRequest::ASCEND);
  requests[7].set_serializable(true);
  for (const etcdserverpb::RangeRequest& request : requests) {
    SCOPED_TRACE(request.ShortDebugString());
    etcdserverpb::RangeResponse expected;
    etcdserverpb::RangeResponse response;
    ASSERT_THAT(Range(&roomy, request, &expected), Succeeds());
    ASSERT_GT(expected.ByteSizeLong(), 2 * kMiB);
    ASSERT_THAT(Range(&tight, request, &response), Succeeds());
    EXPECT_TRUE(response.SerializeAsString() == expected.SerializeAsString());
  }
  EXPECT_TRUE(Eventually([&] { return tight.services().reply_stats().in_use_bytes == 0; }));
  EXPECT_LE(tight.services().reply_stats().in_use_bytes_max, 3 * kMiB);
  EXPECT_EQ(tight.services().reply_stats().too_large, 0u);
}

// A call of the KV service whose reply has begun to come, and is read only by Finish().
template <auto kStart, typename Request, typename Response>
class UnreadReply {
 public:
  UnreadReply(TestMember* member, const Request& request) : call_((member->kv().*kStart)(&context_, request, &queue_)) {
    call_->ReadInitialMetadata(nullptr);
    AwaitNext();
  }

  void Cancel() { context_.TryCancel(); }
  grpc::Status Finish(Response* response) {
    grpc::Status status;
    call_->Finish(response, &status, nullptr);
    AwaitNext();
    return status;
  }

 private:
  void AwaitNext() {
    void* tag = nullptr;
    bool ok = false;
    EXPECT_TRUE(queue_.Next(&tag, &ok));
  }

  Context context_;
  grpc::CompletionQueue queue_;
  std::unique_ptr<grpc::ClientAsyncResponseReader<Response>> call_;
};

using UnreadRange =
    UnreadReply<&etcdserverpb::KV::Stub::AsyncRange, etcdserverpb::RangeRequest, etcdserverpb::RangeResponse>;

TEST(RangeBudgetTest, ARangeInPartsKeepsItsRevisionUntilThatIsCompacted) {
  TestMember member(Budget(8 * kMiB, 2 * kMiB));
  Fill(&member, kManyKeys, kLargeValue);
  const std::string last_key = absl::StrCat("k", 1000 + kManyKeys - 1);
  etcdserverpb::RangeResponse response;

  UnreadRange overwritten(&member, RangeOf("k", "l"));
  MustPut(&member, last_key, "later");
  ASSERT_THAT(overwritten.Finish(&response), Succeeds());
  ExpectHeader(response.header(), 1 + kManyKeys);
  ASSERT_EQ(response.kvs_size(), kManyKeys);
  EXPECT_EQ(response.kvs(kManyKeys - 1).value().size(), kLargeValue);

  UnreadRange cancelled(&member, RangeOf("k", "l"));
  cancelled.Cancel();
  EXPECT_EQ(cancelled.Finish(&response).error_code(), StatusCode::CANCELLED);

  UnreadRange compacted(&member, RangeOf("k", "l"));
  MustPut(&member, last_key, "last");
  etcdserverpb::CompactionRequest compaction;
  compaction.set_revision(3 + kManyKeys);
  etcdserverpb::CompactionResponse ignored;
  Context context;
  ASSERT_THAT(member.kv().Compact(&context, compaction, &ignored), Succeeds());
  EXPECT_THAT(compacted.Finish(&response),
              Fails(StatusCode::OUT_OF_RANGE, "etcdserver: mvcc: required revision has been compacted"));
  EXPECT_TRUE(Eventually([&] { return member.services().reply_stats().in_use_bytes == 0; }));
}

TEST(RangeBudgetTest, ASortedRangeThatIsTooLargeSaysWhatToDo) {
  TestMember member(Budget(4 * kMiB, 2 * kMiB));
  Fill(&member, 50, kLargeValue);
  etcdserverpb::RangeResponse response;
  etcdserverpb::RangeRequest descending = RangeOf("k", "l");
  descending.set_sort_order(etcdserverpb::RangeRequest::DESCEND);
  const grpc::Status status = Range(&member, descending, &response);
  EXPECT_EQ(status.error_code(), StatusCode::RESOURCE_EXHAUSTED);
  EXPECT_THAT(status.error_message(), HasSubstr("larger than 2097152 bytes"));
  EXPECT_THAT(status.error_message(), HasSubstr("RangeStream"));
  EXPECT_THAT(status.error_message(), HasSubstr("pages"));
  EXPECT_EQ(member.services().reply_stats().too_large, 1u);

  // What it names does work.
  int pairs = 0;
  SlowReader reader(&member, RangeOf("k", "l"));
  EXPECT_THAT(reader.ReadRest(&pairs), Succeeds());
  EXPECT_EQ(pairs, 50);
  etcdserverpb::RangeRequest page = RangeOf("k", "l");
  page.set_limit(15);
  EXPECT_THAT(Range(&member, page, &response), Succeeds());
  EXPECT_EQ(response.kvs_size(), 15);
  EXPECT_TRUE(Eventually([&] { return member.services().reply_stats().in_use_bytes == 0; }));
}

TEST(RangeBudgetTest, ASortedRangeThatFindsNoMemoryWaitsLikeAnyOther) {
  TestMember member(Budget(2 * kMiB, 2 * kMiB, absl::Milliseconds(300)));
  Fill(&member, kManyKeys, kLargeValue);
  SlowReader sleeper(&member, RangeOf("k", "l"));
  etcdserverpb::RangeRequest newest = RangeOf("k", "l");
  newest.set_sort_order(etcdserverpb::RangeRequest::DESCEND);
  newest.set_limit(15);
  etcdserverpb::RangeResponse response;
  grpc::Status refused;
  EXPECT_TRUE(Eventually([&] { return !(refused = Range(&member, newest, &response)).ok(); }));
  EXPECT_THAT(refused, Fails(StatusCode::RESOURCE_EXHAUSTED, kOverload));
}

TEST(RangeBudgetTest, ASortThatHoldsTooMuchIsRefusedAndALimitedOneIsNot) {
  TestMember member(Budget(4 * kMiB, 2 * kMiB));
  Fill(&member, 200, 50000);
  etcdserverpb::RangeRequest request = RangeOf("k", "l");
  request.set_sort_target(etcdserverpb::RangeRequest::VALUE);
  request.set_sort_order(etcdserverpb::RangeRequest::DESCEND);
  request.set_keys_only(true);
  etcdserverpb::RangeResponse response;
  EXPECT_EQ(Range(&member, request, &response).error_code(), StatusCode::RESOURCE_EXHAUSTED);
  request.set_limit(5);
  EXPECT_THAT(Range(&member, request, &response), Succeeds());
  EXPECT_EQ(response.kvs_size(), 5);
}

TEST(RangeBudgetTest, ATxnOfManyRangesIsOneReply) {
  TestMember member(Budget(4 * kMiB, 2 * kMiB));
  Fill(&member, 12, kLargeValue);
  etcdserverpb::TxnRequest txn;
  for (int i = 0; i < 2; ++i) *txn.add_success()->mutable_request_range() = RangeOf("k", "l");
  etcdserverpb::TxnResponse response;
  EXPECT_EQ(Txn(&member, txn, &response).error_code(), StatusCode::RESOURCE_EXHAUSTED);
  txn.mutable_success()->RemoveLast();
  ASSERT_THAT(Txn(&member, txn, &response), Succeeds());
  EXPECT_EQ(response.responses(0).response_range().kvs_size(), 12);
  EXPECT_TRUE(Eventually([&] { return member.services().reply_stats().in_use_bytes == 0; }));
}

// A transaction whose answer has begun to come, and is not read.
class UnreadTxn : UnreadReply<&etcdserverpb::KV::Stub::AsyncTxn, etcdserverpb::TxnRequest, etcdserverpb::TxnResponse> {
 public:
  using UnreadReply::UnreadReply;
  ~UnreadTxn() {
    Cancel();
    etcdserverpb::TxnResponse response;
    EXPECT_EQ(Finish(&response).error_code(), StatusCode::CANCELLED);
  }
};

TEST(RangeBudgetTest, LargeAnswersToWritesThatNobodyReadsLeaveNoRoomForOthers) {
  TestMember member;
  MustPut(&member, "large", std::string(kMiB, 'x'));
  MustPut(&member, "small", std::string(kMiB / 4, 'x'));
  const auto write = [](const std::string& key, int ranges) {
    etcdserverpb::TxnRequest txn;
    *txn.add_success()->mutable_request_put() = PutOf("written", "v");
    for (int i = 0; i < ranges; ++i) *txn.add_success()->mutable_request_range() = RangeOf(key);
    return txn;
  };
  etcdserverpb::TxnResponse response;
  {
    const UnreadTxn first(&member, write("large", 50));
    const UnreadTxn second(&member, write("large", 50));
    EXPECT_THAT(Txn(&member, write("large", 50), &response),
                Fails(StatusCode::UNAVAILABLE, "etcdserver: request timed out"));
    EXPECT_THAT(Txn(&member, write("small", 1), &response), Succeeds());
    EXPECT_EQ(response.responses(1).response_range().kvs_size(), 1);
  }
  etcdserverpb::RangeResponse written;
  ASSERT_THAT(Range(&member, RangeOf("written"), &written), Succeeds());
  EXPECT_EQ(written.kvs(0).version(), 4) << "what was not answered is done all the same";
  EXPECT_TRUE(Eventually([&] { return Txn(&member, write("large", 50), &response).ok(); }));
}

TEST(RangeBudgetTest, AnswersToReadOnlyTxnsAreNotRefusedAndLeaveWritesTheirRoom) {
  TestMember member;
  MustPut(&member, "large", std::string(kMiB, 'x'));
  etcdserverpb::TxnRequest txn;
  for (int i = 0; i < 50; ++i) *txn.add_success()->mutable_request_range() = RangeOf("large");
  const UnreadTxn first(&member, txn);
  const UnreadTxn second(&member, txn);
  EXPECT_GE(member.services().reply_stats().in_use_bytes, 100 * kMiB) << "until they are read";
  etcdserverpb::TxnResponse response;
  EXPECT_THAT(Txn(&member, txn, &response), Succeeds());
  EXPECT_EQ(response.responses_size(), 50);
  *txn.add_success()->mutable_request_put() = PutOf("written", "v");
  EXPECT_THAT(Txn(&member, txn, &response), Succeeds());
}

TEST(RangeBudgetTest, AnOverloadedMemberAnswersSmallReadsAndRefusesLargeOnesInTheEnd) {
  TestMember member(Budget(2 * kMiB, 2 * kMiB, absl::Milliseconds(300)));
  Fill(&member, kManyKeys, kLargeValue);
  MustPut(&member, "small", "v");
  // Its reader sleeps: when the buffers between them are full its piece stays, and leaves no room for another large
  // reply.
  SlowReader sleeper(&member, RangeOf("k", "l"));
  etcdserverpb::RangeResponse response;
  etcdserverpb::RangeRequest page = RangeOf("k", "l");
  page.set_limit(15);
  grpc::Status refused;
  EXPECT_TRUE(Eventually([&] { return !(refused = Range(&member, page, &response)).ok(); }));
  EXPECT_THAT(refused, Fails(StatusCode::RESOURCE_EXHAUSTED, kOverload));
  EXPECT_THAT(Range(&member, RangeOf("small"), &response), Succeeds());
  EXPECT_GE(member.services().reply_stats().overloads, 1u);
  sleeper.Cancel();
  EXPECT_TRUE(Eventually([&] { return member.services().reply_stats().in_use_bytes == 0; }));
  EXPECT_THAT(Range(&member, page, &response), Succeeds());
  EXPECT_EQ(response.kvs_size(), 15);
}

TEST(RangeBudgetTest, AReadThatWaitedBeginsAgainAndSeesTheWhole) {
  TestMember member(Budget(2 * kMiB, 2 * kMiB));
  Fill(&member, kManyKeys, kLargeValue);
  SlowReader sleeper(&member, RangeOf("k", "l"));
  etcdserverpb::RangeRequest page = RangeOf("k", "l");
  page.set_limit(15);
  etcdserverpb::RangeResponse response;
  std::atomic<int> answered = 0;
  std::atomic<bool> enough = false;
  std::thread waiting([&] {
    while (!enough) {
      EXPECT_THAT(Range(&member, page, &response), Succeeds());
      ++answered;
    }
  });
  // One that waits, and goes on waiting: the sleeper has filled all buffers.
  EXPECT_TRUE(Eventually([&] {
    const int before = answered;
    if (member.services().reply_stats().waiting == 0) return false;
    absl::SleepFor(absl::Milliseconds(200));
    return answered == before && member.services().reply_stats().waiting > 0;
  }));
  enough = true;
  sleeper.Cancel();
  waiting.join();
  EXPECT_EQ(response.kvs_size(), 15);
  EXPECT_EQ(response.count(), kManyKeys);
  ExpectHeader(response.header(), 1 + kManyKeys);
}

TEST(RangeBudgetTest, LearnersAndUnknownLeadersAreRefusedBeforeAnythingIsRead) {
  MemberOptions options;
  options.learner = true;
  TestMember learner(options);
  for (const bool serializable : {false, true}) {
    etcdserverpb::RangeRequest request = RangeOf("k", "l");
    request.set_serializable(serializable);
    SlowReader reader(&learner, request);
    int pairs = 0;
    EXPECT_THAT(reader.ReadRest(&pairs),
                Fails(StatusCode::FAILED_PRECONDITION, "etcdserver: rpc not supported for learner"));
  }
}

TEST(RangeBudgetTest, ASerializableStreamNeedsNoReadIndex) {
  TestMember member;
  Fill(&member, 30, 10);
  const int reads = member.node().reads();
  etcdserverpb::RangeRequest request = RangeOf("k", "l");
  request.set_serializable(true);
  int pairs = 0;
  EXPECT_THAT(SlowReader(&member, request).ReadRest(&pairs), Succeeds());
  EXPECT_EQ(pairs, 30);
  EXPECT_EQ(member.node().reads(), reads);
  request.set_serializable(false);
  pairs = 0;
  EXPECT_THAT(SlowReader(&member, request).ReadRest(&pairs), Succeeds());
  EXPECT_EQ(member.node().reads(), reads + 1);
}

TEST(RangeBudgetTest, BytesThatAreNoRequestAreRefused) {
  TestMember member;
  const std::string bytes = "\x0a\xff";
  const grpc::Slice slice(bytes);
  const grpc::ByteBuffer request(&slice, 1);
  grpc::ByteBuffer response;
  Context context;
  grpc::internal::RpcMethod range("/etcdserverpb.KV/Range", grpc::internal::RpcMethod::NORMAL_RPC);
  const grpc::Status status = grpc::internal::BlockingUnaryCall<grpc::ByteBuffer, grpc::ByteBuffer>(
      member.channel().get(), range, &context, request, &response);
  EXPECT_EQ(status.error_code(), StatusCode::INTERNAL);
}

}  // namespace
}  // namespace keel::server
