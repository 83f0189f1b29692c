#pragma once

// Revisions by key range: how far parts of the keyspace are compacted beyond the whole.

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

// A revision for every key; 0 at first. A value.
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
  // Over `keys`. Of an empty interval: the revision of its first key.
  Revision Highest(const KeyInterval& keys = kAllKeys) const;
  Revision Lowest(const KeyInterval& keys = kAllKeys) const;
  // Those with a revision above 0, ascending.
  std::vector<Range> Ranges() const;
  bool empty() const { return steps_.empty(); }

  // (key-bytes:varint key revision:varint)*, ascending: from `key` on the revision is `revision`.
  std::string Encode() const;
  static std::optional<RevisionMap> Decode(std::string_view bytes);

  friend bool operator==(const RevisionMap&, const RevisionMap&) = default;

 private:
  static constexpr KeyInterval kAllKeys = {.first = {}, .end = {}, .unbounded = true};
  using Steps = std::map<std::string, Revision, std::less<>>;

  // Removes the steps of [first, last) that repeat the revision before them.
  void Merge(Steps::iterator first, Steps::iterator last);

  Steps steps_;  // Each holds up to the next one, and differs from the one before.
};

// The oldest revision that can still be read, by key.
struct CompactRevisions {
  Revision store{-1};                              // Of all keys; -1 before the first compaction.
  std::shared_ptr<const RevisionMap> ranges = {};  // Of ranges that are compacted further; null: none is.

  Revision Of(const KeyInterval& keys) const { return ranges == nullptr ? store : Above(ranges->Highest(keys)); }
  Revision Highest() const { return ranges == nullptr ? store : Above(ranges->Highest()); }

 private:
  Revision Above(Revision revision) const { return revision.value() > 0 ? std::max(store, revision) : store; }
};

}  // namespace keel::storage
