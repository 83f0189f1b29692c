#include "storage/state/state_builder.h"

#include <cstdint>
#include <memory>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "storage/state/memory_medium.h"
#include "storage/state/record_place.h"

namespace keel::storage {
namespace {

TEST(StateBuilderTest, RefusesASubRevisionThatNoDecoderAccepts) {
  auto builder = StateBuilder::Create("state", std::make_shared<MemoryMedium>());
  ASSERT_TRUE(builder.ok()) << builder.status();
  const KeyValueFields kv{.key = "k", .create = Revision(2), .mod = Revision(2), .version = 1};
  for (const int32_t sub : {-1, kSubMax + 1}) {
    EXPECT_EQ((*builder)->Add({Revision(2), sub}, kv),
              absl::DataLossError(
                  absl::StrCat("change 2.", sub, " is impossible: a sub-revision is between 0 and ", kSubMax)));
  }
  EXPECT_EQ((*builder)->Add({Revision(2), kSubMax}, kv), absl::OkStatus());
}

}  // namespace
}  // namespace keel::storage
