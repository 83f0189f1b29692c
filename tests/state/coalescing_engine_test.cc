#include "storage/state/coalescing_engine.h"

#include <gtest/gtest.h>

#include <atomic>
#include <map>
#include <thread>

#include "base/check.h"
#include "base/random.h"
#include "storage/disk.h"
#include "storage/state/rocks_engine.h"
#include "tests/state/store_fixture.h"

namespace keel::storage {
namespace {

// RocksDB, with its writes counted and failing on demand.
class ObservedEngine final : public Engine {
 public:
  explicit ObservedEngine(std::unique_ptr<Engine> inner) : inner_(std::move(inner)) {}

  absl::Status Write(EngineBatch* batch) override {
    ++writes;
    return write_error.ok() ? inner_->Write(batch) : write_error;
  }
  absl::Status BackgroundError() const override { return background_error; }

  absl::StatusOr<std::optional<std::string>> GetMeta(std::string_view key) const override {
    return inner_->GetMeta(key);
  }
  absl::StatusOr<std::optional<StatePoint>> DurablePoint() const override { return inner_->DurablePoint(); }
  absl::StatusOr<Record> GetRecord(ChangeId change) const override { return inner_->GetRecord(change); }
  absl::Status GetRecords(const std::vector<ChangeId>& changes, std::vector<Record>* records) const override {
    return inner_->GetRecords(changes, records);
  }
  std::unique_ptr<EngineSnapshot> Snapshot() const override { return inner_->Snapshot(); }
  std::unique_ptr<EngineIterator> MetaIterator() const override { return inner_->MetaIterator(); }
  std::unique_ptr<EngineIterator> HistIterator() const override { return inner_->HistIterator(); }
  std::unique_ptr<EngineIterator> HistIteratorBelow(ChangeId end) const override {
    return inner_->HistIteratorBelow(end);
  }
  std::unique_ptr<EngineIterator> HistIteratorAt(const EngineSnapshot& at) const override {
    return inner_->HistIteratorAt(at);
  }
  std::unique_ptr<EngineBatch> NewBatch() const override { return inner_->NewBatch(); }
  absl::Status Flush() override { return inner_->Flush(); }
  absl::Status Checkpoint(const std::string& dir) override { return inner_->Checkpoint(dir); }
  void Abandon() override { inner_->Abandon(); }
  int64_t AllocatedBytes() const override { return inner_->AllocatedBytes(); }
  bool TakeFlushed() override { return inner_->TakeFlushed(); }

  std::atomic<int> writes = 0;
  absl::Status write_error;
  absl::Status background_error;

 private:
  const std::unique_ptr<Engine> inner_;
};

class CoalescingEngineTest : public testing::Test {
 protected:
  using Pairs = std::map<std::string, std::string>;

  CoalescingEngineTest() {
    auto rocks = OpenRocksEngine(path_, StateOptions(), nullptr, &Disk::Real());
    KEEL_CHECK_OK(rocks);
    auto observed = std::make_unique<ObservedEngine>(*std::move(rocks));
    inner_ = observed.get();
    engine_ = CoalesceWrites(std::move(observed));
  }

  static ChangeId At(int64_t revision) { return {.revision = Revision(revision), .sub = 0, .place = 1}; }

  // A batch like that of one applied put.
  absl::Status Append(int64_t revision, size_t value_bytes = 100) {
    const std::unique_ptr<EngineBatch> batch = engine_->NewBatch();
    const std::string value(value_bytes, 'v');
    batch->AddRecord({.revision = Revision(revision)},
                     {.kv = ShareKeyValue({.key = "k", .mod = Revision(revision), .value = value})});
    batch->PutMeta("last", std::to_string(revision));
    return engine_->Write(batch.get());
  }

  static Pairs ReadAll(const std::unique_ptr<EngineIterator>& it) {
    Pairs pairs;
    for (it->SeekToFirst(); it->Valid(); it->Next()) pairs.emplace(it->key(), it->value());
    EXPECT_EQ(it->status("scan"), absl::OkStatus());
    return pairs;
  }

