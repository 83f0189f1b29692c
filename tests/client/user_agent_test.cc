#include <grpcpp/grpcpp.h>
#include <gtest/gtest.h>

#include <string>

#include "keel/client.h"
#include "proto/etcdserver_kv.grpc.pb.h"
#include "tests/client/fake_server.h"

namespace keel {
namespace {

// Fails every read, with the user agent as the message.
class UserAgentEcho final : public etcdserverpb::KV::Service {
  grpc::Status Range(grpc::ServerContext* context, const etcdserverpb::RangeRequest* /*request*/,
                     etcdserverpb::RangeResponse* /*response*/) override {
    const grpc::string_ref agent = context->client_metadata().find("user-agent")->second;
    return {grpc::StatusCode::INVALID_ARGUMENT, std::string(agent.data(), agent.size())};
  }
};

TEST(UserAgentTest, AllowsSlowPingAcksOnlyWithALongKeepaliveTimeout) {
  UserAgentEcho echo;
  const testing::FakeServer server(&echo);
  for (const int seconds : {4, 5}) {
    const auto client = Client::Create({.endpoints = {server.address()}, .keepalive_timeout = absl::Seconds(seconds)});
    ASSERT_TRUE(client.ok()) << client.status();
    const std::string agent((*client)->kv().Get("key").status().message());
    EXPECT_TRUE(agent.starts_with("grpc-c++/")) << agent;  // Members choose the snapshot format by this prefix.
    EXPECT_EQ(agent.ends_with(" keel-slow-ping-acks"), seconds == 5) << agent;
  }
}

}  // namespace
}  // namespace keel
