#pragma once

#include <string>
#include <string_view>
#include <vector>
#include "absl/container/inlined_vector.h"
#include "storage/state/key_interval.h"
#include "storage/state/revision_map.h"

namespace keel::storage {

// Prefixes whose keys belong to an interval only if it names them. An interval names a prefix if it begins with the
// prefix, or if it lies within the prefix without its last byte. Immutable.
class HiddenPrefixes {
 public:
  using Intervals = absl::InlinedVector<KeyInterval, 1>;

  static const HiddenPrefixes& None();

  HiddenPrefixes() = default;
  // REQUIRES: each prefix is ASCII of at least two bytes, and none begins with another.
  explicit HiddenPrefixes(std::vector<std::string> prefixes);

  // Returns the prefix that `keys` names, or null.
  const std::string* NamedBy(const KeyInterval& keys) const;
  // Returns whether `key`, which lies in `keys`, is left out of them.
  bool Hides(const KeyInterval& keys, std::string_view key) const;
  bool HidesPartOf(const KeyInterval& keys) const;
  // Returns the parts of `keys` that are not hidden, in order. There is at least one.
  Intervals Visible(const KeyInterval& keys) const;
  // Returns the oldest revision at which the visible parts of `keys` can be read.
  Revision CompactRevisionOf(const KeyInterval& keys, const CompactRevisions& compacted) const;

 private:
  struct Prefix {
    bool IsNamedBy(const KeyInterval& keys) const;
    bool IsHiddenFrom(const KeyInterval& keys) const;

    std::string first;
    std::string end;
    std::string stem_end;  // The end of the keys that begin with `first` without its last byte.
  };

  std::vector<Prefix> prefixes_;  // They are sorted.
};

}  // namespace keel::storage
