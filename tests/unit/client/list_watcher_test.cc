#include "keel/list_watcher.h"

#include <grpcpp/grpcpp.h>
#include <gtest/gtest.h>

#include <atomic>

#include "absl/synchronization/notification.h"
#include "proto/etcdserver_kv.grpc.pb.h"
#include "tests/unit/client/fake_server.h"
#include "tests/unit/client/recipe_test_base.h"

namespace keel {
namespace {

// Stops in the middle of its first answer, and is back for the second.
class StoppingKv final : public etcdserverpb::KV::Service {
  grpc::Status RangeStream(grpc::ServerContext*, const etcdserverpb::RangeRequest*,
                           grpc::ServerWriter<etcdserverpb::RangeStreamResponse>* pieces) override {
    etcdserverpb::RangeStreamResponse piece;
    piece.mutable_range_response()->mutable_header()->set_revision(7);
    pieces->Write(piece);
    return was_stopped_.exchange(true) ? grpc::Status::OK : grpc::Status(grpc::StatusCode::CANCELLED, "stopping");
  }

  std::atomic<bool> was_stopped_ = false;
};

TEST(ListWatcherTest, AMemberThatStopsWhileItListsIsNotTheEnd) {
  StoppingKv kv;
  const testing::FakeServer server(&kv);
  const auto client = testing::Connect({server.address()});
  ListWatcher keys(*client, "", {.prefix = true});
  EXPECT_EQ(keys.Next(testing::Soon()).status(), absl::UnavailableError("stopping"));
  const auto list = keys.Next(testing::Soon());
  ASSERT_TRUE(list.ok()) << list.status();
  EXPECT_TRUE(list->is_list);
  EXPECT_EQ(list->revision, 7);
}

// Has a list that takes its time.
class LongListKv final : public etcdserverpb::KV::Service {
 public:
  absl::Notification may_end;
  std::atomic<int> lists = 0;

 private:
  grpc::Status RangeStream(grpc::ServerContext*, const etcdserverpb::RangeRequest*,
                           grpc::ServerWriter<etcdserverpb::RangeStreamResponse>* pieces) override {
    ++lists;
    etcdserverpb::RangeStreamResponse piece;
    piece.mutable_range_response()->mutable_header()->set_revision(7);
    piece.mutable_range_response()->add_kvs()->set_key("a");
    pieces->Write(piece);
    may_end.WaitForNotification();
    piece.mutable_range_response()->mutable_kvs(0)->set_key("b");
    pieces->Write(piece);
    return grpc::Status::OK;
  }
};

TEST(ListWatcherTest, AListThatTakesLongerThanOneCallIsNotBegunAnew) {
  LongListKv kv;
  const testing::FakeServer server(&kv);
  const auto client = testing::Connect({server.address()});
  ListWatcher keys(*client, "", {.prefix = true});
  EXPECT_EQ(keys.Next(testing::AtOnce()).status().code(), absl::StatusCode::kDeadlineExceeded);
  EXPECT_EQ(keys.Next(testing::AtOnce()).status().code(), absl::StatusCode::kDeadlineExceeded);
  kv.may_end.Notify();
  const auto list = keys.Next(testing::Soon());
  ASSERT_TRUE(list.ok()) << list.status();
  EXPECT_EQ(list->kvs.size(), 2u);
  EXPECT_EQ(kv.lists, 1);
}

}  // namespace
}  // namespace keel
