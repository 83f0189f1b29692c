#include "tools/keelctl/agent/wanted_state.h"

#include <gtest/gtest.h>

namespace keel::ctl::agent {
namespace {

class WantedStateTest : public ::testing::Test {
 protected:
  using Paths = std::vector<std::string>;

  WantedStateTest() { empty_.add_records()->set_node("host"); }

  HostChange Put(const std::string& route, const std::string& body, const std::string& token) {
    const server::HttpRequest request{.method = "PUT", .path = "/v1/agent/service/" + route, .body = body};
    HostChange change = HostChange::Of(WithCredential(request, token), "host", now_).value();
    wanted_.Note(change);
    return change;
  }
  consulpb::NodeState ListingOf(const HostChange& registration) const {
    consulpb::NodeState state = empty_;
    consulpb::Registration& record = *state.add_records();
    record.set_id(registration.instance);
    record.set_origin(wanted_.OriginOf(registration));
    return state;
  }
  // Returns the repairs for a listing that comes a minute after the last one.
  Paths Repair(consulpb::NodeState state, int64_t rollback_revision) {
    state.set_rollback_revision(rollback_revision);
    Paths paths;
    for (const server::HttpRequest& request : wanted_.Repairs(state, {}, now_ += absl::Minutes(1)))
      paths.push_back(request.path);
    return paths;
  }

  const std::string registers_ = "/v1/agent/service/register";
  const std::string removes_ = "/v1/agent/service/deregister/id";
  absl::Time now_;
  consulpb::NodeState empty_;
  WantedState wanted_{/*is_stored=*/true, 0};
};

TEST_F(WantedStateTest, AReapedInstanceStaysRemovedBesideARefusedRepairAndAfterARollback) {
  Put("register", R"({"Name": "refused"})", "Bearer revoked");
  const consulpb::NodeState passing = ListingOf(Put("register", R"({"Name": "id"})", ""));
  consulpb::NodeState failing = passing;
  consulpb::Check& check = *failing.mutable_records(1)->add_checks();
  check.set_health(consulpb::CRITICAL);
  check.set_remove_after_ms(60'000);
  EXPECT_EQ(Repair(failing, 5), Paths{registers_});
  EXPECT_EQ(Repair(empty_, 5), Paths{registers_});
  EXPECT_EQ(Repair(passing, 9), (Paths{removes_, registers_}));
}

TEST_F(WantedStateTest, ARollbackDoesNotGiveAnIdBackToItsFormerTeam) {
  const consulpb::NodeState before = ListingOf(Put("register", R"({"ID": "id", "Name": "web"})", "Bearer a"));
  Put("deregister/id", "", "Bearer a");
  const consulpb::NodeState after = ListingOf(Put("register", R"({"ID": "id", "Name": "db"})", "Bearer b"));
  EXPECT_FALSE(wanted_.HasRemoved("id"));
  EXPECT_EQ(Repair(after, 0), Paths());
  EXPECT_EQ(Repair(before, 5), (Paths{removes_, registers_}));
  EXPECT_EQ(Repair(after, 5), Paths());
}

}  // namespace
}  // namespace keel::ctl::agent
