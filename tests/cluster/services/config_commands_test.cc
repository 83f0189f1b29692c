#include "absl/strings/str_cat.h"
#include "keel/config_watcher.h"
#include "records/release/writes.h"
#include "tests/cluster/services/keelctl_fixture.h"
#include "tests/support/eventually.h"
#include "tools/keelctl/config/records_commit.h"

namespace keel::test {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

TEST(StageSelectorTest, SelectsItsShareAndKeepsItWhenTheShareGrows) {
  int tenth = 0;
  for (int i = 0; i < 2000; ++i) {
    const records::ConfigInstance instance{.instance = absl::StrCat("host-", i)};
    if (!records::Selects({.percent = 10, .seed = "/c/"}, instance)) continue;
    ++tenth;
    EXPECT_TRUE(records::Selects({.percent = 11, .seed = "/c/"}, instance));
  }
  EXPECT_NEAR(tenth, 200, 40);
}

class ConfigTest : public KeelctlFixture {
 protected:
  using Watcher = ConfigWatcher<std::string>;

  std::vector<std::string> Apply(std::vector<std::string> more = {}) {
    more.insert(more.begin(), {"config", "apply", Path("conf"), "/c"});
    return more;
  }
  int64_t Revision() { return client_->kv().Get("any").value().header.revision; }
  // Opens a watcher of "/c/" whose value is a string of all "key=value" pairs.
  std::unique_ptr<Watcher> Watch(const ConfigOptions& options) {
    const auto parse = [](const PrefixView& keys) -> absl::StatusOr<std::string> {
      std::string text;
      for (const KeyValue& kv : keys) absl::StrAppend(&text, kv.key, "=", kv.value, " ");
      return text;
    };
    return Watcher::Open(*client_, "/c/", parse, nullptr, options).value();
  }
  std::string Seen(Watcher& watcher) {
    EXPECT_EQ(watcher.WaitUntil(Revision(), absl::Now() + absl::Minutes(1)), absl::OkStatus());
    return *watcher.value() + (watcher.is_staged() ? "staged" : "");
  }
};

TEST_F(ConfigTest, AppliesADirectoryInOneRevisionAndRollsItBackAfterACompaction) {
  WriteFile("conf/app.yaml", "workers: 4\n");
  WriteFile("conf/app.schema.json", R"({"properties":{"workers":{"minimum":1}}})");
  WriteFile("conf/old/blob", std::string("\0\xff", 2));
  Succeeds(Apply());
  EXPECT_THAT(Fails({"config", "rollback", "/c/"}), HasSubstr("no earlier release"));
  const int64_t first = Revision();
  EXPECT_THAT(Succeeds(Apply()), HasSubstr("nothing to change"));

  std::filesystem::remove_all(Path("conf/old"));
  WriteFile("conf/new", "");
  WriteFile("conf/app.yaml", "workers: 0\n");
  EXPECT_THAT(Fails(Apply()), HasSubstr("app.yaml does not match app.schema.json"));
  WriteFile("conf/app.yaml", "workers: 8\n");
  EXPECT_THAT(Succeeds(Apply({"--dry-run"})), HasSubstr("-workers: 4\n+workers: 8\n"));
  EXPECT_EQ(Revision(), first);
  Succeeds(Apply({"--if-revision", absl::StrCat(first)}));
  EXPECT_EQ(Revision(), first + 1);
  EXPECT_THAT(Keys("/c/"), ElementsAre("/c/app.yaml", "/c/new"));
  EXPECT_THAT(Fails(Apply({"--if-revision", absl::StrCat(first)})), HasSubstr("has changed since"));

  ASSERT_TRUE(client_->kv().Compact(first + 1).ok());
  EXPECT_THAT(Fails({"config", "rollback", "/c/", "--to-revision", absl::StrCat(first)}), HasSubstr("compacted"));
  Succeeds({"config", "rollback", "/c/"});
  EXPECT_THAT(Keys("/c/"), ElementsAre("/c/app.yaml", "/c/old/blob"));
  EXPECT_EQ(Value("/c/old/blob"), std::string("\0\xff", 2));
  Succeeds({"config", "rollback", "/c/", "--to-revision", absl::StrCat(first + 1)});
  EXPECT_EQ(Value("/c/app.yaml"), "workers: 8\n");
}

TEST_F(ConfigTest, ReadsFilesAsPeopleSaveThem) {
  WriteFile("conf/a.JSON", "\xef\xbb\xbf{}\r\n");
  for (const char* name : {"a.json~", ".a.json.swp", "#a.json#", "a.json.bak", ".git/config"})
    WriteFile(absl::StrCat("conf/", name), "{");
  WriteFile("elsewhere/b.yml", "b: 1");
  std::filesystem::create_symlink("../elsewhere", Path("conf/linked"));
  EXPECT_THAT(Ctl(Apply()).err, HasSubstr("skipped a.json~"));
  EXPECT_THAT(Keys("/c/"), ElementsAre("/c/a.JSON", "/c/linked/b.yml"));
  EXPECT_EQ(Value("/c/a.JSON"), "{}\r\n");

  const auto refusal_of = [&](const std::string& name) {
    std::string error = Fails(Apply());
    std::filesystem::remove(Path("conf/" + name));
    return error;
  };
  WriteFile("conf/wide.json", std::string("\xff\xfe{\0}\0", 6));
  EXPECT_THAT(refusal_of("wide.json"), HasSubstr("save the file as UTF-8"));
  WriteFile("conf/typo.schema.json", "{}");
  EXPECT_THAT(refusal_of("typo.schema.json"), HasSubstr("applies to no"));
  WriteFile("conf/schema.json", R"({"type":"array"})");
  EXPECT_THAT(refusal_of("schema.json"), HasSubstr("a.JSON does not match schema.json"));
  std::filesystem::create_symlink(".", Path("conf/loop"));
  EXPECT_THAT(refusal_of("loop"), HasSubstr("leads back"));
  std::filesystem::create_symlink("nowhere", Path("conf/dangling"));
  EXPECT_THAT(refusal_of("dangling"), HasSubstr("No such file"));
}

TEST_F(ConfigTest, UsesASchemaWrittenInYamlAndSaysWhatItLeavesUnchecked) {
  WriteFile("conf/app.schema.yml", "properties: {workers: {type: integer, maximun: 3}}");
  WriteFile("conf/app.yaml", "workers: many");
  EXPECT_THAT(Fails(Apply()), HasSubstr("does not match app.schema.yml"));
  WriteFile("conf/app.yaml", "workers: 4");
  EXPECT_THAT(Ctl(Apply()).err, HasSubstr("not checked: app.schema.yml: \"maximun\""));
  EXPECT_THAT(Keys("/c/"), ElementsAre("/c/app.yaml"));
}

TEST_F(ConfigTest, PromotionAndRollbackKeepLaterEdits) {
  for (const bool compacts : {false, true}) {
    const auto edit = [&](const char* key, const char* value) {
      Succeeds({"put", key, value});
      if (compacts) Succeeds({"compaction", absl::StrCat(Revision())});
    };
    WriteFile("conf/a", "1");
    Succeeds(Apply());
    WriteFile("conf/a", "2");
    Succeeds(Apply({"--percent=10"}));
    edit("/c/a", "hotfix");
    EXPECT_THAT(Fails({"config", "promote", "/c/"}), HasSubstr("has edited /c/a since"));
    Succeeds({"config", "promote", "/c/", "--force"});
    edit("/c/by-hand", "x");
    Succeeds({"config", "rollback", "/c/"});
    EXPECT_EQ(Value("/c/a"), "hotfix");
    edit("/c/a", "second hotfix");
    EXPECT_THAT(Fails({"config", "rollback", "/c/"}), HasSubstr("has edited /c/a since"));
    Succeeds({"config", "rollback", "/c/", "--force"});
    EXPECT_EQ(Value("/c/a"), "2");
    EXPECT_EQ(Value("/c/by-hand"), "x");
  }
  Succeeds(Apply({"--percent=10"}));
  WriteFile("conf/a", "3");
  Succeeds(Apply({"--percent=10"}));
  Succeeds({"del", "/c/a"});
  EXPECT_THAT(Fails({"config", "promote", "/c/"}), HasSubstr("has edited /c/a since"));
}

TEST_F(ConfigTest, RefusesWhatWouldDeleteTooMuch) {
  WriteFile("conf/.hidden", "");
  EXPECT_THAT(Fails(Apply()), HasSubstr("holds no configuration file"));
  WriteFile("conf/a", "1");
  for (const char* prefix : {"", "/", "/keel"})
    EXPECT_THAT(Fails({"config", "apply", Path("conf"), prefix}), HasSubstr("prefix"));
  for (const char* percent : {"", "0", "101", "nan"})
    EXPECT_THAT(Fails(Apply({"--percent", percent})), HasSubstr("--percent"));
  ASSERT_TRUE(client_->kv().Put("/c/lock", "", {.lease = client_->leases().Grant(absl::Minutes(5)).value().id}).ok());
  EXPECT_THAT(Fails(Apply({"--force"})), HasSubstr("attached to a lease"));
  EXPECT_THAT(Keys(), ElementsAre("/c/lock"));
}

TEST_F(ConfigTest, ReleasesUpToTheLimitsOfATransaction) {
  for (int i = 0; i < 127; ++i) WriteFile(absl::StrCat("conf/", i), "1");
  Succeeds(Apply({"--percent=50"}));
  Succeeds({"config", "promote", "/c/"});
  WriteFile("conf/large", std::string(1600000, 'a'));
  EXPECT_THAT(Fails(Apply()), HasSubstr("bytes, and one transaction can take"));
  for (const char letter : {'a', 'b'}) {
    WriteFile("conf/large", std::string(1550000, letter));
    Succeeds(Apply());
  }
  Succeeds({"config", "rollback", "/c/"});
  EXPECT_EQ(Value("/c/large").front(), 'a');
  ASSERT_TRUE(client_->kv().Compact(Revision()).ok());
  Succeeds({"config", "rollback", "/c/"});
  EXPECT_EQ(Value("/c/large").front(), 'b');
}

TEST_F(ConfigTest, AReleaseFailsAfterAnyConcurrentChange) {
  Kv& kv = client_->kv();
  for (const Op& change :
       std::vector<Op>{Put("/c/new", ""), Put("/c/a", "2"), Delete("/c/a"), Put("/keel/config/staged//c/a", ""),
                       Delete("/keel/config/staged//c/a"), Put(release::HeadKey("/c/"), "")}) {
    const release::Commit commit = [&kv](const records::Txn& txn) { return ctl::CommitRecords(kv, txn); };
    const release::StoredConfig stored = release::ReadStoredConfig(commit, "/c/").value();
    const release::Writes writes = release::PlanWrites(stored, {.changes = {{"b", "1"}}}, {}).value();
    ASSERT_TRUE(kv.Commit(Txn().Then(change)).ok());
    EXPECT_EQ(release::Write(commit, stored, writes).status().code(), absl::StatusCode::kAborted);
  }
}

TEST_F(ConfigTest, WatchersFollowAStageToAllOrToNone) {
  WriteFile("conf/a", "1");
  WriteFile("conf/b", "1");
  Succeeds(Apply());
  const auto canary = Watch({.labels = {{"zone", "a"}, {"rack", "7"}}});
  const auto other = Watch({.instance = "other", .labels = {{"zone", "b"}}});
  const auto nameless = Watch({});
  const std::string before = "/c/a=1 /c/b=1 ";
  const std::string after = "/c/a=2 /c/c=2 ";
  std::filesystem::remove(Path("conf/b"));
  WriteFile("conf/a", "2");
  WriteFile("conf/c", "2");

  Succeeds(Apply({"--label", "zone=a"}));
  EXPECT_EQ(Seen(*canary), after + "staged");
  EXPECT_EQ(Seen(*Watch({.labels = {{"zone", "a"}}})), after + "staged");
  EXPECT_EQ(Seen(*other), before);
  EXPECT_THAT(Succeeds({"config", "status", "/c/"}), HasSubstr("staged for the instances with zone=a"));
  EXPECT_THAT(Fails({"config", "rollback", "/c/"}), HasSubstr("config abort"));
  Succeeds({"config", "abort", "/c/"});
  EXPECT_EQ(Seen(*canary), before);
  EXPECT_THAT(Fails({"config", "promote", "/c/"}), HasSubstr("is staged"));

  Succeeds(Apply({"--percent", "100"}));
  EXPECT_EQ(Seen(*canary), after + "staged");
  EXPECT_EQ(Seen(*other), after + "staged");
  EXPECT_EQ(Seen(*nameless), before);
  Succeeds({"config", "promote", "/c/"});
  for (Watcher* watcher : {canary.get(), other.get(), nameless.get()}) EXPECT_EQ(Seen(*watcher), after);
  EXPECT_EQ(canary->history().size(), 4U);  // The canary saw no other value during the promotion, not even briefly.
  EXPECT_EQ(other->history().size(), 2U);
  EXPECT_THAT(Keys("/keel/config/staged/"), IsEmpty());
  Succeeds({"config", "rollback", "/c/"});
  EXPECT_EQ(Seen(*canary), before);
}

TEST_F(ConfigTest, AWatcherReportsWhatItsParserAcceptsAndRefuses) {
  WriteFile("conf/a", "1");
  std::filesystem::permissions(Path("conf/a"),
                               std::filesystem::perms::owner_all);  // The parser must not see the modes.
  Succeeds(Apply());
  const auto parse = [](const PrefixView& keys) -> absl::StatusOr<std::string> {
    if (keys.begin()->value == "bad") return absl::InvalidArgumentError("not a number");
    return keys.begin()->value;
  };
  EXPECT_FALSE(Watcher::Open(*client_, "/c/", parse, nullptr, {.report = true}).ok());
  auto watcher = Watcher::Open(*client_, "/c/", parse, nullptr, {.instance = "w", .report = true}).value();
  ASSERT_TRUE(Eventually([&] { return !Keys("/keel/config/instances/").empty(); }));
  WriteFile("conf/a", "2");
  Succeeds(Apply({"--percent=100", "--auto", "--healthy-for=0"}));
  WriteFile("conf/a", "bad");
  EXPECT_THAT(Fails(Apply({"--percent=100", "--auto"})), HasSubstr("w refused it: not a number"));
  EXPECT_EQ(Seen(*watcher), "2");
  EXPECT_EQ(watcher->report_status(), absl::OkStatus());
  watcher = nullptr;
  EXPECT_THAT(Keys("/keel/config/instances/"), IsEmpty());
}

TEST_F(ConfigTest, TheDocumentedPermissionsAreEnough) {
  LimitUserTo({"/c/", "/keel/config/staged//c/", "/keel/config/previous//c/"});
  WriteFile("conf/a", "1");
  Succeeds(Apply({"--user=app:pw"}));
  WriteFile("conf/a", "2");
  Succeeds(Apply({"--user=app:pw", "--percent=5"}));
  Succeeds({"--user=app:pw", "config", "promote", "/c/"});
  Succeeds({"--user=app:pw", "config", "rollback", "/c/"});
  EXPECT_THAT(Fails({"--user=app:pw", "config", "status", "/d/"}), HasSubstr("/keel/config/staged//d/"));
}

}  // namespace
}  // namespace keel::test
