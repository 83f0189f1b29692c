// Tests how commands are applied under namespaces, and which maintenance commands the leader proposes.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "absl/strings/str_cat.h"
#include "base/clock.h"
#include "server/store/watch/watch_hub.h"
#include "server/upkeep/namespace_upkeep.h"
#include "storage/state/engine.h"
#include "storage/state/meta_codec.h"
#include "tests/cluster/namespaces/replica.h"
#include "tests/support/message_text.h"

namespace keel::server {
namespace {

using ::testing::HasSubstr;

class NamespaceStateTest : public ::testing::Test {
 protected:
  std::string Set(const std::string& fields) {
    return replica_.Run("namespace_change{count_keys:100 set{" + fields + "}}");
  }
  std::string Put(const std::string& key, const std::string& value) {
    return replica_.Run("put{key:'" + key + "' value:'" + value + "'}");
  }
  // Applies the namespace maintenance command that is due, and returns it as text. Returns "" if none is due.
  std::string Upkeep(bool is_leader = true) {
    const std::optional<command::NamespaceChange> change = upkeep_.Poll(clock_.Now(), is_leader);
    if (!change.has_value()) return "";
    EXPECT_EQ(replica_.Run("namespace_change{" + MessageLine(*change) + "}"), "ok");
    upkeep_.Applied(*change);
    return MessageLine(*change);
  }
  // Returns the format number that version 0.1 would find on disk.
  uint32_t StoredFormat() {
    const std::string dir = absl::StrCat("copy-", replica_.store().applied().index);
    KEEL_CHECK_OK(replica_.store().Checkpoint(dir));
    const auto engine = medium_->OpenEngine(dir, {}, std::make_shared<storage::FlushSignal>());
    KEEL_CHECK_OK(engine);
    return storage::DecodeFormat((*engine)->GetMeta(storage::kFormatKey).value().value_or("")).value_or(0);
  }

