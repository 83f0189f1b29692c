#include "base/shared_bytes.h"

#include <gtest/gtest.h>

#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

namespace keel {
namespace {

TEST(SharedBytesTest, HoldsWhatItWasMadeOf) {
  const std::string binary("a\0b\xff", 4);
  EXPECT_EQ(*SharedBytes(binary), binary);
  EXPECT_EQ(*SharedBytes(3, [](char* to) { to[0] = to[1] = to[2] = 'x'; }), "xxx");
}

TEST(SharedBytesTest, EmptyIsNotNull) {
  EXPECT_TRUE(SharedBytes() == nullptr);
  EXPECT_TRUE(SharedBytes("") != nullptr);
  EXPECT_EQ(SharedBytes("").size(), 0u);
}

// Memory that is given back too early, twice or never is for the sanitizers to see.
TEST(SharedBytesTest, LiveAsLongAsAnyOwner) {
  std::optional<SharedBytes> first(SharedBytes("0123456789"));
  SharedBytes second = *first;
  const SharedBytes third = std::move(*first);
  EXPECT_TRUE(*first == nullptr);
  first.reset();
  second = SharedBytes("other");
  EXPECT_EQ(*third, "0123456789");
  second = third;
  second = *&second;
  EXPECT_EQ(*second, "0123456789");
}

TEST(SharedBytesTest, OwnersComeAndGoOnManyThreads) {
  const SharedBytes bytes(std::string(1000, 'v'));
  std::vector<std::thread> threads;
  for (int i = 0; i < 4; ++i) {
    threads.emplace_back([copy = bytes] {
      for (int j = 0; j < 10000; ++j) {
        const SharedBytes mine = copy;
        ASSERT_EQ(mine.size(), 1000u);
      }
    });
  }
  for (std::thread& thread : threads) thread.join();
  EXPECT_EQ(*bytes, std::string(1000, 'v'));
}

}  // namespace
}  // namespace keel
