// Input: two records, which are the headers `traceparent` and `tracestate`.

#include <re2/re2.h>

#include "absl/strings/escaping.h"
#include "base/check.h"
#include "server/frontend/etcd/trace/trace_context.h"
#include "tests/proof/fuzz/input.h"
#include "tests/proof/fuzz/target.h"

namespace keel::fuzz {
namespace traceparent_target {

bool Run(std::string_view input) {
  static const auto& sampled =
      *new RE2("(?s)([0-9a-f]{2})-([0-9a-f]{32})-([0-9a-f]{16})-[0-9a-f][13579bdf](-.*)?", RE2::Latin1);
  static const auto& printable = *new RE2("[ -~]{0,512}", RE2::Latin1);
  const std::vector<std::string> records = SplitRecords(input);
  std::string version, trace, span, rest;
  const bool is_sampled = RE2::FullMatch(records.front(), sampled, &version, &trace, &span, &rest) && version != "ff" &&
                          (version != "00" || rest.empty()) && trace != std::string(32, '0') &&
                          span != std::string(16, '0');

  server::RpcHeaders headers;
  headers.traceparent = records.front();
  headers.tracestate = records.back();
  Random random(1);
  const std::optional<server::TraceContext> context = server::SampleRequest(headers, /*per_million=*/0, &random);
  KEEL_CHECK_EQ(context.has_value(), is_sampled);
  if (!context.has_value()) return false;
  KEEL_CHECK_EQ(absl::BytesToHexString(context->trace_id), trace);
  KEEL_CHECK_EQ(absl::BytesToHexString(context->parent_span_id), span);
  KEEL_CHECK(context->state == (RE2::FullMatch(records.back(), printable) ? records.back() : ""));
  return true;
}

std::vector<std::string> Seeds() {
  return {JoinRecords({"00-0123456789abcdef0123456789abcdef-fedcba9876543210-01", "a=1,b=2"}),
          JoinRecords({"fe-00000000000000000000000000000001-0000000000000001-ff-more", std::string(512, 'x')})};
}

}  // namespace traceparent_target

Target TraceparentTarget() { return {"traceparent", &traceparent_target::Seeds, &traceparent_target::Run}; }

}  // namespace keel::fuzz
