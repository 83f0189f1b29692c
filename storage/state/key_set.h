#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "storage/state/key_interval.h"

namespace keel::storage {

// A union of key intervals. Immutable.
class KeySet {
 public:
  KeySet() = default;
  explicit KeySet(std::vector<KeyInterval> intervals);

  // Returns true if the set contains all of `interval`. For an empty interval it checks only `interval.first`.
  bool Covers(const KeyInterval& interval) const;
  bool Overlaps(const KeyInterval& interval) const;

  // Returns whether the set holds every key of the sorted container `keys`, ignoring keys for which counts(key) is
  // false. One lookup skips all the keys within one of the set's intervals.
  template <typename Keys, typename Counts>
  bool CoversAll(const Keys& keys, Counts counts) const {
    for (auto key = keys.begin(); key != keys.end();) {
      if (const Span* const span = Find(*key)) {
        key = span->end.has_value() ? keys.lower_bound(*span->end) : keys.end();
      } else if (counts(*key++)) {
        return false;
      }
    }
    return true;
  }

 private:
  struct Span {
    std::string first;
    std::optional<std::string> end;  // Exclusive; nullopt: unbounded.
  };

  const Span* Find(std::string_view key) const;

  std::vector<Span> spans_;  // The spans are sorted, and neither overlap nor touch.
};

}  // namespace keel::storage
