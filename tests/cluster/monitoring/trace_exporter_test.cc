#include "server/frontend/etcd/trace/trace_exporter.h"

#include <gmock/gmock.h>
#include <google/protobuf/text_format.h>
#include <gtest/gtest.h>

#include <memory>
#include <string>

#include "absl/strings/escaping.h"
#include "tests/cluster/end_to_end/fixture.h"
#include "tests/cluster/monitoring/fake_collector.h"

namespace keel::server {
namespace {

// The bytes were made by OpenTelemetry's own package opentelemetry-proto 1.46.2.
TEST(OtlpMessagesTest, HaveTheWireFormatOfOpenTelemetry) {
  otlp::ExportRequest request;
  ASSERT_TRUE(google::protobuf::TextFormat::ParseFromString(R"(
      resource_spans {
        resource { attributes { key: "a" value { string_value: "b" } } }
        scope_spans {
          scope { name: "c" version: "d" }
          spans { trace_id: "e" span_id: "f" trace_state: "g" parent_span_id: "h" name: "i" kind: SERVER
                  start_time_unix_nano: 1 end_time_unix_nano: 2 attributes { key: "j" value { int_value: 3 } }
                  status { message: "k" code: ERROR } }
          spans { kind: INTERNAL }
        }
      })",
                                                            &request));
  EXPECT_EQ(absl::BytesToHexString(request.SerializeAsString()),
            "0a4f0a0a0a080a016112030a016212410a060a016312016412330a01651201661a01672201682a01693002390100000000000000"
            "4102000000000000004a070a016a120218037a0512016b180212023001");
  otlp::ExportResponse response;
  ASSERT_TRUE(response.ParseFromString("\x0a\x07\x08\x03\x12\x03old"));
  EXPECT_EQ(response.partial_success().rejected_spans(), 3);
  EXPECT_EQ(response.partial_success().error_message(), "old");
}

TEST(OtlpEncodingTest, OnlyFaultsOfTheServerAreErrorsAndAnyFlagValueStaysParseable) {
  std::vector<SampledRequest> requests(2);
  requests[0].report.code = absl::StatusCode::kUnavailable;
  requests[0].report.error = "etcdserver: request timed out";
  requests[0].report.client_address = "[::1]:4711";
  requests[1].report.code = absl::StatusCode::kPermissionDenied;
  Random ids(1);
  otlp::ExportRequest decoded;
  ASSERT_TRUE(decoded.ParseFromString(EncodeSpans({.service_name = "\xff"}, requests, absl::Seconds(5), &ids)));
  EXPECT_EQ(test::AttributeOf(decoded.resource_spans(0).resource().attributes(), "service.name"), R"(\xff)");
  const auto& spans = decoded.resource_spans(0).scope_spans(0).spans();
  ASSERT_EQ(spans.size(), 2);
  EXPECT_EQ(spans[0].status().code(), otlp::Span::Status::ERROR);
  EXPECT_EQ(spans[0].status().message(), "etcdserver: request timed out");
  EXPECT_EQ(spans[0].start_time_unix_nano(), 5000000000u);
  EXPECT_EQ(test::AttributeOf(spans[0].attributes(), "client.address"), "::1");
  EXPECT_EQ(test::AttributeOf(spans[0].attributes(), "client.port"), "4711");
  EXPECT_FALSE(spans[1].has_status());
  EXPECT_EQ(test::AttributeOf(spans[1].attributes(), "rpc.grpc.status_code"), "7");
  EXPECT_EQ(spans[0].trace_id().size(), 16u);
  EXPECT_NE(spans[0].trace_id(), spans[1].trace_id());
}

class TraceExporterTest : public test::ClusterTest {
 protected:
  void Start() { exporter_ = TraceExporter::Start(options_, &counters_); }

  // Offers `requests` traced requests to the exporter, and returns how many fit into its queue.
  int Add(int requests) {
    int reported = 0;
    for (int i = 0; i < requests; ++i) {
      exporter_->Add([&] {
        ++reported;
        return SampledRequest();
      });
    }
    return reported;
  }

  test::FakeCollector collector_;
  // The one-hour timers never fire. A test that needs such a timer shortens it.
  TraceExporter::Options options_{.collector = *ParseEndpoint(collector_.address()),
                                  .resource = {},
                                  .queue_max = 10,
                                  .batch_max = 3,
                                  .batch_delay = absl::Hours(1),
                                  .export_timeout = absl::Hours(1),
                                  .retry_delay = absl::Milliseconds(1),
                                  .stop_timeout = absl::Hours(1)};
  TraceCounters counters_;
  std::unique_ptr<TraceExporter> exporter_;
};

TEST_F(TraceExporterTest, SendsFullBatchesAtOnceAndTheRestAtTheStop) {
  Start();
  Add(7);
  ASSERT_TRUE(Eventually([&] { return counters_.exported == 6; }));
  EXPECT_EQ(collector_.calls(), 2u);
  exporter_->Stop();
  EXPECT_EQ(counters_.exported, 7u);
  EXPECT_EQ(collector_.spans().size(), 7u);
}

TEST_F(TraceExporterTest, RetriesOnlyWhatOtlpCallsRetryableAndOnlyThreeTimes) {
  using enum grpc::StatusCode;
  collector_.AnswerWith({{UNAVAILABLE},
                         {UNAVAILABLE},
                         {OK, 2},             // The first batch succeeds at its third attempt.
                         {INVALID_ARGUMENT},  // The second batch fails without a retry.
                         {UNAVAILABLE},
                         {UNAVAILABLE},
                         {UNAVAILABLE}});  // The third batch fails all three attempts.
  Start();
  Add(9);
  ASSERT_TRUE(Eventually([&] { return counters_.dropped_export_failed == 6; }));
  EXPECT_EQ(counters_.exported, 3u);
  EXPECT_EQ(counters_.spans_rejected, 2u);
  EXPECT_EQ(collector_.calls(), 7u);
}

TEST_F(TraceExporterTest, ASilentCollectorHoldsUpNeitherRequestsNorTheStop) {
  collector_.AnswerWith({{.never = true}});
  options_.stop_timeout = absl::Milliseconds(10);
  Start();
  Add(3);
  ASSERT_TRUE(Eventually([&] { return collector_.calls() == 1; }));
  EXPECT_EQ(Add(1000), 10);
  EXPECT_EQ(counters_.dropped_queue_full, 990u);
  exporter_->Stop();
  EXPECT_EQ(counters_.dropped_export_failed, 13u);
  EXPECT_EQ(counters_.exported, 0u);
}

TEST_F(TraceExporterTest, AnExportThatTimesOutIsTriedAgain) {
  collector_.AnswerWith({{.never = true}});
  options_.export_timeout = absl::Milliseconds(300);
  options_.attempts_max = 1000;
  Start();
  Add(3);
  ASSERT_TRUE(Eventually([&] { return counters_.exported == 3; }));
  EXPECT_GE(collector_.calls(), 2u);
}

TEST_F(TraceExporterTest, WithoutACollectorBatchesAreDroppedAndCounted) {
  options_.collector = Url{.scheme = Url::Scheme::kUnix, .path = dir_.path() + "/nobody-listens"};
  options_.batch_delay = absl::Milliseconds(1);
  Start();
  Add(4);
  EXPECT_TRUE(Eventually([&] { return counters_.dropped_export_failed == 4; }));
}

}  // namespace
}  // namespace keel::server
