#include "storage/salvage/salvage.h"

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <map>
#include <random>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "storage/state/manifest_tail.h"
#include "storage/state/namespace_book.h"
#include "tests/unit/storage/state/store_fixture.h"

namespace keel::storage {
namespace {

namespace fs = std::filesystem;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

std::string ContentOf(const fs::path& path) {
  std::ifstream file(path, std::ios::binary);
  return {std::istreambuf_iterator<char>(file), {}};
}

void FlipByte(const fs::path& path, size_t offset) {
  std::string content = ContentOf(path);
  content.at(offset) ^= 0x5a;
  std::ofstream(path, std::ios::binary) << content;
}

std::vector<fs::path> FilesOf(const std::string& database, const std::string& part) {
  std::vector<fs::path> files;
  for (const fs::path& path : fs::directory_iterator(database)) {
    if (path.filename().string().find(part) != std::string::npos) files.push_back(path);
  }
  std::ranges::sort(files);
  return files;
}

// Flips a byte of `text` in the newest table that has it.
void Spoil(const std::string& database, const std::string& text) {
  const std::vector<fs::path> tables = FilesOf(database, ".sst");
  for (auto table = tables.rbegin(); table != tables.rend(); ++table) {
    if (const size_t at = ContentOf(*table).find(text); at != std::string::npos) return FlipByte(*table, at);
  }
  FAIL() << "no table of " << database << " has that text";
}

std::string RandomText(uint64_t seed, size_t bytes) {
  std::mt19937_64 random(seed);
  std::string noise(bytes, '\0');
  for (char& each : noise) each = static_cast<char>(random());
  return noise;
}

// Such a value fills a block, and its end is too far in to get into the table's dictionary.
std::string Large(uint64_t seed) { return RandomText(seed, 10000); }
void SpoilLarge(const std::string& database, uint64_t seed) { Spoil(database, Large(seed).substr(9000, 20)); }

using Keyspace = std::map<std::string, std::string>;  // The value is the whole serialized pair.

Keyspace KeyspaceOf(const StateStore& store) {
  Keyspace keys;
  const etcdserverpb::RangeResponse all = Read(store.View(), RangeOf(kFromKey, kFromKey));
  for (const mvccpb::KeyValue& pair : all.kvs()) keys[pair.key()] = pair.SerializeAsString();
  return keys;
}

class StateSalvageTest : public StoreTest {
 protected:
  StateSalvageTest() { EXPECT_TRUE(store_->Bootstrap({.cluster_id = 7, .members = {{.id = 1}}}).ok()); }

  std::string NewPath() { return absl::StrCat(dir_.path(), "/", ++paths_); }

  // A checkpoint shares its files with the state, so this returns a copy of one.
  std::string Copy() {
    const std::string checkpoint = NewPath();
    EXPECT_TRUE(store_->Checkpoint(checkpoint).ok());
    return CopyOf(checkpoint);
  }
  std::string CopyOf(const std::string& database) {
    std::string copy = NewPath();
    fs::copy(database, copy);
    return copy;
  }

  void PutLarge(uint64_t first, uint64_t end) {
    for (uint64_t number = first; number < end; ++number) Put(absl::StrCat("k", number), Large(number));
  }

  absl::Status Salvage(const std::vector<std::string>& databases, std::optional<uint64_t> log_entries = std::nullopt) {
    SalvageOptions options{.sources = {}, .scratch = NewPath()};
    options.entries_after = [log_entries](AppliedPosition) { return log_entries; };
    for (const std::string& database : databases) options.sources.push_back({database, database});
    const std::string built = NewPath();
    absl::StatusOr<SalvageLoss> loss = SalvageState(options, built);
    if (!loss.ok()) return loss.status();
    loss_ = *std::move(loss);
    result_ = StateStore::Open({.dir = NewPath()}).value();
    return result_->Install(built);
  }

  std::vector<std::string> WrongKeys() const {
    const Keyspace expected = KeyspaceOf(*store_);
    const Keyspace found = KeyspaceOf(*result_);
    Keyspace differing;
    std::ranges::set_symmetric_difference(expected, found, std::inserter(differing, differing.end()));
    std::vector<std::string> keys;
    for (const auto& [key, pair] : differing) keys.push_back(key);
    return keys;
  }

