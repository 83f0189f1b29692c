// The slow log and the traces of real members.

#include <gmock/gmock.h>
#include <grpcpp/grpcpp.h>
#include <gtest/gtest.h>

#include <csignal>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/time/clock.h"
#include "proto/etcdserver_kv.grpc.pb.h"
#include "tests/cluster/end_to_end/fixture.h"
#include "tests/cluster/monitoring/fake_collector.h"

namespace keel::test {
namespace {

using ::testing::ContainsRegex;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::MatchesRegex;
using ::testing::Not;
using ::testing::StartsWith;

constexpr char kParentSpan[] = "00112233445566ff";

std::string TraceId(char digit) { return std::string(32, digit); }
std::string TraceParent(char digit, const char* flags = "01") {
  return absl::StrCat("00-", TraceId(digit), "-", kParentSpan, "-", flags);
}

class ObservedMemberTest : public ClusterTest {
 protected:
  std::vector<std::string> TracingFlags(int per_million) const {
    return {"--enable-distributed-tracing", "--distributed-tracing-address=" + collector_.address(),
            "--distributed-tracing-service-name=store", "--distributed-tracing-instance-id=first",
            absl::StrCat("--distributed-tracing-sampling-rate=", per_million)};
  }

  // Stops member 0 gracefully, which flushes its pending log lines and spans.
  void StopMember() {
    cluster_->Signal(0, SIGTERM);
    ASSERT_EQ(cluster_->process(0).Wait(absl::Seconds(60)), 128 + SIGTERM);
  }

  // Posts to member 0's JSON gateway, and returns the response body.
  std::string Post(const std::string& path, const std::string& body, const std::string& header = "Accept: */*") {
    const auto result = tools::RunCommand(
        {.argv = {"curl", "-s", "-H", header, absl::StrCat("http://", cluster_->endpoint(0), path), "-d", body}});
    return result.ok() ? result->out : result.status().ToString();
  }

  // The slow log's lines about one method.
  std::vector<nlohmann::json> SlowLines(const std::string& request, int member = 0) const {
    std::vector<nlohmann::json> lines;
    for (const absl::string_view text : absl::StrSplit(LogOf(member), '\n')) {
      nlohmann::json line = nlohmann::json::parse(text.begin(), text.end(), nullptr, /*allow_exceptions=*/false);
      if (line.is_object() && line["msg"] == "slow request" && line["request"] == request) lines.push_back(line);
    }
    return lines;
  }

  // Restarts member 0 with a threshold that makes every request slow. If the member had that threshold at its first
  // start, the requests of the cluster's startup would use up the slow log's rate limit.
  void RestartLoggingAll() {
    StopMember();
    cluster_->SetFlags(0, {"--warning-unary-request-duration=1ns"});
    ASSERT_TRUE(cluster_->Start(0).ok());
    ASSERT_TRUE(Eventually([&] { return HttpGet(0, "/readyz").first == 200; }));
  }

  // Waits for the trace and returns its spans.
  std::vector<otlp::Span> AwaitTrace(char digit) {
    std::vector<otlp::Span> spans;
    EXPECT_TRUE(Eventually([&] {
      spans = collector_.spans();
      std::erase_if(spans, [&](const auto& span) { return absl::BytesToHexString(span.trace_id()) != TraceId(digit); });
      return !spans.empty();
    }));
    return spans;
  }

