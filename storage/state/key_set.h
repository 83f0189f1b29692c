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

  // Whether every possible key of `interval` is in the set. An empty interval counts as its first key.
  bool Covers(const KeyInterval& interval) const;

  // Whether the set holds every key of the sorted container `keys` for which counts(key) is true. Takes a step for each
  // of the set's intervals, not for each key.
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

  std::vector<Span> spans_;  // Ascending, with a gap between any two.
};

}  // namespace keel::storage
