#include <gtest/gtest.h>

#include "absl/strings/str_cat.h"
#include "tools/keelctl/namespaces/namespace_text.h"
#include "tools/keelctl/namespaces/top_namespaces.h"

namespace keel::ctl {
namespace {

TEST(NamespaceTextTest, SizesHaveDecimalOrBinaryUnits) {
  const std::pair<const char*, int64_t> sizes[] = {
      {"0", 0}, {"9223372036854775807", INT64_MAX}, {"7B", 7}, {"10kB", 10000}, {"2m", 2000000}, {"1.5GiB", 3 << 29}};
  for (const auto& [text, bytes] : sizes) EXPECT_EQ(ParseByteSize(text), bytes) << text;
  for (const char* text : {"", "GB", "-1", "1.5", "1e3", "1 GB", "1GBs", "1..2k", "99999999999TB", "0.0001kB"}) {
    EXPECT_EQ(ParseByteSize(text), std::nullopt) << text;
  }
}

TEST(NamespaceTextTest, OnlyAFullNamespaceShowsAHundredPercent) {
  EXPECT_EQ(CountAgainstLimit(999, 1000), "999 of 1000 (99%)");
  EXPECT_EQ(CountAgainstLimit(1000, 1000), "1000 of 1000 (100%)");
  EXPECT_EQ(CountAgainstLimit(1001, 1000), "1001 of 1000 (101%)");
  EXPECT_EQ(CountAgainstLimit(5, 0), "5");
}

// Returns metrics of three namespaces: "big/" has the most keys, "full/" is nearest to a limit, and "busy/" gets the
// requests.
MemberSample NamespaceSample(int second, int requests, int refused) {
  return {.endpoint = "",
          .taken = absl::FromUnixSeconds(second),
          .metrics = MetricsPage::Parse(absl::StrCat(
              R"(keel_namespace_keys{prefix="big/"} 500
keel_namespace_keys{prefix="full/"} 9
keel_namespace_keys{prefix="busy/"} 1
keel_namespace_limit{limit="keys",prefix="full/"} 10
keel_namespace_limit{limit="requests",prefix="busy/"} 100
keel_namespace_requests_total{prefix="busy/"} )",
              requests, "\n", R"(keel_namespace_refused_total{limit="requests",prefix="busy/"} )", refused, "\n"))};
}

TEST(TopNamespacesTest, RatesAreThoseOfTheBusiestMemberAndRowsAreSorted) {
  const std::vector<MemberSample> before = {NamespaceSample(0, 0, 0), NamespaceSample(0, 1000, 0), MemberSample()};
  const std::vector<MemberSample> now = {NamespaceSample(2, 100, 20), NamespaceSample(2, 1040, 10), MemberSample()};
  const auto order = [&](const char* by) {
    std::string prefixes;
    for (const NamespaceRow& row : NamespaceRows(before, now, by)) prefixes += row.prefix;
    return prefixes;
  };
  EXPECT_EQ(order("limit"), "full/busy/big/");
  EXPECT_EQ(order("keys"), "big/full/busy/");
  EXPECT_EQ(order("requests"), "busy/big/full/");
  const NamespaceRow busy = NamespaceRows(before, now, "refused").at(0);
  EXPECT_EQ(busy.uses[NamespaceRow::kRequests].used, 60);
  EXPECT_EQ(busy.refused_per_second, 15);
}

}  // namespace
}  // namespace keel::ctl