  FakeCollector collector_;
};

// Returns the names of the child spans of `parent`, and expects them to lie within it. With `gapless`, they must also
// cover its whole duration.
std::vector<std::string> ChildNames(const std::vector<otlp::Span>& spans, const otlp::Span& parent, bool gapless) {
  std::vector<std::string> names;
  uint64_t reached = parent.start_time_unix_nano();
  for (const otlp::Span& span : spans) {
    if (span.parent_span_id() != parent.span_id()) continue;
    names.push_back(span.name());
    EXPECT_GE(span.start_time_unix_nano(), parent.start_time_unix_nano()) << span.name();
    EXPECT_LT(span.start_time_unix_nano(), span.end_time_unix_nano()) << span.name();
    EXPECT_LE(span.end_time_unix_nano(), parent.end_time_unix_nano()) << span.name();
    EXPECT_TRUE(!gapless || span.start_time_unix_nano() == reached) << span.name();
    reached = span.end_time_unix_nano();
  }
  EXPECT_TRUE(!gapless || reached == parent.end_time_unix_nano());
  return names;
}

TEST_F(ObservedMemberTest, TheStagesOfAWriteAndOfAReadContinueTheClientsTrace) {
  StartCluster(1, TracingFlags(0));
  const auto kv =
      etcdserverpb::KV::NewStub(grpc::CreateChannel(cluster_->endpoint(0), grpc::InsecureChannelCredentials()));
  const auto put = [&](const std::string& traceparent) {
    grpc::ClientContext context;
    context.AddMetadata("traceparent", traceparent);
    etcdserverpb::PutRequest request;
    request.set_key("a");
    request.set_value("secret value");
    etcdserverpb::PutResponse response;
    EXPECT_TRUE(kv->Put(&context, request, &response).ok());
    return response.header().revision();
  };
  put(TraceParent('1', "00"));
  put("malformed");
  const absl::Time before = absl::Now();
  const int64_t revision = put(TraceParent('2'));
  Post("/v3/kv/range", R"({"key":"YQ==","range_end":"Yg=="})", "Grpc-Metadata-Traceparent: " + TraceParent('3'));

  const std::vector<otlp::Span> write = AwaitTrace('2');
  ASSERT_GE(write.size(), 3u);
  const otlp::Span& root = write[0];
  EXPECT_EQ(root.name(), "etcdserverpb.KV/Put");
  EXPECT_EQ(root.kind(), otlp::Span::SERVER);
  EXPECT_EQ(absl::BytesToHexString(root.parent_span_id()), kParentSpan);
  EXPECT_LT(absl::AbsDuration(absl::FromUnixNanos(static_cast<int64_t>(root.start_time_unix_nano())) - before),
            absl::Minutes(1));
  EXPECT_EQ(AttributeOf(root.attributes(), "keel.keys"), "a");
  EXPECT_EQ(AttributeOf(root.attributes(), "keel.revision"), absl::StrCat(revision));
  EXPECT_EQ(AttributeOf(root.attributes(), "client.address"), "127.0.0.1");
  EXPECT_THAT(ChildNames(write, root, true), ElementsAre("admit", "raft", "apply", "store", "notify", "respond"));
  EXPECT_THAT(ChildNames(write, write[2], false), testing::Contains("log_sync"));

  const std::vector<otlp::Span> read = AwaitTrace('3');
  ASSERT_FALSE(read.empty());
  EXPECT_EQ(AttributeOf(read[0].attributes(), "keel.keys"), "[a,b)");
  EXPECT_THAT(ChildNames(read, read[0], true), ElementsAre("admit", "read_index", "queue", "read", "respond"));

  EXPECT_EQ(collector_.spans().size(), write.size() + read.size()) << "nothing else is sampled";
  const otlp::ExportRequest first = collector_.requests().at(0);
  EXPECT_EQ(AttributeOf(first.resource_spans(0).resource().attributes(), "service.name"), "store");
  EXPECT_EQ(AttributeOf(first.resource_spans(0).resource().attributes(), "service.instance.id"), "first");
  EXPECT_THAT(first.DebugString(), Not(HasSubstr("secret")));
  EXPECT_TRUE(
      Eventually([&] { return absl::StrContains(HttpGet(0, "/metrics").second, "keel_traces_exported_total 2"); }));
}

TEST_F(ObservedMemberTest, AtTheFullRateEveryCallBeginsATraceAndAStreamIsOneSpan) {
  StartCluster(1, TracingFlags(1000000));
  EXPECT_THAT(Post("/v3/lease/keepalive", R"({"ID":"7"})"), HasSubstr("header"));
  otlp::Span stream;
  ASSERT_TRUE(Eventually([&] {
    for (const otlp::Span& span : collector_.spans()) {
      if (span.name() == "etcdserverpb.Lease/LeaseKeepAlive") stream = span;
    }
    return !stream.name().empty();
  }));
  EXPECT_THAT(stream.parent_span_id(), IsEmpty());
  EXPECT_THAT(ChildNames(collector_.spans(), stream, false), IsEmpty());
}

TEST_F(ObservedMemberTest, WithTracingOffASampledRequestIsNotExported) {
  StartCluster(
      1, {"--distributed-tracing-address=" + collector_.address(), "--distributed-tracing-sampling-rate=1000000"});
  EXPECT_THAT(Post("/v3/kv/put", R"({"key":"YQ=="})", "Grpc-Metadata-Traceparent: " + TraceParent('1')),
              HasSubstr("header"));
  StopMember();
  EXPECT_EQ(collector_.calls(), 0u);
}

TEST_F(ObservedMemberTest, AnUnusableAddressOfTheCollectorIsRefusedAtTheStart) {
  for (const std::string& address : {std::string(), std::string("127.0.0.1"), "https://" + collector_.address()}) {
    const auto result = tools::RunCommand(
        {.argv = {KEELD_PATH, "--data-dir=" + dir_.path() + "/n1", "--listen-client-urls=http://127.0.0.1:0",
                  "--advertise-client-urls=http://127.0.0.1:0", "--listen-peer-urls=http://127.0.0.1:0",
                  "--enable-distributed-tracing", "--distributed-tracing-address=" + address}});
    ASSERT_TRUE(result.ok()) << result.status();
    EXPECT_NE(result->exit_code, 0);
    EXPECT_THAT(result->err, HasSubstr("--distributed-tracing-address '" + address + "' is not usable"));
  }
}

TEST_F(ObservedMemberTest, ASlowRequestIsLoggedWithUserAndKeysAndWithoutSecrets) {
  StartCluster(1, {"--bcrypt-cost=4"});
  EtcdctlOk({"user", "add", "root:secret-password"});
  EtcdctlOk({"auth", "enable"});
  RestartLoggingAll();
  Post("/v3/auth/authenticate", R"({"name":"secret-in-the-wrong-field","password":"x"})");
  const std::string token =
      nlohmann::json::parse(Post("/v3/auth/authenticate", R"({"name":"root","password":"secret-password"})"))["token"];
  Post("/v3/kv/put",
       absl::StrCat(R"({"key":")", absl::Base64Escape("a\n\"\xff"), R"(","value":")", absl::Base64Escape("secret"),
                    "\"}"),
       "Authorization: " + token);
  Post("/v3/kv/compaction", R"({"revision":"2","physical":true})", "Authorization: " + token);
  Post("/v3/kv/range", R"({"key":"Yg=="})");
  StopMember();

