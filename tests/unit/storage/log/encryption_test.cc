// Tests the keys, the format of encrypted files, and the encrypted log.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <map>

#include "absl/strings/escaping.h"
#include "storage/encryption/data_file.h"
#include "storage/filler.h"
#include "storage/log/log_runs.h"
#include "storage/log/raft_log.h"
#include "storage/log/segment.h"
#include "tests/support/temp_dir.h"
#include "tests/unit/storage/log/faulty_disk.h"

namespace keel::storage {
namespace {

// The master key and the wrapped key are the test vector of RFC 3394, section 4.6.
MasterKey RfcKey() { return MasterKey::Parse("AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8=\n").value(); }
constexpr char kRfcWrapped[] = "28c9f404c4b810f4cbccb35cfb87f8263f5786e2d80ed326cbc7f0e71a99f43bfb988b9b7a02dd21";
MasterKey OtherKey() { return MasterKey::Parse(std::string(31, '\1') + "\n").value(); }

TEST(EncryptionFormatTest, KeepsItsBytes) {
  const DataKey key = RfcKey().Unwrap(absl::HexStringToBytes(kRfcWrapped)).value_or(DataKey::Generate());
  EXPECT_EQ(absl::BytesToHexString(EncodeEnvelope(RfcKey(), key).substr(0, 64)),
            std::string("4b45454c2d454e430100000021909e339eaef9e6") + kRfcWrapped + "51ba650d");
  // The expected key stream is that of `openssl enc -aes-256-ctr` with an IV of zero.
  std::string stream(24, '\0');
  key.Apply(4101, stream.data(), stream.size());
  EXPECT_EQ(absl::BytesToHexString(stream), "9d275f98ddbfc3bfc7795f2e579dc9e0e0261b4e0a52ac57");
}

TEST(EncryptionFormatTest, TellsAWrongKeyFromDamage) {
  const std::string sound = EncodeEnvelope(RfcKey(), DataKey::Generate());
  EXPECT_TRUE(absl::IsFailedPrecondition(OpenEnvelope("f", sound, {.current = OtherKey()}).status()));
  const Keyring keys{.current = OtherKey(), .old = {RfcKey()}};
  EXPECT_TRUE(OpenEnvelope("f", sound, keys).ok());
  for (size_t at = kEnvelopeMagic.size(); at < 64; ++at) {
    std::string flipped = sound;
    flipped[at] ^= 2;
    EXPECT_TRUE(absl::IsDataLoss(OpenEnvelope("f", flipped, keys).status())) << at;
    EXPECT_TRUE(absl::IsDataLoss(OpenEnvelope("f", sound.substr(0, at), keys).status())) << at;
  }
}

TEST(KeyScopeTest, CoversItsTreeUnderEverySpellingAndNothingElse) {
  {
    const KeyScope scope("./data//", {.current = RfcKey()});
    EXPECT_TRUE(EncryptsAt("data"));
    EXPECT_TRUE(EncryptsAt(std::filesystem::absolute("data/log/file")));
    EXPECT_FALSE(EncryptsAt("data2/file"));
  }
  EXPECT_FALSE(EncryptsAt("data"));
}

class EncryptedLogTest : public testing::Test {
 protected:
  absl::Status Open() {
    log_.reset();
    absl::StatusOr<std::unique_ptr<RaftLog>> log = RaftLog::Open(options_);
    if (log.ok()) log_ = std::move(*log);
    return log.status();
  }
  absl::Status Append(size_t bytes = 120) {
    const raft::Entry entry{.id = {raft::Term(1), log_->last_index() + 1},
                            .type = raft::EntryType::kCommand,
                            .payload = raft::Payload(std::string(bytes, ++letter_))};
    return log_->Append({.entries = {entry}});
  }
  std::string Stored(const std::string& name) const { return ReadWhole(Disk::Real(), dir_ / name).value(); }
  void Store(const std::string& name, const std::string& bytes) const { std::ofstream(dir_ / name) << bytes; }

