#include "server/frontend/etcd/trace/trace_context.h"

#include <gtest/gtest.h>

#include <string>

#include "absl/strings/escaping.h"

namespace keel::server {
namespace {

constexpr int64_t kAlways = 1000000;
const std::string kIds = "0123456789abcdef0123456789abcdef-00112233445566ff";

// Returns the sampling decision: "unsampled", "new", or the ids and state of the trace that the request continues.
std::string Sample(const std::string& traceparent, int64_t per_million, const std::string& tracestate = "") {
  RpcHeaders headers;
  headers.AddMetadata("traceparent", traceparent);
  headers.AddMetadata("tracestate", tracestate);
  Random random(1);
  const std::optional<TraceContext> context = SampleRequest(headers, per_million, &random);
  if (!context.has_value()) return "unsampled";
  if (context->trace_id.empty()) return "new" + context->state;
  return absl::BytesToHexString(context->trace_id) + "-" + absl::BytesToHexString(context->parent_span_id) +
         context->state;
}

TEST(TraceContextTest, TheParentDecidesWhateverTheRate) {
  EXPECT_EQ(Sample("00-" + kIds + "-01", 0), kIds);
  EXPECT_EQ(Sample("00-" + kIds + "-03", 0), kIds);
  EXPECT_EQ(Sample("01-" + kIds + "-01-of-a-later-version", 0), kIds);
  EXPECT_EQ(Sample("00-" + kIds + "-00", kAlways), "unsampled");
  EXPECT_EQ(Sample("00-" + kIds + "-02", kAlways), "unsampled");
}

TEST(TraceContextTest, AMalformedParentCountsAsNone) {
  const std::string kMalformed[] = {
      "",
      "00-" + kIds,
      "00-" + kIds + "-1",
      "00-" + kIds + "-01-",
      "00-" + kIds + "-0g",
      "01-" + kIds + "-01x",
      "ff-" + kIds + "-01",
      "00_" + kIds + "-01",
      "00-0123456789ABCDEF0123456789abcdef-00112233445566ff-01",
      "00-00000000000000000000000000000000-00112233445566ff-01",
      "00-0123456789abcdef0123456789abcdef-0000000000000000-01",
  };
  for (const std::string& header : kMalformed) {
    EXPECT_EQ(Sample(header, 0), "unsampled") << header;
    EXPECT_EQ(Sample(header, kAlways, "a=b"), "new") << header;
  }
}

TEST(TraceContextTest, TheStateIsKeptIfItIsShortAndPrintable) {
  const std::string parent = "00-" + kIds + "-01";
  EXPECT_EQ(Sample(parent, 0, "a=b, c=d"), kIds + "a=b, c=d");
  EXPECT_EQ(Sample(parent, 0, "a=\xff"), kIds);
  EXPECT_EQ(Sample(parent, 0, std::string(513, 'a')), kIds);
}

TEST(TraceContextTest, TheRateIsPerMillion) {
  Random random(1);
  const RpcHeaders headers;
  int sampled = 0;
  for (int i = 0; i < 100000; ++i) sampled += SampleRequest(headers, 20000, &random).has_value();
  EXPECT_NEAR(sampled, 2000, 200);
}

}  // namespace
}  // namespace keel::server
