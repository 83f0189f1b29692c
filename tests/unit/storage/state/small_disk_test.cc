// A disk with little room. What the system says of it passes through here, so the file is compiled by itself.

#include <pthread.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <limits>
#include <string_view>

#include "storage/state/medium.h"
#include "store_fixture.h"
#include "tests/support/eventually.h"
#include "tests/support/noise.h"
#include "tests/unit/storage/log/faulty_disk.h"

namespace {

constexpr uint64_t kAsItIs = std::numeric_limits<uint64_t>::max();

std::atomic<uint64_t> free_bytes = kAsItIs;
// No compaction can write a table. How much room there is cannot be asked, so RocksDB never finds that it is enough.
std::atomic<bool> is_full_for_compactions = false;

std::atomic<int> refused_compactions = 0;
// So many writes of tables go beyond a quota.
std::atomic<int> writes_over_quota = 0;

// Why a write to `fd` fails; 0: it does not.
int RefusalOfWrite(int fd) {
  if (!is_full_for_compactions && writes_over_quota <= 0) return 0;
  std::error_code error;
  if (std::filesystem::read_symlink(absl::StrCat("/proc/self/fd/", fd), error).extension() != ".sst") return 0;
  char thread[16] = "";
  if (pthread_getname_np(pthread_self(), thread, sizeof thread) != 0) return 0;
  if (is_full_for_compactions && std::string_view(thread) == "rocksdb:low") {
    ++refused_compactions;
    return ENOSPC;
  }
  return writes_over_quota-- > 0 ? EDQUOT : 0;
}

}  // namespace

extern "C" {

int statvfs(const char* path, struct statvfs* disk) noexcept {
  if (is_full_for_compactions) {
    errno = EIO;
    return -1;
  }
  struct statvfs64 real;
  if (statvfs64(path, &real) != 0) return -1;
  *disk = {};
  disk->f_bsize = disk->f_frsize = 1;
  disk->f_blocks = real.f_blocks * real.f_frsize;
  disk->f_bfree = disk->f_bavail = std::min<uint64_t>(free_bytes, real.f_bavail * real.f_frsize);
  return 0;
}

ssize_t write(int fd, const void* data, size_t n) {
  errno = RefusalOfWrite(fd);
  return errno == 0 ? syscall(SYS_write, fd, data, n) : -1;
}

// Writes that go beyond a quota leave a part of them there.
ssize_t pwrite(int fd, const void* data, size_t n, off_t offset) {
  const int refusal = RefusalOfWrite(fd);
  if (refusal == EDQUOT) (void)syscall(SYS_pwrite64, fd, data, n / 2, offset);
  errno = refusal;
  return refusal == 0 ? syscall(SYS_pwrite64, fd, data, n, offset) : -1;
}

}  // extern "C"

namespace keel::storage {
namespace {

class SmallDiskTest : public StoreTest {
 protected:
  ~SmallDiskTest() override {
    free_bytes = kAsItIs;
    is_full_for_compactions = false;
    writes_over_quota = 0;
  }

  // A store of its own, whose disk can make room.
  void OpenOn(FaultyDisk* disk) {
    StateOptions options = Options();
    options.dir = dir_.path() + "/limited";
    options.medium = FileMedium(disk);
    store_.reset();
    auto store = StateStore::Open(options);
    ASSERT_TRUE(store.ok()) << store.status();
    store_ = *std::move(store);
  }

  // Each leaves a file. RocksDB's default is to hold up all writes at 36 that wait for a compaction.
  static constexpr int kFlushes = 40;
  void FlushOften() {
    for (int i = 0; i < kFlushes; ++i) {
      Put("k", absl::StrCat(i));
      const absl::Status flushed = store_->Flush();
      ASSERT_TRUE(flushed.ok()) << i << ": " << flushed;
    }
  }
};

TEST_F(SmallDiskTest, CompactionsLeaveTheLastRoomToOthersUntilThereIsMore) {
  free_bytes = 0;
  FlushOften();
  EXPECT_GE(Tables().size(), kFlushes) << "something was compacted";
  free_bytes = kAsItIs;
  // In RocksDB's own time.
  const absl::Time deadline = absl::Now() + absl::Seconds(30);
  while (Tables().size() >= kFlushes && absl::Now() < deadline) {
    Put("k", "more");
    ASSERT_TRUE(store_->Flush().ok());
  }
  EXPECT_LT(Tables().size(), kFlushes);
}

TEST_F(SmallDiskTest, ACompactionThatFindsNoRoomHarmsNobody) {
  is_full_for_compactions = true;
  FlushOften();
  EXPECT_GE(Tables().size(), kFlushes) << "something was compacted";
}

// Small files are merged by a compaction of ours, which RocksDB does not announce.
TEST_F(SmallDiskTest, SmallFilesAreMergedOnlyWhereTheNextFlushStillFits) {
  constexpr int kFiles = 24;
  const std::string value = Noise(150 << 10);
  const auto flush_often = [&] {
    for (int i = 0; i < kFiles; ++i) {
      Put(absl::StrCat("k", i), value);
      const absl::Status flushed = store_->Flush();
      ASSERT_TRUE(flushed.ok()) << i << ": " << flushed;
    }
  };
  // Enough for one of them to be moved to another level, but not for eight.
  free_bytes = 13u << 20;
  flush_often();
  EXPECT_GE(Tables().size(), kFiles) << "some were merged";
  free_bytes = kAsItIs;
  // Files are merged by the first flush after RocksDB has moved them out of level 0.
  EXPECT_TRUE(Eventually([&] {
    Put("k", value);
    return store_->Flush().ok() && Tables().size() < kFiles;
  }));
}

TEST_F(SmallDiskTest, AFlushBeyondAQuotaIsRepeatedWhenThereIsRoom) {
  FaultyDisk disk;
  OpenOn(&disk);
  Put("k", std::string(100 << 10, 'v'));
  disk.SetRoomToMake(3);
  writes_over_quota = 3;
  const absl::Status flushed = store_->Flush();
  ASSERT_TRUE(flushed.ok()) << flushed;
  EXPECT_EQ(writes_over_quota, 0);
  OpenOn(&disk);
  EXPECT_THAT(Pairs(Range(RangeOf("k"))), ::testing::ElementsAre("k=" + std::string(100 << 10, 'v')));

  Put("k", "another");
  disk.SetRoomToMake(0);
  writes_over_quota = 1;
  const absl::Status refused = store_->Flush();
  EXPECT_EQ(refused.code(), absl::StatusCode::kResourceExhausted) << refused;
  EXPECT_THAT(std::string(refused.message()), ::testing::HasSubstr("Disk quota exceeded"));
  store_.reset();  // It looks at the disk.
}

TEST_F(SmallDiskTest, ACompactionDoesNotTakeTheRoomThatIsKeptForOthers) {
  constexpr int kRoom = 1000;
  FaultyDisk disk;
  disk.SetRoomToMake(kRoom);
  OpenOn(&disk);
  is_full_for_compactions = true;
  refused_compactions = 0;
  FlushOften();
  EXPECT_GT(refused_compactions, 0);
  EXPECT_EQ(disk.room_to_make(), kRoom);
  store_.reset();
}

// It begins with eight write buffers' worth of values, and no history.
class ReclaimTest : public SmallDiskTest {
 protected:
  static constexpr int kValues = 2000;
  static constexpr int64_t kValueBytes = 4200;
  static constexpr int64_t kKeptBytes = kValues * kValueBytes;