  // Fails if a place in a file holds other ciphertext than it did at an earlier call, under the same data key.
  void ExpectNoKeyStreamIsReused() {
    for (const auto& file : std::filesystem::directory_iterator(dir_.path())) {
      const std::string bytes = Stored(file.path().filename());
      if (IsAllFiller(bytes)) continue;
      ASSERT_TRUE(bytes.starts_with(kEnvelopeMagic)) << file;
      ASSERT_EQ(bytes.find(std::string(16, letter_)), std::string::npos) << file;
      std::map<size_t, std::string>& words = seen_[bytes.substr(0, 64)];
      for (size_t at = kEnvelopeBytes; at < bytes.size(); at += 4) {
        const std::string word = bytes.substr(at, 4);
        if (word == kFillerWord || word == std::string(4, '\0')) continue;
        ASSERT_EQ(words.emplace(at, word).first->second, word) << file << " at " << at;
      }
    }
  }

  static constexpr size_t kFirstWrite = kEnvelopeBytes + 92;  // The first Append() spans [kFirstWrite, kEnd).
  static constexpr size_t kEnd = kFirstWrite + 156;
  TempDir dir_{TempDir::Medium::kMemory};
  std::optional<KeyScope> scope_{std::in_place, dir_.path(), Keyring{.current = RfcKey()}};
  FaultyDisk disk_;
  RaftLogOptions options_{
      .dir = dir_.path(), .segment_bytes = 12288, .spare_work = SpareWork::kByCaller, .disk = &disk_};
  std::unique_ptr<RaftLog> log_;
  char letter_ = 'A';
  std::map<std::string, std::map<size_t, std::string>> seen_;
};

TEST_F(EncryptedLogTest, TellsEveryTearOfTheLastWriteFromEveryDamage) {
  ASSERT_TRUE(Open().ok() && Append().ok());
  const std::string sound = Stored(SegmentName(1));
  const auto open_with = [&](const std::string& bytes) {
    Store(SegmentName(1), bytes);
    return Open();
  };
  for (size_t at = kFirstWrite; at < kEnd; at += 4) {
    SCOPED_TRACE(at);
    for (int bit = 0; bit < 32; ++bit) {
      std::string flipped = sound;
      flipped[at + bit / 8] ^= static_cast<char>(1 << bit % 8);
      EXPECT_TRUE(absl::IsDataLoss(open_with(flipped))) << bit;
    }
    EXPECT_TRUE(absl::IsDataLoss(open_with(std::string(sound).replace(at, kEnd - at, kEnd - at, '\0'))));
    EXPECT_TRUE(absl::IsDataLoss(open_with(sound.substr(0, at))));
    for (const size_t unwritten : {size_t{4}, kEnd - at}) {
      std::string torn = sound;
      MakeFiller(at, unwritten, &torn[at]);
      ASSERT_EQ(open_with(torn), absl::OkStatus());
      EXPECT_EQ(log_->last_index(), raft::Index(0));
    }
  }
}

TEST_F(EncryptedLogTest, NeverUsesAKeyStreamTwice) {
  // A power cut takes a write back without a trace.
  ASSERT_TRUE(Open().ok());
  const std::string before = Stored(SegmentName(1));
  ASSERT_TRUE(Append().ok());
  ExpectNoKeyStreamIsReused();
  Store(SegmentName(1), before);
  ASSERT_TRUE(Open().ok() && Append().ok());
  ExpectNoKeyStreamIsReused();

  // A full disk tears a write. It is repeated the first time, and ends the process the second time.
  disk_.SetRoomToMake(1);
  for (const bool is_repeated : {true, false}) {
    disk_.FailWriteAfter(0, 80);
    ASSERT_EQ(Append().ok(), is_repeated);
    ExpectNoKeyStreamIsReused();
  }
  ASSERT_TRUE(Open().ok() && Append().ok());
  ExpectNoKeyStreamIsReused();

  // Segments are recycled.
  for (int i = 0; i < 20; ++i) {
    ASSERT_TRUE(Append(1500).ok() && log_->TruncatePrefix(log_->last_index()).ok());
    ExpectNoKeyStreamIsReused();
  }
  EXPECT_GT(seen_.size(), 10U);
}

TEST_F(EncryptedLogTest, AWrongKeyStartsNoRepair) {
  ASSERT_TRUE(Open().ok() && Append().ok());
  scope_.emplace(dir_.path(), Keyring{.current = OtherKey()});
  options_.applied = raft::EntryId();
  options_.on_damage = [](const LogDamage&) { return absl::InternalError("taken for damage"); };
  EXPECT_TRUE(absl::IsFailedPrecondition(Open()));
}

TEST_F(EncryptedLogTest, AScrubAndAStartFindDamageInEnvelopeAndContent) {
  ASSERT_TRUE(Open().ok() && Append().ok());
  const std::string sound = Stored(SegmentName(1));
  const ScrubPace pace = [](size_t) { return absl::OkStatus(); };
  EXPECT_EQ(log_->Scrub(pace), absl::OkStatus());
  for (const size_t at : {size_t{0}, size_t{14}, size_t{30}, kEnvelopeBytes + 8, kEnd - 1}) {
    std::string flipped = sound;
    flipped[at] ^= 1;
    Store(SegmentName(1), flipped);
    EXPECT_TRUE(absl::IsDataLoss(log_->Scrub(pace))) << at;
    EXPECT_TRUE(absl::IsDataLoss(RaftLog::Open(options_).status())) << at;
  }
}

TEST_F(EncryptedLogTest, SalvagesItsEntriesWithEitherCopyOfTheKey) {
  // The first segment is rewritten under another master key, and the others are filled to their last byte.
  ASSERT_TRUE(Open().ok() && Append().ok());
  scope_.emplace(dir_.path(), Keyring{.current = OtherKey(), .old = {RfcKey()}});
  ASSERT_TRUE(Open().ok());
  for (int i = 0; i < 300; ++i) ASSERT_TRUE(Append(0).ok());
  ASSERT_TRUE(Open().ok());
  log_.reset();
  scope_.emplace(dir_.path(), Keyring{.current = RfcKey(), .old = {OtherKey()}});
  for (uint64_t sequence = 1; sequence <= 4; ++sequence) {
    const std::string name = SegmentName(sequence);
    const std::string sound = Stored(name);
    const auto salvaged = [&](size_t head_bytes, size_t tail_bytes) {
      Store(name, std::string(head_bytes, '\0') + sound.substr(head_bytes, sound.size() - head_bytes - tail_bytes) +
                      std::string(tail_bytes, '\0'));
      const std::vector<LogRun> runs = ReadLogRuns(disk_, dir_.path(), raft::Index()).value();
      size_t entries = 0;
      for (const LogRun& run : runs) entries += run.entries.size();
      return entries;
    };
    EXPECT_EQ(salvaged(kEnvelopeBytes, 0), 301U) << name;
    EXPECT_EQ(salvaged(20, kWrappedKeyBytes), 301U) << name;
    EXPECT_LT(salvaged(kEnvelopeBytes, kWrappedKeyBytes), 301U) << name;
    Store(name, sound);
  }
}

TEST_F(EncryptedLogTest, RestartsDoNotPileUpEmptySpace) {
  options_.segment_bytes = 128U << 10;
  for (int start = 0; start < 10; ++start) ASSERT_TRUE(Open().ok() && Append().ok());
  uint64_t bytes = 0;
  for (const auto& file : std::filesystem::directory_iterator(dir_.path())) bytes += file.file_size();
  EXPECT_LT(bytes, 3 * options_.segment_bytes);
  EXPECT_EQ(log_->Read(raft::Index(1), raft::Index(10), SIZE_MAX).value().size(), 10U);
}

}  // namespace
}  // namespace keel::storage
