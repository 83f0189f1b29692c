#include "server/member/start/rollback_rules.h"

#include <gtest/gtest.h>

namespace keel::server {
namespace {

joining::Rollback RollbackOf(uint64_t id, uint64_t index, int64_t revision, bool is_unasked = false) {
  joining::Rollback rollback;
  rollback.set_id(id);
  rollback.set_index(index);
  rollback.set_revision(revision);
  rollback.set_is_unasked(is_unasked);
  return rollback;
}

TEST(RollbackRulesTest, AnotherMembersRollbackCountsOnlyIfItIsLaterAndDoesAsMuch) {
  joining::OwedRollback owed;
  owed.set_id(1);
  const joining::Rollback proposed = RollbackOf(1, 10, 1000);
  EXPECT_TRUE(IsRollbackDone(owed, proposed, RollbackOf(1, 11, 1000), 1000));
  // The member has not looked between its own rollback and the other one's.
  EXPECT_TRUE(IsRollbackDone(owed, proposed, RollbackOf(2, 12, 1001), 1001));

  EXPECT_FALSE(IsRollbackDone(owed, std::nullopt, RollbackOf(2, 12, 1001), 1001));
  EXPECT_FALSE(IsRollbackDone(owed, proposed, RollbackOf(2, 10, 1001), 1001));
  EXPECT_FALSE(IsRollbackDone(owed, proposed, RollbackOf(2, 12, 999), 999));
  EXPECT_FALSE(IsRollbackDone(owed, proposed, RollbackOf(2, 12, 1001, /*is_unasked=*/true), 1001));
}

TEST(RollbackRulesTest, AnotherMembersRollbackMustPassTheUsedRevision) {
  joining::OwedRollback owed;
  owed.set_used_revision(1000);
  EXPECT_TRUE(IsRollbackDone(owed, std::nullopt, RollbackOf(0, 10, 999), 999));
  owed.set_advances_revision(true);
  EXPECT_FALSE(IsRollbackDone(owed, std::nullopt, RollbackOf(0, 10, 999), 999));
  EXPECT_TRUE(IsRollbackDone(owed, std::nullopt, RollbackOf(0, 10, 1001), 1001));
  // A member that starts late finds the revisions of its own cluster in the archive.
  EXPECT_TRUE(IsRollbackDone(owed, std::nullopt, RollbackOf(0, 10, 900), 1000));
}

}  // namespace
}  // namespace keel::server
