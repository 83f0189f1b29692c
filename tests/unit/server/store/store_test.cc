#include <gtest/gtest.h>
#include "base/errors.h"
#include "server/recipes/locks.h"
#include "tests/unit/server/store/one_member.h"

namespace keel::server {
namespace {

class StoreTest : public ::testing::Test {
 protected:
  StoreTest() { member_.Put("secret", "1"); }

  void EnableAuth() {
    for (const auto operation : {auth::Change::ADD_USER, auth::Change::GRANT_ROLE, auth::Change::ENABLE}) {
      command::Command command;
      command.mutable_auth()->set_operation(operation);
      command.mutable_auth()->set_user("root");
      command.mutable_auth()->set_role("root");
      ASSERT_EQ(member_.Apply(command).status, absl::OkStatus());
    }
  }

  template <typename Server, typename Request, typename Response>
  static absl::Status Ask(Server* server, const Caller& caller, const Request& request, Response* response) {
    const Awaited<absl::Status> status;
    server->Execute(caller, request, response, [status](const absl::Status& ended) { status.Set(ended); });
    return status.Get();
  }

  OneMember member_;
  Store* const store_ = member_.front();
};

TEST_F(StoreTest, AStrangerIsRefusedWithoutAnyFrontEnd) {
  EnableAuth();
  pb::RangeRequest range;
  range.set_key("secret");
  WireReply reply;
  EXPECT_EQ(Ask(store_, {}, range, &reply), errors::kUserNameEmpty());
  EXPECT_EQ(Ask(store_, {.token = "forged"}, range, &reply), errors::kInvalidToken());
  EXPECT_EQ(store_->Read({}, NeedsOf(range)).status(), errors::kUserNameEmpty());
  EXPECT_EQ(Ask(store_, Caller::Internal(), range, &reply), absl::OkStatus());

  pb::WatchRequest watch;
  watch.mutable_create_request()->set_key("secret");
  EXPECT_EQ(Ask(store_, {}, watch, store_->OpenWatch({}, {.ready = [] {}}).get()), errors::kUserNameEmpty());

  Locks locks(store_);
  v3electionpb::LeaderResponse leader;
  EXPECT_EQ(Ask(&locks, {}, v3electionpb::LeaderRequest(), &leader), errors::kUserNameEmpty());
}

TEST_F(StoreTest, ACommandCannotChooseItsOwnRights) {
  EnableAuth();
  command::Command command;
  command.set_internal(true);
  command.mutable_caller()->set_user("root");
  command.mutable_caller()->set_proof(auth::Identity::CERTIFICATE);
  command.mutable_delete_range()->set_key("secret");
  const Awaited<absl::Status> status;
  store_->Propose({}, command, [status](const absl::StatusOr<ApplyResult>& result) { status.Set(result->status); });
  EXPECT_EQ(status.Get(), errors::kUserNameEmpty());
  EXPECT_TRUE(member_.Has("secret"));
}

TEST_F(StoreTest, EachPieceOfAStreamNeedsTheRight) {
  pb::RangeRequest range;
  range.set_key("secret");
  PieceSource source;
  ASSERT_EQ(Ask(store_, {}, range, &source), absl::OkStatus());
  EnableAuth();
  const Awaited<absl::Status> status;
  source.next([status](const absl::StatusOr<PieceSource::Piece>& piece) { status.Set(piece.status()); });
  EXPECT_EQ(status.Get(), errors::kUserNameEmpty());
}

}  // namespace
}  // namespace keel::server
