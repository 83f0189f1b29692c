#include <filesystem>
#include <future>

#include "base/sha256.h"
#include "base/version.h"
#include "storage/snapshot/snapshot_stream.h"
#include "tests/support/noise.h"
#include "tests/unit/server/frontend/etcd/member_fixture.h"

namespace keel::server {
namespace {

namespace fs = std::filesystem;

bool ScratchIsEmpty(TestMember* member) {
  return Eventually([member] { return fs::is_empty(fs::path(member->member().scratch_dir)); });
}

struct Received {
  std::string image;
  std::string digest;
  size_t pieces = 0;
};

// Reads to the end and checks the framing on the way.
Received Receive(TestMember* member, const std::string& format = "") {
  Context context;
  if (!format.empty()) context.AddMetadata("keel-snapshot-format", format);
  auto stream = member->maintenance().Snapshot(&context, {});
  Received received;
  etcdserverpb::SnapshotResponse piece;
  uint64_t remaining = 0;
  while (stream->Read(&piece)) {
    EXPECT_FALSE(piece.has_header());
    EXPECT_EQ(piece.version(), kProtocolVersion);
    EXPECT_LE(piece.blob().size(), 32u << 10);
    if (received.pieces > 0 && remaining == 0) {
      EXPECT_EQ(piece.remaining_bytes(), 0u);
      received.digest += piece.blob();
    } else {
      if (received.pieces > 0) {
        EXPECT_EQ(piece.remaining_bytes(), remaining - piece.blob().size());
      }
      received.image += piece.blob();
    }
    remaining = piece.remaining_bytes();
    ++received.pieces;
  }
  EXPECT_THAT(stream->Finish(), Succeeds());
  return received;
}

TEST(SnapshotTest, TheImageIsTheStateAndEndsWithItsDigest) {
  TestMember member;
  for (int i = 0; i < 300; ++i) MustPut(&member, absl::StrCat("key", i), Noise(1000, i));
  const Received received = Receive(&member);
  EXPECT_GT(received.pieces, 2u);
  EXPECT_EQ(received.image.size() % 512, 0u);
  Sha256 digest;
  digest.Update(received.image);
  EXPECT_EQ(received.digest, digest.Finish());

  const std::string dir = (member.dir() / "copy").string();
  auto writer = storage::SnapshotWriter::Create(dir);
  ASSERT_TRUE(writer.ok()) << writer.status();
  ASSERT_TRUE((*writer)->Append(received.image).ok());
  ASSERT_TRUE((*writer)->Finish().ok());
  auto copy = storage::StateStore::Open({.dir = (member.dir() / "copy_state").string()});
  ASSERT_TRUE(copy.ok()) << copy.status();
  ASSERT_TRUE((*copy)->Install(dir).ok());
  EXPECT_EQ((*copy)->HashKv(storage::Revision{0})->hash, member.store().HashKv(storage::Revision{0})->hash);
  EXPECT_EQ((*copy)->current_revision().value(), 301);
  ASSERT_TRUE((*copy)->Close().ok());
  EXPECT_TRUE(ScratchIsEmpty(&member));
}

TEST(SnapshotTest, MetadataChoosesTheFormat) {
  TestMember member;
  // Several steps of measuring.
  for (int i = 0; i < 10; ++i) MustPut(&member, absl::StrCat("key", i), std::string(1 << 20, 'x'));
  EXPECT_TRUE(Receive(&member, "keel").image.starts_with(storage::kSnapshotMagic));
  const Received etcd = Receive(&member, "etcd");
  EXPECT_EQ(etcd.image.substr(16, 4), "\xed\xda\x0c\xed");
  Sha256 digest;
  digest.Update(etcd.image);
  EXPECT_EQ(etcd.digest, digest.Finish());
  EXPECT_TRUE(ScratchIsEmpty(&member));

  Context context;
  context.AddMetadata("keel-snapshot-format", "zip");
  EXPECT_THAT(
      member.maintenance().Snapshot(&context, {})->Finish(),
      Fails(grpc::StatusCode::INVALID_ARGUMENT, R"(metadata keel-snapshot-format is "zip"; use "keel" or "etcd")"));
}

TEST(SnapshotTest, TheImageHoldsWhatIsAppliedUpToAReadPoint) {
  TestMember member;
  member.node().HoldReads();
  auto backup = std::async(std::launch::async, [&] { return Receive(&member, "etcd"); });
  EXPECT_TRUE(Eventually([&] { return member.node().held_reads() == 1; }));
  MustPut(&member, "key", "answered by a follower");
  member.node().ReleaseReads();
  EXPECT_NE(backup.get().image.find("answered by a follower"), std::string::npos);
}

TEST(SnapshotTest, OnlyAMemberThatHasLostItsLeaderGoesOnWithoutAReadPoint) {
  for (const bool has_leader : {true, false}) {
    TestMember member;
    member.node().SetLeader(has_leader ? raft::MemberId(99) : raft::kNobody, raft::Term{2});
    member.node().HoldReads();
    auto backup = std::async(std::launch::async, [&] { return Receive(&member); });
    EXPECT_TRUE(Eventually([&] { return member.node().held_reads() == 1; }));
    const size_t reads = member.node().reads();
    member.node().ReleaseReads(absl::DeadlineExceededError("late"));
    EXPECT_FALSE(backup.get().digest.empty());
    EXPECT_EQ(member.node().reads() - reads, has_leader ? 1u : 0u);
  }
}

TEST(SnapshotTest, NeitherLeaderNorVoteIsNeeded) {
  TestMember member({.learner = true});
  member.node().SetLeader(raft::kNobody, raft::Term{1});
  for (const char* format : {"keel", "etcd"}) EXPECT_FALSE(Receive(&member, format).digest.empty());
}

TEST(SnapshotTest, AClientThatLeavesOrIsTooSlowLeavesNothingBehind) {
  TestMember member;
  // More than the windows between client and server take in.
  for (int i = 0; i < 24; ++i) MustPut(&member, absl::StrCat("key", i), Noise(1 << 20, i));
  etcdserverpb::SnapshotResponse piece;
  for (const char* format : {"keel", "etcd"}) {
    Context context;
    context.AddMetadata("keel-snapshot-format", format);
    auto stream = member.maintenance().Snapshot(&context, {});
    ASSERT_TRUE(stream->Read(&piece));
    context.TryCancel();
    while (stream->Read(&piece)) {
    }
    EXPECT_EQ(stream->Finish().error_code(), grpc::StatusCode::CANCELLED);
  }
  EXPECT_TRUE(ScratchIsEmpty(&member));
  // The deadline must pass after the first piece, which takes longer on a busy machine.
  bool has_begun = false;
  for (std::chrono::milliseconds time(300); !has_begun && time < std::chrono::seconds(30); time *= 4) {
    grpc::ClientContext context;
    context.set_deadline(std::chrono::system_clock::now() + time);
    auto stream = member.maintenance().Snapshot(&context, {});
    has_begun = stream->Read(&piece);
    EXPECT_EQ(stream->Finish().error_code(), grpc::StatusCode::DEADLINE_EXCEEDED);
  }
  EXPECT_TRUE(has_begun);
  EXPECT_TRUE(ScratchIsEmpty(&member));
}

TEST(SnapshotTest, AMemberSendsAFewAtATime) {
  TestMember member;
  for (int i = 0; i < 24; ++i) MustPut(&member, absl::StrCat("key", i), Noise(1 << 20, i));
  etcdserverpb::SnapshotResponse piece;
  std::vector<std::unique_ptr<Context>> contexts;
  std::vector<std::unique_ptr<grpc::ClientReader<etcdserverpb::SnapshotResponse>>> streams;
  for (int i = 0; i < 4; ++i) {
    contexts.push_back(std::make_unique<Context>());
    streams.push_back(member.maintenance().Snapshot(contexts.back().get(), {}));
    ASSERT_TRUE(streams.back()->Read(&piece));
  }
  {
    Context context;
    auto refused = member.maintenance().Snapshot(&context, {});
    EXPECT_FALSE(refused->Read(&piece));
    EXPECT_THAT(refused->Finish(), Fails(grpc::StatusCode::RESOURCE_EXHAUSTED, "etcdserver: too many requests"));
  }
  for (auto& context : contexts) context->TryCancel();
  for (auto& stream : streams) stream->Finish();
  ASSERT_TRUE(ScratchIsEmpty(&member));
  EXPECT_FALSE(Receive(&member).digest.empty());
}

}  // namespace
}  // namespace keel::server
