#include <gtest/gtest.h>
#include "server/store/store.h"
#include "tests/unit/server/store/one_member.h"

namespace keel::server {
namespace {

TEST(RenewalReadTest, ItDoesNotWaitForBusyReaders) {
  OneMember member;
  const Awaited<absl::Status> renewal;
  for (int i = 0; i < Store::Options().read_threads; ++i) {
    member.front()->View(
        {}, Consistency::kSerializable, [renewal](const auto&...) { return renewal.Get(); },
        [](const absl::Status&) {});
  }
  member.front()->View(
      {.is_renewal = true}, Consistency::kLinearizable, [](const auto&...) { return absl::OkStatus(); },
      [renewal](const absl::Status& status) { renewal.Set(status); });
  EXPECT_EQ(renewal.Get(), absl::OkStatus());
  member.front()->Join();
}

}  // namespace
}  // namespace keel::server
