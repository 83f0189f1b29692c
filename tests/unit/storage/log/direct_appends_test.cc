#include "storage/direct_appends.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <string>

#include "absl/strings/str_cat.h"
#include "base/random.h"
#include "storage/disk.h"
#include "storage/filler.h"
#include "tests/support/seed.h"
#include "tests/support/temp_dir.h"

namespace keel::storage {
namespace {

constexpr size_t kBlock = 4096;

// A file of so many stale bytes, as a recycled segment is, written directly where that is possible.
class DirectAppendsTest : public ::testing::Test {
 protected:
  void MakeFile(size_t bytes) {
    fd_ = ::open((dir_ / "file").c_str(), O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    ASSERT_GE(fd_, 0);
    expected_.assign(bytes, 's');
    ASSERT_EQ(::pwrite(fd_, expected_.data(), bytes, 0), static_cast<ssize_t>(bytes));
    ASSERT_EQ(::fsync(fd_), 0);
    appends_ = DirectAppends::Open(fd_);
    if (appends_ == nullptr) GTEST_SKIP() << "the file system of " << dir_.path() << " has no direct writes";
  }
  ~DirectAppendsTest() override {
    appends_.reset();
    if (fd_ >= 0) ::close(fd_);
  }

  // Both to the file and to what is expected of it.
  void Append(const std::string& bytes) {
    const absl::StatusOr<bool> written = appends_->Write(end_, bytes);
    ASSERT_TRUE(written.ok()) << written.status();
    ASSERT_TRUE(*written);
    expected_.replace(end_, bytes.size(), bytes);
    end_ += bytes.size();
    const size_t block_end = (end_ + kBlock - 1) / kBlock * kBlock;
    for (size_t at = end_; at < block_end; ++at) expected_[at] = kFillerWord[at % kFillerWord.size()];
  }
  std::string Content() const {
    std::string content(expected_.size() + 1, '?');
    content.resize(static_cast<size_t>(::pread(fd_, content.data(), content.size(), 0)));
    return content;
  }

  TempDir dir_;
  int fd_ = -1;
  std::unique_ptr<DirectAppends> appends_;
  std::string expected_;
  size_t end_ = 0;
};

TEST_F(DirectAppendsTest, TheFileHoldsWhatWasAppendedAndFillerUpToTheNextBlock) {
  const uint64_t seed = TestSeed();
  SCOPED_TRACE(absl::StrCat("seed ", seed));
  Random random(seed);
  MakeFile(8u << 20);
  if (IsSkipped()) return;
  const size_t sizes[] = {1, 48, 300, kBlock - 1, kBlock, kBlock + 1, 70'000, 1'200'000};
  while (end_ + 1'300'000 < expected_.size()) {
    ASSERT_NO_FATAL_FAILURE(
        Append(std::string(sizes[random.Below(std::size(sizes))], static_cast<char>('a' + end_ % 26))));
    // Whether or not somebody has read it meanwhile, and so has it in the cache.
    if (random.Below(4) == 0) {
      ASSERT_EQ(Content(), expected_);
    }
  }
  EXPECT_EQ(Content(), expected_);
}

TEST_F(DirectAppendsTest, AWriteElsewhereKeepsWhatIsBeforeIt) {
  MakeFile(4 * kBlock);
  if (IsSkipped()) return;
  end_ = kBlock + 700;  // As after a restart.
  Append("first");
  Append(std::string(kBlock, 'x'));
  end_ = kBlock + 703;  // As after a tail was cut.
  Append("again");
  EXPECT_EQ(Content(), expected_);
}

TEST_F(DirectAppendsTest, AFileIsNotMadeLonger) {
  MakeFile(2 * kBlock + 100);
  if (IsSkipped()) return;
  end_ = kBlock;
  Append("fits");
  const absl::StatusOr<bool> written = appends_->Write(2 * kBlock - 1, "does not");
  ASSERT_TRUE(written.ok()) << written.status();
  EXPECT_FALSE(*written);
  EXPECT_EQ(Content(), expected_);
}

TEST_F(DirectAppendsTest, WholeBlocksMayMakeAFileLonger) {
  MakeFile(0);
  if (IsSkipped()) return;
  Append(std::string(2 * kBlock, 'a'));
  Append(std::string(kBlock, 'b'));
  EXPECT_EQ(Content(), std::string(2 * kBlock, 'a') + std::string(kBlock, 'b'));
}

// As a segment that is zeroed first, and then takes records from its start.
TEST_F(DirectAppendsTest, AFileThatHasGrownTakesPartsOfBlocks) {
  MakeFile(0);
  if (IsSkipped()) return;
  Append(std::string(2 * kBlock, 'a'));
  end_ = 0;
  Append("header");
  EXPECT_EQ(Content(), expected_);
}

// What the log relies on, whatever its file system can do.
TEST(DiskTest, AFileThatIsWrittenAtItsEndTakesAllWrites) {
  TempDir dir;
  const auto file = Disk::Real().Create(dir / "file");
  ASSERT_TRUE(file.ok()) << file.status();
  ASSERT_TRUE((*file)->Write(0, std::string(kBlock + 10, 's')).ok());
  ASSERT_TRUE((*file)->Sync().ok());
  (*file)->Expect(DiskFile::Writes::kAtItsEnd);
  std::string expected;
  for (int i = 0; i < 100; ++i) {
    const std::string bytes(97, static_cast<char>('a' + i % 26));
    ASSERT_TRUE((*file)->Write(expected.size(), bytes).ok());
    ASSERT_TRUE((*file)->Sync().ok());
    expected += bytes;
  }
  EXPECT_EQ(ReadWhole(**file)->substr(0, expected.size()), expected);
}

}  // namespace
}  // namespace keel::storage