  void SetUp() override {
    if (std::filesystem::space(dir_.path()).available < (2u << 30)) GTEST_SKIP() << "needs 2 GiB of free space";
    ReplaceEvery(1);
    ReplaceEvery(1);
    ASSERT_TRUE(Shrinks());
  }
  void ReplaceEvery(int nth, int first = 0) {
    for (int i = first; i < kValues; i += nth) Put(absl::StrCat("k", i), Noise(kValueBytes, ++seed_));
    Compact(store_->current_revision().value());
    CompactPhysically();
  }
  bool Shrinks() {
    return Eventually([this] { return store_->sizes().allocated_bytes < kKeptBytes * 11 / 10; });
  }

  uint64_t seed_ = 0;
};

TEST_F(ReclaimTest, WhatIsKeptIsRewrittenOnlyOnceHalfAsMuchIsRemoved) {
  for (int round = 0; round < 3; ++round) {
    ReplaceEvery(7, round);
    ASSERT_TRUE(store_->Flush().ok());
  }
  EXPECT_GT(store_->sizes().allocated_bytes, kKeptBytes * 14 / 10);
  ReplaceEvery(7, 3);
  EXPECT_TRUE(Shrinks());
}

TEST_F(ReclaimTest, DeferredSpaceReturnsWhenTheDiskFills) {
  ReplaceEvery(3);
  ASSERT_TRUE(store_->Flush().ok());
  EXPECT_FALSE(store_->HasToCompact());
  free_bytes = 500u << 20;
  ASSERT_TRUE(store_->HasToCompact());
  CompactPhysically();
  EXPECT_TRUE(Shrinks());
  EXPECT_FALSE(store_->HasToCompact());
}

TEST_F(ReclaimTest, ARestartDoesNotForgetDeferredSpace) {
  ReplaceEvery(3);
  Reopen();
  free_bytes = 500u << 20;
  ASSERT_TRUE(store_->HasToCompact());
  CompactPhysically();
  EXPECT_TRUE(Shrinks());
}

TEST_F(SmallDiskTest, TheIndexFileIsNotWorthTheLastRoom) {
  StateOptions options = Options();
  options.dir = dir_.path() + "/indexed";
  options.index_checkpoint_changes = 3;
  const auto open = [&] {
    store_.reset();
    auto store = StateStore::Open(options);
    ASSERT_TRUE(store.ok()) << store.status();
    store_ = *std::move(store);
  };
  const auto checkpoint = [&] {
    for (bool more = true; more;) {
      const absl::StatusOr<bool> step = store_->CheckpointIndexStep();
      ASSERT_TRUE(step.ok()) << step.status();
      more = *step;
    }
  };
  const std::string file = options.dir + "/gen-1/index";
  open();
  free_bytes = 100u << 20;
  for (const char* key : {"a", "b", "c"}) Put(key, "v");
  checkpoint();
  EXPECT_FALSE(std::filesystem::exists(file));
  free_bytes = kAsItIs;
  for (const char* key : {"d", "e", "f"}) Put(key, "v");
  checkpoint();
  ASSERT_TRUE(std::filesystem::exists(file));
  free_bytes = 100u << 20;
  checkpoint();
  ASSERT_TRUE(std::filesystem::exists(file)) << "it is there, and there is room yet";
  const std::string saved = dir_.path() + "/saved";
  std::filesystem::copy_file(file, saved);
  free_bytes = 50u << 20;
  checkpoint();
  EXPECT_FALSE(std::filesystem::exists(file));

  // A power cut may bring it back, when it does not know any more what was deleted.
  Delete("f");
  Put("a", "new");
  Compact(store_->current_revision().value());
  CompactPhysically();
  ASSERT_TRUE(store_->Close().ok());
  std::filesystem::copy_file(saved, file);
  open();
  EXPECT_THAT(Pairs(Range(RangeOf(kFromKey, kFromKey))), ::testing::ElementsAre("a=new", "b=v", "c=v", "d=v", "e=v"));
}

}  // namespace
}  // namespace keel::storage
