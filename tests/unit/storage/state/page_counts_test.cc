// Tests the key counts of paginated reads when the keys have changed since the read's revision.

#include "storage/state/page_counts.h"

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "storage/state/keyspace_query.h"

namespace keel::storage {
namespace {

// A source of keys that were all created at revision 2. `counted` adds up how many keys it was asked to count.
class CountedKeys final : public VersionSource {
 public:
  explicit CountedKeys(int keys) {
    for (int i = 0; i < keys; ++i) {
      const IndexEntry entry{.mod = {Revision(2), i}, .create = Revision(2), .version = 1};
      index_.Set(absl::StrCat("k", 100000 + i), entry, Lineage());
    }
  }

  std::optional<IndexEntry> Latest(std::string_view key) const override { return index_.Find(key); }
  bool ReadEntries(const KeyInterval& interval, std::optional<std::string_view> after, Revision at, size_t entries_max,
                   EntryChunk* chunk) const override {
    return index_.Read(interval, after, at, entries_max, chunk);
  }
  bool Count(const KeyInterval& interval, Revision at, IndexCount* count) const override {
    const bool done = index_.Count(interval, at, SIZE_MAX, count);
    counted += count->live;
    return done;
  }
  absl::StatusOr<Record> Load(ChangeId /*change*/, Caching /*caching*/) const override {
    return absl::UnimplementedError("only keys are listed");
  }
  absl::Status LoadMany(const std::vector<ChangeId>& /*changes*/, Caching /*caching*/,
                        std::vector<Record>* /*records*/) const override {
    return absl::UnimplementedError("only keys are listed");
  }

  mutable int64_t counted = 0;

 private:
  KeyIndex index_;
};

class DiscardingSink final : public RangeSink {
 public:
  bool Add(std::string_view /*pair*/) override { return true; }
  bool Hold(size_t /*bytes*/) override { return true; }
};

TEST(PageCountsTest, AListCountsEachKeyAtMostTwice) {
  constexpr int kKeys = 5000;
  constexpr int kPage = 50;
  const CountedKeys source(kKeys);
  PageCounts counts;
  const KeyspaceQuery query(source, Revision(3), Revision(1), &counts);
  etcdserverpb::RangeRequest page;
  page.set_range_end("l");
  page.set_limit(kPage);
  page.set_revision(2);
  page.set_keys_only(true);
  for (int first = 0; first < kKeys; first += kPage) {
    page.set_key(absl::StrCat("k", 100000 + first));
    DiscardingSink sink;
    const absl::StatusOr<RangeTotals> totals = query.ReadRange(page, &sink);
    ASSERT_TRUE(totals.ok()) << totals.status();
    EXPECT_EQ(totals->count, kKeys - first);
  }
  EXPECT_LE(source.counted, 2 * kKeys);
}

TEST(PageCountsTest, KeysBeforeThePageAreNotCountedWhereTheyMayBeCompacted) {
  const CountedKeys source(100);
  PageCounts counts;
  // Cache a count that includes 400 keys which a namespace's compaction has since removed.
  counts.Remember(IntervalOf("a", "l"), Revision(2), 500);
  etcdserverpb::RangeRequest page;
  page.set_key("k");
  page.set_range_end("l");
  page.set_limit(10);
  page.set_revision(2);
  page.set_keys_only(true);
  DiscardingSink sink;
  const auto totals = KeyspaceQuery(source, Revision(4), Revision(1), &counts, Revision(3)).ReadRange(page, &sink);
  ASSERT_TRUE(totals.ok()) << totals.status();
  EXPECT_EQ(totals->count, 100);
}

TEST(PageCountsTest, ACountServesOnlyLaterPagesOfItsOwnList) {
  PageCounts counts;
  const auto known = [&](const KeyInterval& interval, int64_t at) {
    return counts.Find(interval, Revision(at)).value_or(PageCounts::Known{.count = -1}).count;
  };
  counts.Remember(IntervalOf("b", "x"), Revision(5), 20);
  counts.Remember(IntervalOf("d", "x"), Revision(5), 10);
  EXPECT_EQ(known(IntervalOf("a", "x"), 5), -1);
  EXPECT_EQ(known(IntervalOf("c", "x"), 5), 20);
  EXPECT_EQ(known(IntervalOf("e", "x"), 5), 10);
  EXPECT_EQ(known(IntervalOf("e", "x"), 6), -1);
  EXPECT_EQ(known(IntervalOf("e", "y"), 5), -1);
  EXPECT_EQ(known({.first = "e", .unbounded = true}, 5), -1);
}

}  // namespace
}  // namespace keel::storage
