#include <mutex>

#include "absl/strings/str_cat.h"
#include "proto/etcdserver_kv.grpc.pb.h"
#include "tests/cluster/library/fixture.h"
#include "tests/unit/client/fake_server.h"

namespace keel::library_test {
namespace {

// Collects lines from any thread.
class HookLines {
 public:
  Hooks hooks() {
    return {.log =
                [this](absl::LogSeverity level, std::string_view text) {
                  Add(absl::StrCat(absl::LogSeverityName(level), " ", std::string(text)));
                },
            .on_call =
                [this](const CallReport& call) {
                  EXPECT_EQ(call.attempts > 0, call.duration > absl::ZeroDuration() && !call.endpoint.empty());
                  Add(absl::StrCat(std::string(call.method), " ", absl::StatusCodeToString(call.status.code()), " ",
                                   call.attempts));
                }};
  }
  void Add(const std::string& line) {
    const std::lock_guard lock(mu_);
    text_ += line + "\n";
  }
  std::string text() {
    const std::lock_guard lock(mu_);
    return text_;
  }
  bool Await(const std::string& part) {
    return Eventually([&] { return text().find(part) != std::string::npos; });
  }

 private:
  std::mutex mu_;
  std::string text_;
};

// Fails its first call, and then answers with the trace headers that it receives.
class TraceEcho final : public etcdserverpb::KV::Service {
  grpc::Status Range(grpc::ServerContext* context, const etcdserverpb::RangeRequest*,
                     etcdserverpb::RangeResponse* response) override {
    if (!has_failed_.exchange(true)) return {grpc::StatusCode::UNAVAILABLE, "not yet"};
    std::string* const echo = response->add_kvs()->mutable_value();
    for (const auto& [name, value] : context->client_metadata()) {
      if (name.starts_with("trace")) echo->append(value.begin(), value.end()).append(";");
    }
    return grpc::Status::OK;
  }

  std::atomic<bool> has_failed_ = false;
};

TEST(HooksTest, ASpanCoversAllAttemptsAndOnlyLegalHeadersAreSent) {
  TraceEcho echo;
  const testing::FakeServer server(&echo);
  HookLines lines;
  Hooks hooks = lines.hooks();
  hooks.start_span = [&, caller = std::this_thread::get_id()](std::string_view, std::string_view parent) -> CallSpan {
    if (parent != "parent") return {};
    EXPECT_EQ(std::this_thread::get_id(), caller);
    return {.traceparent = "child", .tracestate = "a=1", .on_end = [&](const CallReport&) { lines.Add("ended"); }};
  };
  const auto client =
      Client::Create({.endpoints = {server.address()}, .timeout = absl::Minutes(1), .hooks = hooks}).value();
  const auto sent = [&](const std::string& parent) {
    return client->kv().Get("k", {}, {.traceparent = parent}).value().kvs.at(0).value;
  };
  EXPECT_EQ(sent("parent"), "child;a=1;");
  for (const char* part : {"WARNING etcdserverpb.KV/Range is retried", "not yet", "ended\n", "KV/Range OK 2\n"}) {
    EXPECT_THAT(lines.text(), HasSubstr(part));
  }
  EXPECT_EQ(sent("own"), "own;");
  EXPECT_EQ(sent("a\nb"), "");
  EXPECT_EQ(sent(std::string(513, 'a')), "");
  EXPECT_THAT(lines.text(), HasSubstr("a trace header is not sent"));
}

TEST_F(LibraryTest, HooksHearOfCallsWatchesAndSessions) {
  HookLines lines;
  const auto observed = Connect(lines.hooks());
  EXPECT_FALSE(observed->kv().Get("k", {.prefix = true, .from_key = true}).ok());
  EXPECT_FALSE(observed->leases().Revoke(7).ok());
  EXPECT_TRUE(observed->kv().GetStream("k", {}, [](const auto&) { return OkStatus(); }).ok());
  Open(*observed).reset();
  for (const char* part : {"KV/Range INVALID_ARGUMENT 0", "Lease/LeaseRevoke NOT_FOUND", "KV/RangeStream OK"}) {
    EXPECT_THAT(lines.text(), HasSubstr(part));
  }
  EXPECT_THAT(lines.text(), ::testing::Not(HasSubstr("is lost")));

  const auto brief = Session::Open(*observed, {.ttl = absl::Seconds(2), .timeout = absl::Minutes(1)}).value();
  member->ExpireLease(brief->lease()).IgnoreError();  // On a stalled machine it has expired by itself.
  EXPECT_TRUE(lines.Await(absl::StrCat("ERROR the session of lease ", absl::Hex(brief->lease()), " is lost")));

  const auto watcher = observed->Watch("k", {.created_notify = true});
  ASSERT_TRUE(watcher->Next().ok());
  member->DropConnections();
  EXPECT_TRUE(lines.Await("WARNING a watch reconnects"));
}

}  // namespace
}  // namespace keel::library_test
