// Exports rare and short-lived states of a member as etcd's database files.

#include "storage/export/etcd_database.h"

#include <fstream>

#include "base/random.h"
#include "base/sha256.h"
#include "server/frontend/etcd/etcd_errors.h"
#include "storage/import/etcd_snapshot.h"
#include "storage/state/apply_batch.h"
#include "storage/state/state_store.h"
#include "tests/compat/export/etcd_fixture.h"
#include "tests/support/seed.h"

namespace keel::test {
namespace {

using storage::Revision;

// Returns the exported file, including its digest.
absl::StatusOr<std::string> ReadDatabase(const std::string& checkpoint, size_t piece_bytes) {
  const auto database = storage::EtcdDatabase::Open(checkpoint);
  if (!database.ok()) return database.status();
  absl::StatusOr<bool> more = true;
  while (more.ok() && *more) more = (*database)->MeasureStep();
  if (!more.ok()) return more.status();
  std::string file;
  while (true) {
    const absl::StatusOr<std::string> piece = (*database)->Next(piece_bytes);
    if (!piece.ok()) return piece.status();
    if (piece->empty()) break;
    EXPECT_EQ(piece->size(), std::min<uint64_t>(piece_bytes, (*database)->total_bytes() - file.size()));
    file += *piece;
  }
  EXPECT_EQ(file.size(), (*database)->total_bytes());
  Sha256 digest;
  digest.Update(file);
  return file + digest.Finish();
}

std::vector<std::string> StoredPairsAt(const storage::StateStore& store, int64_t revision) {
  etcdserverpb::RangeRequest request;
  request.set_key(std::string(1, '\0'));
  request.set_range_end(request.key());
  request.set_revision(revision);
  etcdserverpb::RangeResponse response;
  if (const absl::Status status = store.View().Range(request, &response); !status.ok()) {
    return {std::string(server::InEtcdWords(status).message())};
  }
  std::vector<std::string> all;
  for (const mvccpb::KeyValue& kv : response.kvs()) {
    all.push_back(PairText(kv.key(), kv.value(), kv.create_revision(), kv.mod_revision(), kv.version(), kv.lease()));
  }
  return all;
}

class EtcdDatabaseTest : public EtcdFixture {
 protected:
  void SetUp() override {
    store_ = OpenStore("state");
    ASSERT_TRUE(store_->Bootstrap({.cluster_id = 1, .members = {{.id = 1}}}).ok());
  }

  std::unique_ptr<storage::StateStore> OpenStore(const std::string& name) const {
    auto store = storage::StateStore::Open({.dir = File(name)});
    KEEL_CHECK_OK(store);
    return *std::move(store);
  }

  void Apply(const std::function<absl::Status(storage::ApplyBatch&)>& change) {
    storage::ApplyBatch batch = store_->BeginBatch();
    batch.BeginEntry({.index = store_->applied().index + 1, .term = 1});
    KEEL_CHECK_OK(change(batch));
    batch.EndEntry();
    KEEL_CHECK_OK(batch.Commit());
  }

  // Applies random puts and deletes of about 40 keys, up to three at a time, until the store is at `revision`.
  void ChangeUntil(int64_t revision) {
    while (store_->current_revision().value() < revision) {
      Apply([this](storage::ApplyBatch& batch) {
        absl::Status status;
        const uint64_t first = random_.Below(40);
        for (uint64_t i = first + 1 + random_.Below(3); i > first; --i) {
          if (random_.Below(4) == 0) {
            etcdserverpb::DeleteRangeRequest request;
            request.set_key(absl::StrCat("key/", i));
            etcdserverpb::DeleteRangeResponse response;
            status.Update(batch.DeleteRange(request, &response));
          } else {
            etcdserverpb::PutRequest request;
            request.set_key(absl::StrCat("key/", i));
            request.set_value(std::string(random_.Below(1 << random_.Below(14)), static_cast<char>(random_.Next())));
            etcdserverpb::PutResponse response;
            status.Update(batch.Put(request, &response));
          }
        }
        return status;
      });
    }
  }

  void Compact(int64_t revision) {
    Apply([=](storage::ApplyBatch& batch) { return batch.Compact(Revision(revision)); });
  }
  void FinishCompaction() {
    while (store_->CompactStep(1000).value()) {
    }
  }

