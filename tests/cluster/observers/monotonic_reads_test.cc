// Tests that a client's reads never go back in time, using fake members that lag.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <atomic>

#include "client/src/read_order.h"
#include "keel/client.h"
#include "proto/etcdserver_kv.grpc.pb.h"
#include "proto/etcdserver_watch.grpc.pb.h"
#include "tests/unit/client/fake_server.h"

namespace keel::test {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

// A fake member at revision `applied`, in a cluster at revision `committed`. If `committed` is 0, the member is cut off
// from the cluster.
class LaggingKv final : public etcdserverpb::KV::Service {
 public:
  grpc::Status Range(grpc::ServerContext* /*context*/, const etcdserverpb::RangeRequest* request,
                     etcdserverpb::RangeResponse* response) override {
    return Read(request->serializable(), request->revision(), response->mutable_header());
  }
  grpc::Status Txn(grpc::ServerContext* /*context*/, const etcdserverpb::TxnRequest* request,
                   etcdserverpb::TxnResponse* response) override {
    return Read(request->success(0).request_range().serializable(), 0, response->mutable_header());
  }
  grpc::Status Put(grpc::ServerContext* /*context*/, const etcdserverpb::PutRequest* /*request*/,
                   etcdserverpb::PutResponse* response) override {
    response->mutable_header()->set_revision(committed);
    return grpc::Status::OK;
  }

  std::atomic<int64_t> applied = 5;
  std::atomic<int64_t> committed = 9;
  std::atomic<int> linearizable_reads = 0;

 private:
  grpc::Status Read(bool serializable, int64_t revision, etcdserverpb::ResponseHeader* header) {
    linearizable_reads += serializable ? 0 : 1;
    header->set_revision(serializable ? applied : committed);
    if (header->revision() == 0) return {grpc::StatusCode::UNAVAILABLE, "etcdserver: no leader"};
    if (revision <= header->revision()) return grpc::Status::OK;
    return {grpc::StatusCode::OUT_OF_RANGE, "etcdserver: mvcc: required revision is a future revision"};
  }
};

// A fake lagging member. It confirms a watch at revision 5, then sends events up to revision 10.
class LaggingWatch final : public etcdserverpb::Watch::Service {
 public:
  grpc::Status Watch(
      grpc::ServerContext* /*context*/,
      grpc::ServerReaderWriter<etcdserverpb::WatchResponse, etcdserverpb::WatchRequest>* stream) override {
    etcdserverpb::WatchRequest request;
    stream->Read(&request);
    for (int64_t revision = 5; revision <= 10; ++revision) {
      etcdserverpb::WatchResponse response;
      response.mutable_header()->set_revision(revision);
      response.set_created(revision == 5);
      if (revision > 5) response.add_events()->mutable_kv()->set_mod_revision(revision);
      stream->Write(response);
    }
    stream->Read(&request);  // Blocks until the client disconnects.
    return grpc::Status::OK;
  }
};

class MonotonicReadsTest : public ::testing::Test {
 protected:
  // Returns a client that has written at revision 9.
  std::unique_ptr<Client> Writer(ClientOptions options) {
    options.endpoints.push_back(server_.address());
    options.timeout = absl::Seconds(60);
    std::unique_ptr<Client> client = *Client::Create(options);
    EXPECT_TRUE(client->kv().Put("key", "value", {}, {.endpoint = server_.address()}).ok());
    return client;
  }
  static int64_t RevisionRead(Client& client, const CallOptions& call = {}) {
    const auto read = client.kv().Get("key", {.serializable = true}, call);
    EXPECT_TRUE(read.ok()) << read.status();
    return read.ok() ? read->header.revision : 0;
  }