  void ExpectNoLoss() const {
    EXPECT_TRUE(loss_.is_none());
    EXPECT_THAT(WrongKeys(), IsEmpty());
    EXPECT_EQ(result_->applied(), store_->applied());
    EXPECT_EQ(result_->current_revision(), store_->current_revision());
    EXPECT_EQ(result_->hash_samples().back().hash, store_->hash_samples().back().hash);
  }

  SalvageLoss loss_;
  std::unique_ptr<StateStore> result_;
  int paths_ = 0;
};

TEST_F(StateSalvageTest, ADamagedBlockCostsOnlyItsOwnKeysAndChangesNoFile) {
  PutLarge(0, 9);
  const std::string database = Copy();
  for (const uint64_t number : {0, 4, 5}) SpoilLarge(database, number);
  const std::string before = CopyOf(database);
  ASSERT_EQ(Salvage({database}), absl::OkStatus());
  EXPECT_THAT(WrongKeys(), ElementsAre("k0", "k4", "k5"));
  EXPECT_THAT(loss_.revisions, ElementsAre(std::pair(Revision(2), Revision(2)), std::pair(Revision(5), Revision(7))));
  EXPECT_EQ(result_->current_revision(), store_->current_revision());
  ASSERT_EQ(FilesOf(database, "").size(), FilesOf(before, "").size());
  for (const fs::path& file : FilesOf(before, "")) EXPECT_EQ(ContentOf(file), ContentOf(database / file.filename()));
}

TEST_F(StateSalvageTest, StatesWithDifferentDamageCompleteEachOther) {
  Apply([](ApplyBatch& batch) {
    api::Namespace definition;
    definition.set_prefix("k");
    EXPECT_TRUE(batch.PutNamespace(definition).ok());
    EXPECT_TRUE(batch.CountNamespace("k", 100).ok());
  });
  PutLarge(0, 9);
  const std::string first = Copy();
  const std::string second = CopyOf(first);
  SpoilLarge(first, 2);
  SpoilLarge(second, 6);
  ASSERT_EQ(Salvage({first, second}), absl::OkStatus());
  ExpectNoLoss();
  EXPECT_EQ(EncodeUse(result_->UseOf("k").value_or(NamespaceUse())),
            EncodeUse({.bytes = int64_t{9} * 10002, .keys = 9}));
}

TEST_F(StateSalvageTest, AnOldBackupFillsAHoleButCannotRuleOutACompactedDeletion) {
  PutLarge(0, 5);
  const std::string backup = Copy();
  PutLarge(5, 9);
  const std::string uncompacted = Copy();
  SpoilLarge(uncompacted, 2);
  ASSERT_EQ(Salvage({uncompacted, backup}), absl::OkStatus());
  ExpectNoLoss();

  Compact(10);
  CompactPhysically();
  const std::string compacted = Copy();
  SpoilLarge(compacted, 2);
  ASSERT_EQ(Salvage({compacted, backup}), absl::OkStatus());
  EXPECT_THAT(WrongKeys(), IsEmpty());
  EXPECT_THAT(loss_.revived_keys, ::testing::Contains("k2"));
}

TEST_F(StateSalvageTest, AStateOfAnotherSideIsRefused) {
  PutLarge(0, 5);
  const std::string before = Copy();
  Put("k0", "on the other side");
  const std::string other = Copy();
  const std::string recovered = CopyOf(before);
  ASSERT_TRUE(store_->Install(before).ok());
  Put("k1", "on this side");
  EXPECT_THAT(Salvage({Copy(), other}).message(), HasSubstr("different histories at revision 7"));
  // After a recovery this side has no record there, as if compaction had removed it.
  ASSERT_TRUE(store_->Install(recovered).ok());
  ASSERT_TRUE(store_->AdvanceRevision(Revision(1000)).ok());
  EXPECT_THAT(Salvage({Copy(), other}).message(), HasSubstr("different histories at revision 7"));
}

TEST_F(StateSalvageTest, AStateThatWasSalvagedItselfTakesNoKeyAway) {
  PutLarge(0, 9);
  Compact(10);
  const std::string first = Copy();
  const std::string second = CopyOf(first);
  SpoilLarge(first, 2);
  SpoilLarge(second, 6);
  ASSERT_EQ(Salvage({second}), absl::OkStatus());
  ASSERT_TRUE(result_->Refound({.cluster_id = 7, .members = {{.id = 1}}}).ok());
  const std::string salvaged = NewPath();
  ASSERT_TRUE(result_->Checkpoint(salvaged).ok());
  ASSERT_EQ(Salvage({first, salvaged}), absl::OkStatus());
  EXPECT_THAT(WrongKeys(), IsEmpty());
}

TEST_F(StateSalvageTest, ALostPointGoesBackToAnEarlierOneOnlyIfTheLogReachesThat) {
  PutLarge(0, 3);
  ASSERT_TRUE(store_->Flush().ok());
  const AppliedPosition earlier = store_->applied();
  PutLarge(3, 6);
  const std::string database = Copy();
  Spoil(database, "point");
  ASSERT_EQ(Salvage({database}, 3), absl::OkStatus());
  EXPECT_TRUE(loss_.has_damaged_meta);
  EXPECT_EQ(result_->applied(), earlier);
  EXPECT_THAT(WrongKeys(), ElementsAre("k3", "k4", "k5"));
  ASSERT_EQ(Salvage({database}), absl::OkStatus());
  EXPECT_FALSE(loss_.has_position || result_->bootstrapped());
  EXPECT_THAT(WrongKeys(), IsEmpty());
}

TEST_F(StateSalvageTest, DamageThatTheLogCoversCostsNothing) {
  PutLarge(0, 3);
  ASSERT_TRUE(store_->Flush().ok());
  const AppliedPosition earlier = store_->applied();
  PutLarge(3, 6);
  const std::string database = Copy();
  SpoilLarge(database, 4);
  ASSERT_EQ(Salvage({database}, 3), absl::OkStatus());
  EXPECT_TRUE(loss_.is_none());
  EXPECT_EQ(result_->applied(), earlier);
  EXPECT_THAT(WrongKeys(), ElementsAre("k3", "k4", "k5"));
  ASSERT_EQ(Salvage({database}, 2), absl::OkStatus());
  EXPECT_THAT(WrongKeys(), ElementsAre("k4"));
}

TEST_F(StateSalvageTest, AKeyThatGoesWithItsLeaseIsNamed) {
  Apply([](ApplyBatch& batch) { EXPECT_TRUE(batch.LeaseGrant(LeaseId(5), 60).ok()); });
  ASSERT_TRUE(store_->Flush().ok());
  Put("leased", "", 5);
  const std::string backup = Copy();
  const std::string database = CopyOf(backup);
  fs::remove(FilesOf(database, "MANIFEST").at(0));
  for (const fs::path& table : FilesOf(database, ".sst")) {
    if (ContentOf(table).find("lease/") != std::string::npos) fs::remove(table);
  }
  ASSERT_EQ(Salvage({database}), absl::OkStatus());
  EXPECT_THAT(loss_.missing_keys, ElementsAre("leased"));
  ASSERT_EQ(Salvage({database, backup}), absl::OkStatus());
  EXPECT_THAT(WrongKeys(), IsEmpty());
}

TEST_F(StateSalvageTest, ALostManifestCostsNoKeyAndLetsNoBackupBringOneBack) {
  PutLarge(0, 5);
  const std::string backup = Copy();
  Delete("k1");
  Put("k2", "later");
  Compact(8);
  CompactPhysically();
  const std::string database = Copy();
  fs::remove(FilesOf(database, "MANIFEST").at(0));
  ASSERT_EQ(Salvage({database, backup}), absl::OkStatus());
  EXPECT_THAT(WrongKeys(), IsEmpty());
  EXPECT_EQ(result_->applied(), store_->applied());
  EXPECT_FALSE(loss_.is_none());
}

TEST_F(StateSalvageTest, AnEditOfSeveralBlocksMakesAWholeManifest) {
  for (const size_t bytes : {1, 32761, 32762, 100000}) {
    const std::string manifest = ManifestOf(RandomText(bytes, bytes));
    EXPECT_EQ(ScanManifest(manifest).whole_bytes, manifest.size());
    EXPECT_EQ(manifest.size(), bytes + 7 * ((bytes + 32760) / 32761));
  }
}

class RandomSalvageTest : public StateSalvageTest, public ::testing::WithParamInterface<int> {
 protected:
  size_t Below(size_t end) { return random_() % end; }

