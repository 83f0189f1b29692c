#include "base/did_you_mean.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace keel {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

TEST(DidYouMeanTest, CountsWhatFingersGetWrong) {
  const struct Case {
    const char* one;
    const char* other;
    size_t errors;
  } kCases[] = {
      {"", "", 0},        {"", "put", 3},    {"put", "put", 0},           {"pt", "put", 1},
      {"putt", "put", 1}, {"pit", "put", 1}, {"upt", "put", 1},           {"wacth", "watch", 1},
      {"get", "del", 2},  {"ab", "cd", 2},   {"snpashot", "snapshot", 1}, {"ca", "abc", 3},
  };
  for (const Case& c : kCases) {
    SCOPED_TRACE(std::string(c.one) + " " + c.other);
    EXPECT_EQ(TypingErrors(c.one, c.other), c.errors);
    EXPECT_EQ(TypingErrors(c.other, c.one), c.errors);
  }
}

TEST(DidYouMeanTest, OnlyTheNearestWordsAndNoneThatIsFar) {
  const std::vector<std::string> known = {"lease", "lock", "list", "put"};
  EXPECT_THAT(NearestWords("lst", known), ElementsAre("list"));
  EXPECT_THAT(NearestWords("lick", known), ElementsAre("lock"));
  EXPECT_THAT(NearestWords("lisk", known), ElementsAre("list"));
  EXPECT_THAT(NearestWords("losk", {"lock", "lost"}), ElementsAre("lock", "lost"));
  EXPECT_THAT(NearestWords("watch", known), IsEmpty());
  EXPECT_THAT(NearestWords("", known), IsEmpty());
}

TEST(DidYouMeanTest, NamesUpToFive) {
  EXPECT_EQ(DidYouMean({}), "");
  EXPECT_EQ(DidYouMean({"a"}), R"( (did you mean "a"?))");
  EXPECT_EQ(DidYouMean({"a", "b"}), R"( (did you mean "a" or "b"?))");
  EXPECT_EQ(DidYouMean({"a", "b", "c", "d", "e", "f"}), R"( (did you mean "a", "b", "c", "d" or "e"?))");
}

}  // namespace
}  // namespace keel