  LaggingKv kv_;
  testing::FakeServer server_{&kv_};
};

TEST_F(MonotonicReadsTest, OnlyAClientThatAsksForItWaits) {
  const auto client = Writer({});
  EXPECT_EQ(RevisionRead(*client), 5);
  EXPECT_EQ(client->seen_revision(), 9);
  EXPECT_EQ(RevisionRead(*client, {.min_revision = 8}), 9);
  const auto ahead = client->kv().Get("key", {.serializable = true}, {.min_revision = 10});
  EXPECT_EQ(ahead.status(), absl::OutOfRangeError("the read must see revision 10, but the cluster is at revision 9"));
}

TEST_F(MonotonicReadsTest, WaitsForAMemberThatIsBehindAndForNoOther) {
  const auto client = Writer({.monotonic_reads = true});
  EXPECT_EQ(RevisionRead(*client), 9);
  EXPECT_TRUE(client->kv().Get("key", {.revision = 9, .serializable = true}).ok());
  EXPECT_EQ(client->kv().Commit(Txn().Then(Get("key", {.serializable = true})))->header.revision, 9);
  EXPECT_EQ(kv_.linearizable_reads, 3);
  kv_.applied = 9;
  EXPECT_EQ(RevisionRead(*client), 9);
  EXPECT_EQ(kv_.linearizable_reads, 3);
}

TEST_F(MonotonicReadsTest, WithoutAQuorumGoesToAMemberThatHasTheRevision) {
  LaggingKv current;
  current.applied = 9;
  current.committed = 0;
  const testing::FakeServer other(&current);
  const auto client =
      Writer({.endpoints = {other.address()}, .balance = Balance::kRoundRobin, .monotonic_reads = true});
  kv_.committed = 0;
  for (int i = 0; i < 2; ++i) EXPECT_EQ(RevisionRead(*client), 9);
  EXPECT_GT(kv_.linearizable_reads, 0);
  const auto pinned = client->kv().Get("key", {.serializable = true}, {.endpoint = server_.address()});
  EXPECT_TRUE(absl::IsUnavailable(pinned.status()));
  EXPECT_THAT(pinned.status().message(), HasSubstr("has not reached revision 9: etcdserver: no leader"));
}

TEST_F(MonotonicReadsTest, FollowsAClusterThatWasRestored) {
  const auto client = Writer({.monotonic_reads = true});
  kv_.committed = 5;
  EXPECT_EQ(RevisionRead(*client), 5);
  EXPECT_EQ(client->seen_revision(), 5);
}

TEST(MonotonicWatchTest, AWatchFromNowSkipsWhatTheClientHasSeen) {
  LaggingWatch watch;
  const testing::FakeServer server(&watch);
  const auto client = *Client::Create({.endpoints = {server.address()}, .min_revision = 9});
  const auto watcher = client->Watch("key", {.created_notify = true});
  EXPECT_EQ(watcher->Next()->header.revision, 9);
  EXPECT_EQ(watcher->Next()->events.at(0).kv.mod_revision, 10);
  EXPECT_EQ(client->seen_revision(), 10);
}

TEST(ReadOrderTest, PreferredThenNearAndOnlyHealthy) {
  const StatusResponse voter{.header = {.revision = 1}, .leader = 1};
  StatusResponse observer = voter;
  observer.is_observer = true;
  StatusResponse leaderless = observer;
  leaderless.leader = 0;
  const auto order = [&](ReadFrom read_from) {
    client::ReadOrder reads(read_from, 1);
    reads.Note("far observer", observer, absl::Milliseconds(80));
    reads.Note("near observer", observer, absl::Milliseconds(20));
    reads.Note("voter", voter, absl::Milliseconds(1));
    reads.Note("voter", voter, absl::Milliseconds(900));
    reads.Note("leaderless", leaderless, absl::Milliseconds(1));
    reads.Note("gone", observer, absl::Milliseconds(1));
    reads.Note("gone", absl::UnavailableError(""), absl::Milliseconds(1));
    return reads.Endpoints();
  };
  EXPECT_THAT(order(ReadFrom::kObservers), ElementsAre("near observer", "far observer", "voter"));
  EXPECT_THAT(order(ReadFrom::kNearest), ElementsAre("voter", "near observer", "far observer"));
}

}  // namespace
}  // namespace keel::test