  void Change() {
    const std::string key = absl::StrCat("k", Below(300));
    if (Below(4) == 0) {
      const Revision before = store_->current_revision();
      Delete(key);
      if (store_->current_revision() == before) return;
    } else {
      Put(key, RandomText(random_(), Below(10) == 0 ? 4000 : 150));
    }
    last_change_[key] = store_->current_revision();
  }

  void Damage(const std::string& database) {
    const std::vector<fs::path> files = FilesOf(database, Below(20) == 0 ? "MANIFEST" : ".sst");
    const fs::path& file = files.at(Below(files.size()));
    const size_t at = Below(fs::file_size(file));
    const size_t kind = Below(10);
    absl::StrAppend(&damages_, " ", kind, " at ", at, " of ", fs::file_size(file), " in ", file.string());
    if (kind == 0) {
      fs::remove(file);
    } else if (kind == 1) {
      fs::resize_file(file, at + 1);
    } else {
      FlipByte(file, at);
    }
  }

  bool IsReported(const std::string& key) const {
    const auto has_last_change = [&](const auto& range) {
      return range.first <= last_change_.at(key) && last_change_.at(key) <= range.second;
    };
    if (!loss_.has_position && last_change_.at(key) > loss_.last_revision) return true;
    // A lost removal brings back a record in a lost range, whose deletion has been compacted elsewhere.
    const bool is_back = Read(store_->View(), RangeOf(key)).kvs().empty();
    const int64_t revision = is_back ? Read(result_->View(), RangeOf(key)).kvs(0).mod_revision() : 0;
    const auto has_record = [&](const auto& range) {
      return range.first.value() <= revision && revision <= range.second.value();
    };
    return std::ranges::any_of(loss_.revisions, has_last_change) || std::ranges::any_of(loss_.revisions, has_record) ||
           std::ranges::count(loss_.revived_keys, key) > 0;
  }

