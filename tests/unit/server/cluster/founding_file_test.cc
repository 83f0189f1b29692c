#include "server/cluster/founding/founding_file.h"
#include <gtest/gtest.h>
#include "tests/support/temp_dir.h"

namespace keel::server {
namespace {

TEST(FoundingFileTest, ARebuiltRecordTakesItsInitialStateButNoOtherFoundings) {
  const auto initial_state = [](const std::string& dir) {
    auto state = *storage::StateStore::Open({.dir = dir});
    EXPECT_EQ(state->Bootstrap({.cluster_id = 7, .members = {{.id = 1}}}), absl::OkStatus());
    return state;
  };
  storage::Disk* const disk = &storage::Disk::Real();
  const TempDir own;
  const auto founded = initial_state(own.path() + "/founded");
  ASSERT_EQ(FoundingFile::Open(disk, own.path(), founded.get(), {})->FoundAlone(1, 11, 1), absl::OkStatus());
  ASSERT_EQ(FoundingFile::Remove(disk, own.path()), absl::OkStatus());
  ASSERT_EQ(FoundingFile::Open(disk, own.path(), founded.get(), {})->id(), founded->beginning());

  const auto rolled_back = initial_state(own.path() + "/older");
  EXPECT_EQ(FoundingFile::Open(disk, own.path(), rolled_back.get(), {}).status(), absl::OkStatus());
  EXPECT_EQ(rolled_back->beginning(), founded->beginning());

  const TempDir other;
  const auto foreign = initial_state(other.path() + "/founded");
  ASSERT_EQ(FoundingFile::Open(disk, other.path(), foreign.get(), {})->FoundAlone(1, 12, 2), absl::OkStatus());
  EXPECT_TRUE(absl::IsFailedPrecondition(FoundingFile::Open(disk, own.path(), foreign.get(), {}).status()));
}

}  // namespace
}  // namespace keel::server
