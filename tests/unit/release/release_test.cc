#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "records/release/file_rules.h"
#include "records/release/rollout.h"
#include "records/release/writes.h"

namespace keel::release {
namespace {

using ::testing::ElementsAre;

TEST(RolloutTest, JudgesTheReportsOfItsWave) {
  const Rollout rollout{.terms = {.healthy_for = absl::Seconds(10), .timeout = absl::Seconds(60)},
                        .staged_id = "new",
                        .selected = 1,
                        .counted_at = 1};
  const auto step = [&](int64_t created, int waited, int quiet) {
    const Fleet fleet{
        .instances = {{{.instance = "a", .running = "new"}, created}}, .selector = {}, .staged_id = "new"};
    return NextStep(rollout, fleet, {absl::Seconds(waited), absl::Seconds(quiet)});
  };
  EXPECT_FALSE(step(1, 64, 9).has_arrived);
  EXPECT_TRUE(step(1, 65, 10).has_arrived);
  EXPECT_EQ(step(1, 65, 10).rollout, rollout);
  EXPECT_EQ(step(2, 1, 0).rollout.reason, "an instance has ended or stopped reporting");
  EXPECT_EQ(step(1, 61, 0).rollout.reason, "the instances' reports still change after 1m");
}

TEST(ReleaseHistoryTest, DropsTheOldestButNeverTheReleaseInForce) {
  StoredConfig stored;
  stored.prefix = "/c/";
  for (int64_t n = 1; n <= 103; ++n)
    stored.history[n] = {.number = n, .state = n <= 3 ? kReleased : kAborted, .base = n - 1};
  stored.recorded = stored.history;
  const Writes writes = PlanWrites(stored, {.changes = {{"a", "1"}}, .selector = records::StageSelector()}, {}).value();
  std::vector<std::string> deleted;
  for (const records::Op& op : writes.txns.back().ops) {
    if (op.kind == records::Op::Kind::kDelete) deleted.push_back(op.key);
  }
  EXPECT_THAT(deleted,
              ElementsAre(EntryKey("/c/", 4), SavedPrefix("/c/", 4), EntryKey("/c/", 1), SavedPrefix("/c/", 1)));

  History large;
  for (int64_t n = 1; n <= 4; ++n) large[n] = {.number = n, .base = n - 1, .bytes = 20U << 20U};
  EXPECT_THAT(Surplus(large), ElementsAre(1));
}

TEST(ReleaseRecordsTest, EveryCutAndChangedByteIsReadOrRefused) {
  const Entry entry{.number = 7, .message = "why"};
  const records::ConfigReport report{.instance = "a", .labels = {{"zone", "b"}}};
  EXPECT_EQ(DecodeEntry(EncodeEntry(entry)), entry);
  EXPECT_EQ(records::EncodeReport(report),
            R"({"changing":false,"healthy":true,"instance":"a","labels":{"zone":"b"},"reads_kept":true,)"
            R"("reason":"","refused":"","restarts":false,"running":""})");
  const auto is_read = [](const std::string& text) {
    return DecodeEntry(text) || DecodeRollout(text) || records::DecodeReport(text) || records::DecodeFiles(text) ||
           NumberInHead(text, "") != 0;
  };
  for (const std::string& whole : {EncodeEntry(entry), EncodeRollout({}), records::EncodeReport(report),
                                   EncodeHead({{7, entry}}), records::EncodeFiles({{"a", "text"}})}) {
    EXPECT_TRUE(is_read(whole)) << whole;
    for (size_t i = 1; i < whole.size(); ++i) {
      EXPECT_FALSE(is_read(whole.substr(0, i))) << whole.substr(0, i);
      for (const char byte : "9-\"[:\xff") EXPECT_NO_THROW(is_read(std::string(whole).replace(i, 1, 1, byte)));
    }
  }
}

TEST(ReleaseFileRulesTest, FindingsHaveTheirLines) {
  const auto lines = [](const document::NamedText& file, absl::Duration time_max = absl::Minutes(1)) {
    const Files schemas = {{"schema.json", R"({"properties": {"ports": {"items": {"type": "integer"}}}})"}};
    std::vector<document::Finding> findings;
    std::set<std::string> unchecked;
    EXPECT_FALSE(CheckFile(file, {.schemas = schemas}, &unchecked, {time_max, &findings}).ok());
    std::vector<int> numbers(findings.size());
    std::ranges::transform(findings, numbers.begin(), &document::Finding::line);
    return numbers;
  };
  EXPECT_THAT(lines({"a.yaml", "ports: []\n---\nports:\n- x\n- 1\n- y\n"}), ElementsAre(4, 6));
  EXPECT_THAT(lines({"a.json", "{\n\t\"ports\": [1,\n\t\tnull]\n}"}), ElementsAre(3));
  EXPECT_THAT(lines({"a.yaml", "a: 1\na: 2"}), ElementsAre(2));
  EXPECT_THAT(lines({"a.json", std::string("{}\0x", 4)}), ElementsAre(0));
  EXPECT_THAT(lines({"a.json", "{}"}, -absl::Seconds(1)), ElementsAre(0));
}

}  // namespace
}  // namespace keel::release