  // Expects the same answers from the store, from etcd on the exported file, and from a store that imports that file.
  void ExpectSameAnswers() {
    ASSERT_TRUE(store_->Checkpoint(File("checkpoint")).ok());
    const absl::StatusOr<std::string> file = ReadDatabase(File("checkpoint"), 32 << 10);
    ASSERT_TRUE(file.ok()) << file.status();
    std::ofstream(File("etcd.db"), std::ios::binary) << *file;
    const int64_t current = store_->current_revision().value();
    const int64_t compact = store_->compact_revision().value();
    const uint32_t hash = store_->HashKv(Revision(0)).value().hash;

    const auto import = storage::ImportEtcdSnapshot(*file, File("import"), {});
    ASSERT_TRUE(import.ok()) << import.status();
    const std::unique_ptr<storage::StateStore> imported = OpenStore("imported");
    ASSERT_TRUE(imported->Install(File("import")).ok());
    EXPECT_EQ(imported->current_revision().value(), current);
    EXPECT_EQ(imported->compact_revision().value(), compact);
    EXPECT_EQ(imported->HashKv(Revision(0)).value().hash, hash);

    // etcd reports 0 for a store without changes.
    EXPECT_EQ(StatusRevision(File("etcd.db")), current == 1 ? 0 : current);
    ASSERT_NO_FATAL_FAILURE(StartEtcd(File("etcd.db")));
    const std::unique_ptr<Client> etcd = Connect(etcd_endpoint_);
    for (int64_t revision = std::max<int64_t>(compact - 1, 1); revision <= current + 1; ++revision) {
      ASSERT_EQ(PairsAt(*etcd, revision), StoredPairsAt(*store_, revision)) << "at revision " << revision;
    }
    const HashKvResponse theirs = etcd->maintenance().HashKv(etcd_endpoint_).value();
    // The hashes may differ if no key is live, because some releases of etcd then hash compacted records too.
    EXPECT_TRUE(theirs.hash == hash || (compact > 0 && store_->sizes().live_keys == 0)) << theirs.hash << " " << hash;
    EXPECT_EQ(theirs.compact_revision, compact);
    // etcd must keep its revision across a restart, even if it has compacted the dummy tombstone that the export wrote
    // at that revision.
    ASSERT_NO_FATAL_FAILURE(RestartEtcd());
    EXPECT_EQ(Connect(etcd_endpoint_)->kv().Put("next", "v").value().header.revision, current + 1);
  }

  const uint64_t seed_ = TestSeed();
  const testing::ScopedTrace trace_{__FILE__, __LINE__, absl::StrCat("seed ", seed_)};
  Random random_{seed_};
  std::unique_ptr<storage::StateStore> store_;
};

TEST_F(EtcdDatabaseTest, EtcdServesAStateWithoutChanges) { ExpectSameAnswers(); }

TEST_F(EtcdDatabaseTest, EtcdFinishesACompactionThatHasNotBegun) {
  ChangeUntil(300);
  Compact(250);
  ExpectSameAnswers();
}

TEST_F(EtcdDatabaseTest, EtcdFinishesACompactionThatIsUnderWay) {
  ChangeUntil(300);
  Compact(100);
  FinishCompaction();
  Compact(250);
  ASSERT_TRUE(store_->CompactStep(static_cast<int64_t>(1 + random_.Below(100))).value());
  ExpectSameAnswers();
}

TEST_F(EtcdDatabaseTest, ABumpedRevisionSurvivesBeforeItsCompaction) {
  ChangeUntil(100);
  ASSERT_TRUE(store_->AdvanceRevision(Revision(5'000'000'000)).ok());
  ExpectSameAnswers();
}

TEST_F(EtcdDatabaseTest, ABumpedRevisionSurvivesAfterItsCompaction) {
  ChangeUntil(100);
  ASSERT_TRUE(store_->AdvanceRevision(Revision(5'000'000'000)).ok());
  FinishCompaction();
  ExpectSameAnswers();
}

TEST_F(EtcdDatabaseTest, ABumpedRevisionSurvivesWithoutKeys) {
  ASSERT_TRUE(store_->AdvanceRevision(Revision(1000)).ok());
  FinishCompaction();
  ExpectSameAnswers();
}

TEST_F(EtcdDatabaseTest, TheFileDependsOnTheCheckpointAloneAndLeavesItAsItIs) {
  ChangeUntil(200);
  ASSERT_TRUE(store_->Checkpoint(File("checkpoint")).ok());
  const auto files = [this] {
    std::map<std::string, std::string> all;
    for (const auto& entry : std::filesystem::directory_iterator(File("checkpoint"))) {
      all[entry.path()] = ReadFile(entry.path());
    }
    return all;
  };
  const auto before = files();
  const std::string file = ReadDatabase(File("checkpoint"), 1 << 20).value();
  ChangeUntil(400);
  Compact(400);
  FinishCompaction();
  for (const size_t piece_bytes : {7, 4096, 5000}) {
    EXPECT_TRUE(ReadDatabase(File("checkpoint"), piece_bytes).value() == file) << piece_bytes;
  }
  EXPECT_TRUE(files() == before);
}

TEST_F(EtcdDatabaseTest, ADamagedTableIsNotExported) {
  ChangeUntil(200);
  ASSERT_TRUE(store_->Checkpoint(File("checkpoint")).ok());
  store_.reset();
  std::filesystem::path largest;
  for (const auto& entry : std::filesystem::directory_iterator(File("checkpoint"))) {
    if (entry.path().extension() != ".sst") continue;
    if (largest.empty() || entry.file_size() > std::filesystem::file_size(largest)) largest = entry.path();
  }
  std::string table = ReadFile(largest);
  table[table.size() / 2] ^= 1;
  std::ofstream(largest, std::ios::binary) << table;
  const absl::Status status = ReadDatabase(File("checkpoint"), 4096).status();
  EXPECT_TRUE(absl::IsDataLoss(status)) << status;
  EXPECT_THAT(status.message(), testing::HasSubstr(largest.filename().string()));
}

}  // namespace
}  // namespace keel::test
