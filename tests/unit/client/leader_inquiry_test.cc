#include "client/src/leader_inquiry.h"

#include <gtest/gtest.h>

namespace keel::client {
namespace {

LeaderAnswer Follows(const char* endpoint, uint64_t leader) {
  StatusResponse status;
  status.leader = leader;
  return {.endpoint = endpoint, .status = status};
}

LeaderAnswer Silent(const char* endpoint) { return {.endpoint = endpoint, .status = absl::UnavailableError("")}; }

TEST(LeaderInquiryTest, ExplainsByWhatTheMembersAnswer) {
  const struct Case {
    const char* name;
    std::vector<LeaderAnswer> answers;
    const char* want;
  } kCases[] = {
      {"one follows a leader", {Follows("a:1", 0), Follows("b:1", 7), Silent("c:1")}, ""},
      {"none answers", {Silent("a:1"), Silent("b:1")}, ""},
      {"the only endpoint",
       {Follows("a:1", 0)},
       "the cluster has no leader: a:1 answers but knows none; more than half of the members must run and reach each "
       "other"},
      {"one of three is left",
       {Silent("a:1"), Follows("b:1", 0), Silent("c:1")},
       "the cluster has no leader: b:1 answers but knows none; a:1, c:1 do not answer; more than half of the members "
       "must run and reach each other"},
      {"they do not reach each other",
       {Follows("a:1", 0), Follows("b:1", 0), Silent("c:1")},
       "the cluster has no leader: a:1, b:1 answer but know none; c:1 does not answer; more than half of the members "
       "must run and reach each other"},
  };
  for (const Case& c : kCases) {
    SCOPED_TRACE(c.name);
    EXPECT_EQ(ExplainNoLeader(c.answers), c.want);
  }
}

}  // namespace
}  // namespace keel::client
