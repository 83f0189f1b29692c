#include <future>

#include "proto/etcdserver_auth.grpc.pb.h"
#include "tests/unit/server/frontend/etcd/member_fixture.h"

namespace keel::server {
namespace {

using grpc::StatusCode;

TEST(AuthTest, ItIsOffAndSaysSo) {
  TestMember member;
  const auto auth = etcdserverpb::Auth::NewStub(member.channel());
  const size_t reads = member.node().reads();
  Context context;
  etcdserverpb::AuthStatusResponse response;
  ASSERT_THAT(auth->AuthStatus(&context, {}, &response), Succeeds());
  ExpectHeader(response.header(), 1);
  EXPECT_FALSE(response.enabled());
  EXPECT_EQ(response.authrevision(), 1u);
  EXPECT_EQ(member.node().reads() - reads, 1u);
}

// Clients with a user name ask for a token first, and by this text they go on without one.
TEST(AuthTest, WhoLogsInIsToldThatThereIsNoNeed) {
  TestMember member;
  Context context;
  etcdserverpb::AuthenticateRequest request;
  request.set_name("root");
  request.set_password("secret");
  etcdserverpb::AuthenticateResponse response;
  EXPECT_THAT(etcdserverpb::Auth::NewStub(member.channel())->Authenticate(&context, request, &response),
              Fails(StatusCode::FAILED_PRECONDITION, "etcdserver: authentication is not enabled"));
}

// Proposes what it takes to enable authentication, as if through another member.
void ProposeToEnableAuth(const TestMember& member) {
  for (const auto operation : {auth::Change::ADD_USER, auth::Change::GRANT_ROLE, auth::Change::ENABLE}) {
    command::Command command;
    command.mutable_auth()->set_operation(operation);
    command.mutable_auth()->set_user("root");
    command.mutable_auth()->set_role("root");
    member.member().proposer->Submit(std::move(command), absl::InfiniteFuture(), [](const auto&) {});
  }
}

TEST(AuthTest, AWriteIsJudgedAtItsPlaceInTheLog) {
  TestMember member;
  member.node().HoldProposals();
  ProposeToEnableAuth(member);
  etcdserverpb::PutResponse response;
  auto put = std::async(std::launch::async, [&] { return Put(&member, PutOf("k", "v"), &response); });
  ASSERT_TRUE(Eventually([&] { return member.node().proposals() == 4; }));
  member.node().ReleaseProposals();
  EXPECT_THAT(put.get(), Fails(StatusCode::INVALID_ARGUMENT, "etcdserver: user name is empty"));
  EXPECT_EQ(member.store().current_revision().value(), 1);
}

TEST(AuthTest, AReadIsJudgedAgainAfterItHasWaited) {
  TestMember member;
  member.node().HoldReads();
  etcdserverpb::RangeResponse response;
  auto read = std::async(std::launch::async, [&] { return Range(&member, RangeOf("k"), &response); });
  ASSERT_TRUE(Eventually([&] { return member.node().held_reads() >= 1; }));
  ProposeToEnableAuth(member);
  member.node().ReleaseReads();
  EXPECT_THAT(read.get(), Fails(StatusCode::INVALID_ARGUMENT, "etcdserver: user name is empty"));
}

TEST(AuthTest, LearnersDoNotAnswer) {
  TestMember member({.learner = true});
  const auto auth = etcdserverpb::Auth::NewStub(member.channel());
  Context status, login;
  etcdserverpb::AuthStatusResponse response;
  etcdserverpb::AuthenticateResponse token;
  const auto refused = Fails(StatusCode::FAILED_PRECONDITION, "etcdserver: rpc not supported for learner");
  EXPECT_THAT(auth->AuthStatus(&status, {}, &response), refused);
  EXPECT_THAT(auth->Authenticate(&login, {}, &token), refused);
}

}  // namespace
}  // namespace keel::server