  const std::vector<nlohmann::json> puts = SlowLines("etcdserverpb.KV/Put");
  ASSERT_EQ(puts.size(), 1u);
  EXPECT_EQ(puts[0]["level"], "warn");
  EXPECT_EQ(puts[0]["user"], "root");
  EXPECT_THAT(puts[0]["remote"].get<std::string>(), StartsWith("127.0.0.1:"));
  EXPECT_EQ(puts[0]["keys"], R"(a\x0a"\xff)");
  EXPECT_EQ(puts[0]["revision"], 2);
  EXPECT_THAT(puts[0]["stages"].get<std::string>(),
              MatchesRegex("admit=.* raft=.*log_sync=.* apply=.*execute=.* store=.* notify=.* respond=[0-9.]+ms"));
  EXPECT_THAT(SlowLines("etcdserverpb.KV/Compact").at(0)["stages"].get<std::string>(), HasSubstr(" compaction="));
  EXPECT_EQ(SlowLines("etcdserverpb.KV/Range").at(0)["error"], "etcdserver: user name is empty");
  const std::vector<nlohmann::json> logins = SlowLines("etcdserverpb.Auth/Authenticate");
  ASSERT_EQ(logins.size(), 2u);
  EXPECT_THAT(logins[1]["stages"].get<std::string>(), MatchesRegex("admit=[^ ]+ handle=[^ ]+ respond=[^ ]+"));
  EXPECT_THAT(LogOf(0), Not(HasSubstr("secret")));
  EXPECT_THAT(LogOf(0), Not(HasSubstr(token)));
}

TEST_F(ObservedMemberTest, CallsThatWaitByDesignAreNotSlow) {
  StartCluster(1);
  RestartLoggingAll();
  EXPECT_THAT(Post("/v3/lock/lock", R"({"name":"YQ=="})"), HasSubstr("header"));
  EXPECT_THAT(Post("/v3/election/campaign", R"({"name":"Yg=="})"), HasSubstr("header"));
  EXPECT_THAT(Post("/v3/lease/keepalive", R"({"ID":"7"})"), HasSubstr("header"));
  EXPECT_THAT(Post("/v3/kv/put", R"({"key":"YQ=="})"), HasSubstr("header"));
  const std::string metrics = HttpGet(0, "/metrics").second;
  EXPECT_THAT(metrics, HasSubstr("\nkeel_slow_requests_total 1\n"));
  EXPECT_THAT(metrics, ContainsRegex("\ngrpc_server_handling_seconds_count.grpc_method=\"Put\"[^ ]* 1\n"));
  EXPECT_THAT(metrics, Not(ContainsRegex("grpc_server_handling_seconds_count.grpc_method=\"(Lock|Campaign|Watch)\"")));
}

TEST_F(ObservedMemberTest, ByDefaultAWriteThatWaitsForAQuorumIsLoggedWithItsTimeInRaft) {
  StartCluster(2);
  cluster_->Signal(1, SIGSTOP);
  // Repeat the request until it is logged, because the startup may have used up the slow log's rate limit.
  ASSERT_TRUE(Eventually([&] {
    Post("/v3/kv/put", R"({"key":"YQ=="})", "Grpc-Timeout: 1S");
    return !SlowLines("etcdserverpb.KV/Put").empty();
  }));
  const nlohmann::json line = SlowLines("etcdserverpb.KV/Put")[0];
  EXPECT_EQ(line["expected-duration"], "300ms");
  EXPECT_NE(line["error"], "");
  EXPECT_THAT(line["stages"].get<std::string>(), MatchesRegex("admit=[^ ]+ raft=[0-9]{3,}[^ ]+ respond=[^ ]+"));
}

}  // namespace
}  // namespace keel::test