  std::mt19937_64 random_{static_cast<uint64_t>(GetParam())};
  std::map<std::string, Revision> last_change_;
  std::string damages_;
};

TEST_P(RandomSalvageTest, EveryWrongKeyIsReported) {
  std::vector<std::string> copies;
  for (int round = 0; round < 6; ++round) {
    for (int i = 0; i < 250; ++i) Change();
    if (Below(2) == 0) Compact(store_->current_revision().value() - static_cast<int64_t>(Below(100)));
    if (Below(2) == 0) copies.push_back(Copy());
    if (Below(3) != 0) CompactPhysically();
    copies.push_back(Copy());
  }
  int complete = 0;
  for (int trial = 0; trial < 25; ++trial) {
    SCOPED_TRACE(absl::StrCat("trial ", trial));
    damages_.clear();
    std::vector<std::string> databases = {CopyOf(copies.back())};
    for (size_t i = Below(3); i > 0; --i) databases.push_back(CopyOf(copies[copies.size() - 1 - Below(3) * Below(3)]));
    Damage(databases.front());
    for (size_t i = Below(3); i > 0; --i) Damage(databases[Below(databases.size())]);
    const absl::Status status = Salvage(databases);
    ASSERT_EQ(status, absl::OkStatus());
    if (loss_.is_none()) ExpectNoLoss();
    complete += loss_.is_none() ? 1 : 0;
    for (const std::string& key : WrongKeys()) {
      ASSERT_TRUE(IsReported(key)) << key << " of revision " << last_change_.at(key) << "; lost are "
                                   << ::testing::PrintToString(loss_.revisions) << " after" << damages_;
    }
  }
  EXPECT_GT(complete, 0);
}

INSTANTIATE_TEST_SUITE_P(Seeds, RandomSalvageTest, ::testing::Values(1, 15, 18));

}  // namespace
}  // namespace keel::storage
