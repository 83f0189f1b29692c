// Tests the recovery of a log that the disk has damaged.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "storage/filler.h"
#include "storage/log/raft_log.h"
#include "storage/log/segment.h"
#include "storage/log/vote_file.h"
#include "tests/support/temp_dir.h"
#include "tests/unit/storage/log/faulty_disk.h"

namespace keel::storage {
namespace {

class LogDamageTest : public testing::Test {
 protected:
  using Loss = LogDamage::Loss;

  // Leaves entries 1 to 10 of term 3 in three segments, and a vote for member 2 in term 5.
  void SetUp() override {
    Open();
    for (uint64_t index = 1; index <= 10; ++index) Append(index, index < 10 ? 3 : 5);
    log_.reset();
    options_.starts = 1;
  }
  void Append(uint64_t index, uint64_t term) {
    const raft::Entry entry{.id = {raft::Term(3), raft::Index(index)},
                            .type = raft::EntryType::kCommand,
                            .payload = raft::Payload(std::string(120, '\0'))};
    const raft::HardState state{.term = raft::Term(term), .vote = raft::MemberId(2)};
    ASSERT_EQ(log_->Append({.hard_state = state, .entries = {entry}}), absl::OkStatus());
  }
  // Opens the log even if it is damaged, and returns the kind of loss, if any.
  std::optional<Loss> Open() {
    std::optional<Loss> loss;
    RaftLogOptions options = options_;
    options.on_damage = [&loss](const LogDamage& damage) {
      loss = damage.loss;
      return absl::OkStatus();
    };
    log_.reset();
    log_ = RaftLog::Open(options).value();
    return loss;
  }
  void ExpectAbstainsWithEntriesUpTo(uint64_t last) {
    EXPECT_EQ(Open(), Loss::kEntries);
    EXPECT_EQ(Open(), std::nullopt);
    const raft::HardState& state = log_->recovered().hard_state;
    EXPECT_TRUE(state.abstains);
    EXPECT_EQ(state.term, raft::Term(5));
    EXPECT_EQ(state.vote, raft::MemberId(2));
    EXPECT_EQ(log_->last_index(), raft::Index(last));
  }
  std::string PathOf(uint64_t sequence) const { return options_.dir + "/" + SegmentName(sequence); }
  std::string Content(uint64_t sequence) const { return ReadWhole(Disk::Real(), PathOf(sequence)).value(); }
  void Store(uint64_t sequence, const std::string& bytes) const {
    std::fstream(PathOf(sequence)) << bytes;
    std::filesystem::resize_file(PathOf(sequence), bytes.size());
  }
  void Flip(uint64_t sequence, size_t offset) const {
    std::string bytes = Content(sequence);
    bytes[offset] ^= 1;
    Store(sequence, bytes);
  }

