#include "storage/state/key_set.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <set>

namespace keel::storage {
namespace {

TEST(KeySetTest, S3_B104_EveryIntervalAgainstEveryPairOfGrants) {
  const std::vector<std::string> keys = {{'\0'}, "a", {'a', '\0'}, "aa", "b", "\xff"};
  std::vector<KeyInterval> intervals;
  std::set<std::string> probes;
  for (const std::string& key : keys) {
    probes.insert({key, key + '\0'});
    intervals.push_back(IntervalOf(key, ""));
    for (const std::string& end : keys) {
      if (!IntervalOf(key, end).empty()) intervals.push_back(IntervalOf(key, end));
    }
  }
  for (const KeyInterval& one : intervals) {
    for (const KeyInterval& other : intervals) {
      const KeySet granted({one, other});
      for (const KeyInterval& wanted : intervals) {
        const bool expected = std::ranges::all_of(probes, [&](const std::string& key) {
          return !wanted.Contains(key) || one.Contains(key) || other.Contains(key);
        });
        ASSERT_EQ(granted.Covers(wanted), expected);
        ASSERT_EQ(granted.CoversAll(probes, [&](const std::string& key) { return wanted.Contains(key); }), expected);
      }
    }
  }
}

}  // namespace
}  // namespace keel::storage
