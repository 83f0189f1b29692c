#pragma once

// Records the compact revisions of key ranges that are compacted further than the rest of the store.

#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "storage/revision.h"
#include "storage/state/key_interval.h"

namespace keel::storage {

// Maps every key to a revision, which is 0 at first. Copyable.
class RevisionMap {
 public:
  struct Range {
    KeyInterval keys;  // Valid until the map changes.
    Revision revision;
  };

  // Every key of `keys` gets `revision`, unless it has a higher one. REQUIRES: `keys` is not a single key.
  void Raise(const KeyInterval& keys, Revision revision);
  // Revisions up to `revision` become 0.
  void ForgetUpTo(Revision revision);

  Revision At(std::string_view key) const;
  // These return the highest and the lowest revision in `keys`. For an empty interval they return At(keys.first).
  Revision Highest(const KeyInterval& keys = kAllKeys) const;
  Revision Lowest(const KeyInterval& keys = kAllKeys) const;
  // Returns the ranges with a revision above 0, in ascending order.
  std::vector<Range> Ranges() const;
  bool empty() const { return steps_.empty(); }

  // Encodes the map as (key-length:varint key revision:varint)* in key order. Each revision applies from its key on.
  std::string Encode() const;
  static std::optional<RevisionMap> Decode(std::string_view bytes);

  friend bool operator==(const RevisionMap&, const RevisionMap&) = default;

 private:
  static constexpr KeyInterval kAllKeys = {.first = {}, .end = {}, .unbounded = true};
  using Steps = std::map<std::string, Revision, std::less<>>;

  // Merges adjacent ranges in [first, last) that have the same revision.
  void Merge(Steps::iterator first, Steps::iterator last);

  Steps steps_;  // Maps the first key of each range to its revision. Adjacent ranges have different revisions.
};

// Gives the oldest revision that can still be read for each key.
struct CompactRevisions {
  Revision store{-1};  // The compact revision of all keys. It is -1 before the first compaction.
  std::shared_ptr<const RevisionMap> ranges = {};  // The ranges that are compacted further, or null if there are none.

  Revision Of(const KeyInterval& keys) const { return ranges == nullptr ? store : Above(ranges->Highest(keys)); }
  Revision Highest() const { return ranges == nullptr ? store : Above(ranges->Highest()); }

 private:
  Revision Above(Revision revision) const { return revision.value() > 0 ? std::max(store, revision) : store; }
};

}  // namespace keel::storage
