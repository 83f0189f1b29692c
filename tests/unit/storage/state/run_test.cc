// What several changes in one value of the database must not change.

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "storage/state/memory_medium.h"
#include "storage/state/record_cursor.h"
#include "tests/unit/storage/state/store_fixture.h"

namespace keel::storage {
namespace {

using ::testing::ElementsAre;

class RecordCursorTest : public ::testing::Test {
 protected:
  RecordCursorTest() : engine_(*medium_->OpenEngine("/db", {}, std::make_shared<FlushSignal>())) {}

  // One write of a small record for each.
  std::vector<ChangeId> Add(const std::vector<ChangeId>& changes) {
    std::vector<ChangeId> added;
    const std::unique_ptr<EngineBatch> batch = engine_->NewBatch();
    for (const ChangeId change : changes) added.push_back(batch->AddRecord(change, {.kv = SharedBytes("kv")}));
    EXPECT_TRUE(engine_->Write(batch.get()).ok());
    return added;
  }
  std::vector<ChangeId> From(ChangeId from) {
    std::vector<ChangeId> changes;
    RecordCursor cursor(engine_->HistIterator(), from);
    for (; cursor.valid(); cursor.Next()) changes.push_back(cursor.change());
    EXPECT_TRUE(cursor.status().ok()) << cursor.status();
    return changes;
  }
  static ChangeId At(int64_t revision, int32_t sub = 0) { return {.revision = Revision(revision), .sub = sub}; }

  const std::shared_ptr<MemoryMedium> medium_ = std::make_shared<MemoryMedium>();
  const std::unique_ptr<Engine> engine_;
};

TEST_F(RecordCursorTest, BeginsInTheMiddleOfARunAlsoBehindAChangeThatThereIsNot) {
  Add({At(2), At(3), At(4), At(5)});
  Add({At(6), At(6, 1), At(6, 2), At(7)});
  EXPECT_THAT(From(At(4)), ElementsAre(At(4), At(5), At(6), At(6, 1), At(6, 2), At(7)));
  EXPECT_THAT(From(At(4, 1)), ElementsAre(At(5), At(6), At(6, 1), At(6, 2), At(7)));
  EXPECT_THAT(From(At(6, 2)), ElementsAre(At(6, 2), At(7)));
  EXPECT_THAT(From(At(6, 3)), ElementsAre(At(7)));
  EXPECT_THAT(From(At(8)), ElementsAre());
  EXPECT_THAT(From(ChangeId()), ElementsAre(At(2), At(3), At(4), At(5), At(6), At(6, 1), At(6, 2), At(7)));
}

TEST_F(RecordCursorTest, MarkedRecordsAreNotThereWhereverItBegins) {
  const std::vector<ChangeId> run = Add({At(2), At(3), At(4), At(5)});
  const std::unique_ptr<EngineBatch> batch = engine_->NewBatch();
  EXPECT_TRUE(batch->DeleteRecord(run[1], 20));
  EXPECT_TRUE(batch->DeleteRecord(run[2], 20));
  ASSERT_TRUE(engine_->Write(batch.get()).ok());
  EXPECT_THAT(From(At(2)), ElementsAre(At(2), At(5)));
  EXPECT_THAT(From(At(3)), ElementsAre(At(5)));
  EXPECT_THAT(From(At(4, 1)), ElementsAre(At(5)));
}

class RunTest : public StoreTest {
 protected:
  void PutTogether(const std::vector<std::string>& keys, const std::string& value) {
    ApplyBatch batch = store_->BeginBatch();
    for (const std::string& key : keys) {
      batch.BeginEntry({.index = ++index_, .term = 1});
      ASSERT_TRUE(batch.Put(PutOf(key, value), nullptr).ok());
      batch.EndEntry();
    }
    ASSERT_TRUE(batch.Commit().ok());
  }

  uint64_t index_ = 0;
};

// As after a snapshot: whoever knew a change from before it says where the replaced state kept it.
TEST_F(RunTest, ARecordIsFoundWhereverItWasKeptBefore) {
  PutTogether({"a"}, "1");            // Revision 2, by itself.
  PutTogether({"b"}, "2");            // Revision 3, by itself.
  PutTogether({"c", "d", "e"}, "3");  // Revisions 4 to 6, in one run.
  Reopen();                           // So that nothing is in a cache.
  const auto pair = [&](int64_t revision, uint8_t place) {
    const absl::StatusOr<SharedBytes> kv = store_->RecordAt({.revision = Revision(revision), .sub = 0, .place = place});
    return kv.ok() ? std::string(KeyOfKeyValue(**kv)) : kv.status().ToString();
  };
  EXPECT_EQ(pair(3, 2), "b") << "the run that began at 2 is shorter here";
  EXPECT_EQ(pair(6, 2), "e") << "no run begins at 5 here";
  EXPECT_EQ(pair(5, 1), "d") << "nor here";
}

class SpaceTest : public RunTest {
 protected:
  // Puts `keys` over and over, and removes all but the last of it for as long as there is anything to do.
  void Rewrite(const std::vector<std::string>& keys, const std::string& value) {
    for (int i = 0; i < 100; ++i) PutTogether(keys, value);
    written_ = store_->sizes().in_use_bytes;
    ApplyBatch batch = store_->BeginBatch();
    batch.BeginEntry({.index = ++index_, .term = 1});
    ASSERT_TRUE(batch.Compact(store_->current_revision()).ok());
    batch.EndEntry();
    ASSERT_TRUE(batch.Commit().ok());
    while (store_->HasToCompact()) ASSERT_TRUE(store_->CompactStep(50).ok());
  }
  // What the database holds.
  int64_t Stored() const { return store_->sizes().allocated_bytes; }
  void Use(int64_t sweep_bytes) {
    StateOptions options{.dir = "/state", .medium = medium_};
    options.sweep_bytes = sweep_bytes;
    store_ = *StateStore::Open(options);
    index_ = store_->applied().index;
  }

  const std::shared_ptr<MemoryMedium> medium_ = std::make_shared<MemoryMedium>();
  int64_t written_ = 0;
};

TEST_F(SpaceTest, SmallRecordsGoOnceThereAreEnough) {
  Use(1000);
  Rewrite({"a", "b", "c"}, std::string(100, 'v'));
  EXPECT_LT(Stored(), written_ / 10);
}

TEST_F(SpaceTest, AStartGoesOnWithASweepThatWasUnderWay) {
  Use(1 << 30);
  Rewrite({"a", "b", "c"}, std::string(100, 'v'));
  EXPECT_GT(Stored(), written_ / 2) << "nothing was due, so nothing can be left";
  ASSERT_TRUE(store_->Close().ok());
  store_.reset();
  Use(1000);
  EXPECT_TRUE(store_->HasToCompact());
  while (store_->HasToCompact()) ASSERT_TRUE(store_->CompactStep(50).ok());
  EXPECT_LT(Stored(), written_ / 10);
}

TEST_F(SpaceTest, LargeRecordsGoAtOnce) {
  Use(1 << 30);
  Rewrite({"a"}, std::string(10000, 'v'));
  EXPECT_LT(Stored(), written_ / 10);
}

}  // namespace
}  // namespace keel::storage