  const TempDir dir_;
  const std::string path_ = dir_.path() + "/db";
  ObservedEngine* inner_ = nullptr;
  std::unique_ptr<Engine> engine_;
};

TEST_F(CoalescingEngineTest, SmallBatchesShareOneWriteOfBoundedSize) {
  const int64_t empty_bytes = engine_->AllocatedBytes();
  for (int revision = 1; revision < 8; ++revision) ASSERT_TRUE(Append(revision, kCoalescedBytes / 8).ok());
  EXPECT_EQ(inner_->writes, 0);
  EXPECT_GT(engine_->AllocatedBytes(), empty_bytes);
  ASSERT_TRUE(Append(8, kCoalescedBytes / 8).ok());
  EXPECT_EQ(inner_->writes, 1);
  EXPECT_EQ(ReadAll(inner_->HistIterator()).size(), 8u);
  EXPECT_EQ(inner_->GetMeta("last").value(), "8");
}

TEST_F(CoalescingEngineTest, EveryKindOfReadSeesTheLastBatch) {
  ASSERT_TRUE(Append(1).ok());
  EXPECT_EQ(engine_->GetMeta("last").value(), "1");
  ASSERT_TRUE(Append(2).ok());
  EXPECT_TRUE(engine_->GetRecord(At(2)).ok());
  ASSERT_TRUE(Append(3).ok());
  std::vector<Record> records;
  EXPECT_TRUE(engine_->GetRecords({At(1), At(3)}, &records).ok());
  ASSERT_TRUE(Append(4).ok());
  EXPECT_EQ(ReadAll(engine_->MetaIterator()).at("last"), "4");
  ASSERT_TRUE(Append(5).ok());
  EXPECT_EQ(ReadAll(engine_->HistIterator()).size(), 5u);
  ASSERT_TRUE(Append(6).ok());
  EXPECT_EQ(ReadAll(engine_->HistIteratorBelow(At(7))).size(), 6u);
  ASSERT_TRUE(Append(7).ok());
  const std::unique_ptr<EngineSnapshot> snapshot = engine_->Snapshot();
  ASSERT_TRUE(Append(8).ok());
  EXPECT_EQ(ReadAll(engine_->HistIteratorAt(*snapshot)).size(), 7u);
}

TEST_F(CoalescingEngineTest, AnOlderRecordIsReadWithoutAWriteUnlessItsDeletionIsBuffered) {
  ASSERT_TRUE(Append(1, kCoalescedBytes).ok());
  ASSERT_TRUE(Append(2).ok());
  EXPECT_TRUE(engine_->GetRecord(At(1)).ok());
  EXPECT_EQ(inner_->writes, 1);
  const std::unique_ptr<EngineBatch> batch = engine_->NewBatch();
  batch->DeleteStored(EncodeStoredKey(At(1)));
  ASSERT_TRUE(engine_->Write(batch.get()).ok());
  EXPECT_TRUE(absl::IsNotFound(engine_->GetRecord(At(1)).status()));
}

TEST_F(CoalescingEngineTest, FlushCheckpointAndCloseStoreTheBuffer) {
  ASSERT_TRUE(Append(1).ok());
  ASSERT_TRUE(engine_->Flush().ok());
  EXPECT_EQ(ReadRocksMeta(path_, "last").value(), "1");
  ASSERT_TRUE(Append(2).ok());
  ASSERT_TRUE(engine_->Checkpoint(path_ + "-copy").ok());
  EXPECT_EQ(ReadRocksMeta(path_ + "-copy", "last").value(), "2");
  ASSERT_TRUE(Append(3).ok());
  engine_.reset();
  EXPECT_EQ(ReadRocksMeta(path_, "last").value(), "3");
}

TEST_F(CoalescingEngineTest, ABackgroundErrorFailsTheNextSmallWrite) {
  inner_->background_error = absl::InternalError("flush failed");
  EXPECT_EQ(Append(1), inner_->background_error);
}

TEST_F(CoalescingEngineTest, AFailedWriteOfTheBufferIsFinalEvenIfAReaderCausedIt) {
  const absl::Status error = absl::InternalError("write failed");
  ASSERT_TRUE(Append(1).ok());
  inner_->write_error = error;
  EXPECT_EQ(engine_->GetRecord(At(1)).status(), error);
  inner_->write_error = absl::OkStatus();
  EXPECT_EQ(Append(2), error);
  EXPECT_EQ(Append(2, kCoalescedBytes), error);
  EXPECT_EQ(engine_->GetRecord(At(1)).status(), error);
  EXPECT_EQ(engine_->MetaIterator()->status("scan"), error);
  EXPECT_EQ(engine_->HistIterator()->status("scan"), error);
  EXPECT_EQ(engine_->HistIteratorBelow(At(2))->status("scan"), error);
  EXPECT_EQ(engine_->HistIteratorAt(*engine_->Snapshot())->status("scan"), error);
  EXPECT_EQ(engine_->Flush(), error);
  EXPECT_EQ(engine_->Checkpoint(path_ + "-copy"), error);
  EXPECT_EQ(inner_->writes, 1);
}

// RocksDB may flush at any time, so what it holds is what a crash may come back to.
TEST_F(CoalescingEngineTest, TheInnerEngineAlwaysHoldsAPrefixOfTheBatches) {
  const uint64_t seed = Random::EntropySeed();
  SCOPED_TRACE(absl::StrCat("seed ", seed));
  Random random(seed);
  Pairs meta, hist;
  for (int round = 0; round < 500; ++round) {
    const std::unique_ptr<EngineBatch> batch = engine_->NewBatch();
    for (uint64_t changes = 1 + random.Below(4); changes > 0; --changes) {
      const bool is_meta = random.Chance(0.5);
      const std::string key = EncodeStoredKey(At(static_cast<int64_t>(1 + random.Below(6))));
      if (random.Chance(0.3)) {
        is_meta ? batch->DeleteMeta(key) : batch->DeleteStored(key);
        (is_meta ? meta : hist).erase(key);
      } else {
        const std::string value(random.Below(random.Chance(0.05) ? 2 * kCoalescedBytes : 2000), 'v');
        is_meta ? batch->PutMeta(key, value) : batch->PutStored(key, value);
        (is_meta ? meta : hist)[key] = value;
      }
    }
    const int writes = inner_->writes;
    ASSERT_TRUE(engine_->Write(batch.get()).ok());
    if (inner_->writes == writes) continue;
    ASSERT_TRUE(ReadAll(inner_->MetaIterator()) == meta) << "after batch " << round;
    ASSERT_TRUE(ReadAll(inner_->HistIterator()) == hist) << "after batch " << round;
  }
  EXPECT_GT(inner_->writes, 10);
}

TEST_F(CoalescingEngineTest, ConcurrentReadersFindEveryWrittenRecord) {
  constexpr int64_t kLast = 5000;
  ASSERT_TRUE(Append(1).ok());
  std::atomic<int64_t> written = 1;
  const auto read = [&] {
    for (int64_t revision = 0; revision < kLast;) {
      revision = written;
      ASSERT_EQ(engine_->GetRecord(At(revision)).status(), absl::OkStatus());
    }
  };
  const std::jthread first(read), second(read);
  for (; written < kLast; ++written) EXPECT_TRUE(Append(written + 1).ok());
}

}  // namespace
}  // namespace keel::storage