  static constexpr size_t kLastWrite = 292;  // The last write spans [kLastWrite, kEnd) of segment 3.
  static constexpr size_t kEnd = 492;
  TempDir dir_;
  RaftLogOptions options_{.dir = dir_ / "log",
                          .segment_bytes = 1024,
                          .spare_segments = 0,
                          .vote_path = dir_ / "VOTE",
                          .applied = raft::EntryId()};
  std::unique_ptr<RaftLog> log_;
};

// Damage must be detectable from the segment alone, because a power cut may undo the last update of the vote file.
TEST_F(LogDamageTest, EveryFlipZeroingAndCutOfTheLastWriteIsDamageWithoutTheVoteFile) {
  options_.vote_path.clear();
  const std::string sound = Content(3);
  ASSERT_EQ(sound.find(kFillerWord), kEnd);
  const auto is_damage = [&](const std::string& bytes) {
    Store(3, bytes);
    return absl::IsDataLoss(RaftLog::Open(options_).status());
  };
  for (size_t at = kLastWrite; at < kEnd; ++at) {
    for (int bit = 0; bit < 8; ++bit) {
      std::string flipped = sound;
      flipped[at] = static_cast<char>(flipped[at] ^ (1 << bit));
      EXPECT_TRUE(is_damage(flipped)) << "bit " << bit << " of byte " << at;
    }
    const std::string zeroed = std::string(sound).replace(at, kEnd - at, kEnd - at, '\0');
    EXPECT_TRUE(zeroed == sound || is_damage(zeroed)) << "zeroes from " << at;
    EXPECT_TRUE(is_damage(sound.substr(0, at))) << "cut at " << at;
  }
}

TEST_F(LogDamageTest, AnInterruptedRebuildCostsNoReadableEntry) {
  Flip(3, kEnd - 1);
  RaftLogOptions options = options_;
  options.on_damage = [](const LogDamage&) { return absl::OkStatus(); };
  for (int writes = 0;; ++writes) {
    ASSERT_LT(writes, 50);
    FaultyDisk disk;
    disk.FailWriteAfter(writes, 0);
    options.disk = &disk;
    if (RaftLog::Open(options).ok()) break;
  }
  EXPECT_EQ(Open(), std::nullopt);
  EXPECT_EQ(log_->last_index(), raft::Index(9));
  EXPECT_TRUE(log_->recovered().hard_state.abstains);
}

TEST_F(LogDamageTest, ADamagedLastWriteCostsNeitherTheVoteInItNorTheFile) {
  Flip(3, kEnd - 1);
  const std::string damaged = Content(3);
  EXPECT_THAT(RaftLog::Open(options_).status().ToString(),
              testing::HasSubstr("entries after 9 may be lost (the last one known to have been synced is 10)"));
  ExpectAbstainsWithEntriesUpTo(9);
  EXPECT_EQ(ReadWhole(Disk::Real(), absl::StrCat(options_.dir, "/damaged-", SegmentName(3))).value(), damaged);
}

TEST_F(LogDamageTest, AWriteThatTheDiskDroppedIsShownByTheVoteFile) {
  std::string older = Content(3);
  MakeFiller(kLastWrite, kEnd - kLastWrite, &older[kLastWrite]);
  Store(3, older);
  ExpectAbstainsWithEntriesUpTo(9);
}

TEST_F(LogDamageTest, AMissingLogKeepsTermAndVote) {
  std::filesystem::remove_all(options_.dir);
  ExpectAbstainsWithEntriesUpTo(0);
}

TEST_F(LogDamageTest, AMissingNewestSegmentIsNoticedEvenWithoutTheVoteFile) {
  std::filesystem::remove(PathOf(3));
  std::filesystem::remove(options_.vote_path);
  EXPECT_EQ(Open(), Loss::kVote);
}

TEST_F(LogDamageTest, AVoteFileFromBeforeTheLastStartIsNoCopy) {
  options_.starts = 2;
  std::filesystem::remove_all(options_.dir);
  EXPECT_EQ(Open(), Loss::kVote);
}

TEST_F(LogDamageTest, ADamagedVoteFileIsRestoredFromTheLog) {
  std::ofstream(options_.vote_path) << "damaged";
  EXPECT_EQ(Open(), std::nullopt);
  std::filesystem::remove(PathOf(3));
  ExpectAbstainsWithEntriesUpTo(8);
}

TEST_F(LogDamageTest, DamageInASegmentThatTheStateHoldsLosesNothing) {
  Flip(1, 400);
  options_.applied = {raft::Term(3), raft::Index(4)};
  EXPECT_EQ(Open(), Loss::kNothing);
  EXPECT_FALSE(log_->recovered().hard_state.abstains);
  EXPECT_EQ(log_->first_index(), raft::Index(5));
  EXPECT_EQ(log_->last_index(), raft::Index(10));
}

TEST_F(LogDamageTest, AGapBehindTheStateIsALoss) {
  std::filesystem::remove(PathOf(1));
  options_.applied = {raft::Term(3), raft::Index(3)};
  ExpectAbstainsWithEntriesUpTo(3);
}

TEST_F(LogDamageTest, AScrubFindsDamageAnywhereAndMissingSegments) {
  Open();
  const ScrubPace pace = [](size_t) { return absl::OkStatus(); };
  EXPECT_EQ(log_->Scrub(pace), absl::OkStatus());
  EXPECT_EQ(log_->damage(), absl::OkStatus());
  for (uint64_t sequence = 1; sequence <= 3; ++sequence) {
    for (const size_t offset : {size_t{20}, size_t{60}, kEnd - 1}) {
      Flip(sequence, offset);
      EXPECT_THAT(log_->Scrub(pace).ToString(), testing::HasSubstr(PathOf(sequence))) << offset;
      Flip(sequence, offset);
    }
  }
  std::filesystem::remove(PathOf(2));
  EXPECT_TRUE(absl::IsDataLoss(log_->Scrub(pace)));
  EXPECT_TRUE(absl::IsDataLoss(log_->damage()));
}

TEST_F(LogDamageTest, TheVoteFileSyncsEachNewTermAndVote) {
  FaultyDisk disk;
  VoteFile file(&disk, options_.vote_path);
  const auto syncs = [&](uint64_t term, uint64_t vote) {
    const int before = disk.syncs();
    EXPECT_EQ(file.Write({.term = raft::Term(term), .vote = raft::MemberId(vote)}), absl::OkStatus());
    return disk.syncs() > before;
  };
  EXPECT_TRUE(syncs(6, 0));
  EXPECT_TRUE(syncs(7, 0));
  EXPECT_TRUE(syncs(7, 2));
  EXPECT_FALSE(syncs(7, 2));
}

TEST_F(LogDamageTest, TheVoteFileKeepsItsBytes) {
  const std::string bytes = ReadWhole(Disk::Real(), options_.vote_path).value();
  ASSERT_TRUE(DecodeVoteRecord(bytes).has_value());
  EXPECT_EQ(absl::BytesToHexString(bytes.substr(0, 56)),
            "4b45454c564f5431"
            "0100000000000000"
            "0500000000000000"
            "0200000000000000"
            "0300000000000000"
            "ec01000000000000"
            "0a00000000000000");
}

}  // namespace
}  // namespace keel::storage