  ManualClock clock_;
  const std::shared_ptr<storage::MemoryMedium> medium_ = std::make_shared<storage::MemoryMedium>();
  Replica replica_{{.dir = "state", .medium = medium_}};
  NamespaceUpkeep upkeep_{&replica_.store()};
};

TEST_F(NamespaceStateTest, BadDefinitionsAreRefusedAndLeaveNothing) {
  ASSERT_EQ(Set("prefix:'/a/b/'"), "ok");
  const std::pair<std::string, const char*> cases[] = {
      {"", "prefix must be 1 to 256 bytes"},
      {"prefix:'" + std::string(257, 'x') + "'", "prefix must be"},
      {R"(prefix:'x\377')", "prefix must be"},
      {R"(prefix:'x\n')", "prefix must be"},
      {"prefix:'x' owner:'ann'", "user:NAME or role:NAME"},
      {"prefix:'x' owner:'role:'", "user:NAME or role:NAME"},
      {"prefix:'x' max_bytes:-1", "limit of bytes must be between 0 and"},
      {"prefix:'x' requests_per_second:1000000001", "not 1000000001"},
      {"prefix:'x' history_seconds:9223372036854775807", "history in seconds"},
      {"prefix:'/a/'", R"("/a/" would overlap namespace "/a/b/")"},
      {"prefix:'/a/b/c'", R"("/a/b/c" would overlap namespace "/a/b/")"}};
  for (const auto& [fields, error] : cases) EXPECT_THAT(Set(fields), HasSubstr(error)) << fields;
  EXPECT_EQ(replica_.Run("namespace_change{remove:'/a/'}"), R"(keel: there is no namespace "/a/")");
  EXPECT_EQ(replica_.store().namespaces()->all().size(), 1u);
  EXPECT_EQ(Set("prefix:'/a/b0'"), "ok");
}

TEST_F(NamespaceStateTest, ALimitBelowPresentUseKeepsEverythingAndAcceptsWhatDoesNotGrow) {
  for (const char* key : {"n/1", "n/2", "n/3"}) Put(key, "1234567");
  ASSERT_EQ(Set("prefix:'n/' owner:'role:app' max_bytes:10"), "ok");
  EXPECT_EQ(replica_.Use("n/"), "30/3");
  EXPECT_EQ(Put("n/1", "12345678"),
            "keel: namespace \"n/\" (owner role:app) would exceed its limit of 10 bytes by 21; "
            "delete keys or have the limit raised");
  EXPECT_EQ(Put("n/1", "7654321"), "ok");
  EXPECT_EQ(replica_.Run("txn{success{request_put{key:'n/4' value:'1'}} success{request_delete_range{key:'n/2'}}}"),
            "ok");
  EXPECT_EQ(replica_.Use("n/"), "24/3");

  const storage::Revision before = replica_.store().current_revision();
  EXPECT_THAT(replica_.Run("txn{success{request_put{key:'other'}} success{request_put{key:'n/5'}}}"),
              HasSubstr("10 bytes by 17"));
  EXPECT_EQ(replica_.store().current_revision(), before);
}

TEST_F(NamespaceStateTest, SizesAreExactInAStateWhoseRecordsHaveNoPlaces) {
  // Write a state in format 1, with two versions of one key in separate records.
  {
    const auto engine = medium_->OpenEngine("old", {}, std::make_shared<storage::FlushSignal>());
    ASSERT_TRUE(engine.ok());
    const std::unique_ptr<storage::EngineBatch> batch = (*engine)->NewBatch();
    storage::Record record;
    for (const int64_t version : {1, 2}) {
      const storage::ChangeId change{.revision = storage::Revision(version + 1)};
      record.kv = storage::ShareKeyValue(
          {.key = "n/k", .create = storage::Revision(2), .mod = change.revision, .version = version, .value = "12345"});
      std::string stored;
      storage::AppendRecord(record, &stored);
      batch->PutStored(storage::EncodeRecordKey(change), stored);
      record = {.previous = change, .previous_bytes = StoredBytes(record), .lineage = {.depth = 1}, .kv = {}};
    }
    batch->PutMeta(storage::kFormatKey, storage::EncodeFormat(storage::kFormatWithoutRuns));
    batch->PutMeta(storage::kPointKey, storage::EncodePoint({.applied = {2, 1}, .current = storage::Revision(3)}));
    ASSERT_TRUE((*engine)->Write(batch.get()).ok());
    ASSERT_TRUE((*engine)->Flush().ok());
  }
  ASSERT_EQ(replica_.store().Install("old"), absl::OkStatus());
  ASSERT_EQ(Set("prefix:'n/'"), "ok");
  EXPECT_EQ(replica_.Use("n/"), "8/1");
  for (const std::string value : {"1", "123", ""}) {
    replica_.Restart();
    Put("n/k", value);
    EXPECT_EQ(replica_.Use("n/"), absl::StrCat(3 + value.size(), "/1"));
  }
}

// Requests skip permission and rate-limit checks while may_have_rules() is false.
TEST(MayHaveRulesTest, TurnsTrueByACommandARestartOrASnapshot) {
  for (const char* command :
       {"namespace_change{count_keys:100 set{prefix:'n/'}}", "auth{operation:ADD_ROLE role:'r'}"}) {
    SCOPED_TRACE(command);
    const auto medium = std::make_shared<storage::MemoryMedium>();
    Replica first({.dir = "first", .medium = medium});
    ASSERT_EQ(first.Run("put{key:'n/k'}"), "ok");
    first.Restart();
    EXPECT_FALSE(first.store().may_have_rules());
    ASSERT_EQ(first.Run(command), "ok");
    EXPECT_TRUE(first.store().may_have_rules());
    first.Restart();
    EXPECT_TRUE(first.store().may_have_rules());

    Replica second({.dir = "second", .medium = medium});
    ASSERT_TRUE(first.store().Checkpoint("snapshot").ok());
    ASSERT_EQ(second.store().Install("snapshot"), absl::OkStatus());
    EXPECT_TRUE(second.store().may_have_rules());
  }
}

TEST_F(NamespaceStateTest, ADowngradeWaitsForNamespacesAndTheirCompactions) {
  const std::string downgrade = "internal:true lease_checkpoint{} version_change{downgrade_target:1}";
  for (const char* value : {"1", "2", "3"}) Put("n/k", value);
  EXPECT_EQ(StoredFormat(), 2u);
  Set("prefix:'n/' history_seconds:5");
  EXPECT_EQ(StoredFormat(), 3u);
  replica_.Run("namespace_change{compaction{history_seconds:5 revision:4}}");
  replica_.CompactPhysically();
  EXPECT_THAT(replica_.Run(downgrade), HasSubstr("remove all namespaces"));
  replica_.Run("namespace_change{remove:'n/'}");
  EXPECT_THAT(replica_.Run("txn{success{request_range{key:'n/k' revision:3}}}"), HasSubstr("has been compacted"));
  EXPECT_THAT(replica_.Run(downgrade), HasSubstr("compact to revision 4"));
  EXPECT_EQ(StoredFormat(), 3u);
  replica_.Run("compaction{revision:4}");
  EXPECT_EQ(replica_.Run(downgrade), "ok");
  EXPECT_EQ(StoredFormat(), 2u);
  ASSERT_TRUE(replica_.store().FlushForDowngrade().ok());
  EXPECT_EQ(replica_.store().compacted_physically(), storage::Revision(4));
}

TEST_F(NamespaceStateTest, WatchersMeetTheCompactRevisionOfTheirOwnKeys) {
  Set("prefix:'n/' history_seconds:5");
  for (const char* key : {"n/k", "other", "n/k", "other", "n/k"}) Put(key, "v");  // Revisions 2 to 6.
  replica_.Run("namespace_change{compaction{history_seconds:5 revision:6}}");
  replica_.CompactPhysically();
  SimulatedScheduler scheduler(&clock_);
  const auto hub = WatchHub::Create({.scheduler = &scheduler}, &replica_.store(), &clock_);
  hub->Start();
  const auto watch = [&](const char* key, const char* range_end, int64_t from) {
    const std::unique_ptr<WatchStream> stream = hub->OpenStream([] {});
    etcdserverpb::WatchCreateRequest request;
    request.set_key(key);
    request.set_range_end(range_end);
    request.set_start_revision(from);
    request.set_prev_kv(true);
    stream->Create(request);
    while (scheduler.RunReady()) continue;
    std::string seen;
    for (etcdserverpb::WatchResponse response; stream->Next(&response);) {
      for (const auto& event : response.events()) {
        absl::StrAppend(&seen, event.kv().mod_revision(), event.has_prev_kv() ? "+prev " : " ");
      }
      if (response.canceled()) absl::StrAppend(&seen, "compacted at ", response.compact_revision());
    }
    return seen;
  };
  EXPECT_EQ(watch("other", "", 2), "3 5+prev ");
  EXPECT_EQ(watch("n/k", "", 5), "compacted at 6");
  EXPECT_EQ(watch("a", "z", 2), "compacted at 6");
  EXPECT_EQ(watch("n/", "n0", 6), "6 ");
}

TEST_F(NamespaceStateTest, TheLeaderCountsExistingKeysStepByStep) {
  std::vector<command::Command> puts(5000);
  for (size_t i = 0; i < puts.size(); ++i) puts[i].mutable_put()->set_key(absl::StrCat("n/", 1000 + i));
  replica_.Apply(puts);
  Set("prefix:'n/' max_keys:1");
  EXPECT_EQ(replica_.Use("n/"), "600/100");
  EXPECT_EQ(Upkeep(/*is_leader=*/false), "");
  int steps = 0;
  while (!Upkeep().empty()) ++steps;
  EXPECT_EQ(steps, 3);
  EXPECT_EQ(replica_.Use("n/"), "30000/5000");
  EXPECT_THAT(Put("n/more", ""), HasSubstr("limit of 1 keys by 5000"));
}

TEST_F(NamespaceStateTest, HistoryIsKeptForAtLeastItsTimeAndAtMostAboutTwice) {
  Set("prefix:'short/' history_seconds:10");
  Set("prefix:'long/' history_seconds:60");
  for (int64_t second = 0; second < 200; ++second, clock_.Advance(absl::Seconds(1))) {
    Put("k", "");
    while (!Upkeep().empty()) continue;
    const int64_t now = replica_.store().current_revision().value();
    for (const auto& [key, seconds] : {std::pair("short/k", 10), std::pair("long/k", 60)}) {
      const int64_t compacted = replica_.store().compact_revisions().Of(storage::IntervalOf(key, {})).value();
      ASSERT_TRUE(compacted < 0 || now - compacted >= seconds) << key << " at " << second;
      ASSERT_LE(now - compacted, seconds * 22 / 10) << key << " at " << second;
    }
  }
  EXPECT_EQ(replica_.store().compact_revision(), storage::Revision(-1));
}

}  // namespace
}  // namespace keel::server
