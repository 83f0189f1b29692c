#pragma once

// Encodes buckets of ascending pairs as a bbolt database file, front to back, without going back to a page.
//
// The file's first pages name its root page and its length, which are known only at its end. So the same pairs are
// given twice:
//
//   BboltEncoder measuring;                  // Produces no bytes.
//   AddAllTo(&measuring);
//   BboltEncoder encoder(measuring.Finish(), &out);
//   AddAllTo(&encoder);                      // The caller may take bytes out of `out` between any two calls.
//   encoder.Finish();

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace keel::storage {

inline constexpr size_t kBboltPageBytes = 4096;

struct BboltLayout {
  uint64_t root_page = 0;
  uint64_t pages = 0;

  uint64_t bytes() const { return pages * kBboltPageBytes; }
  friend bool operator==(const BboltLayout&, const BboltLayout&) = default;
};

// Holds one leaf, and one branch for each level of the tree. Owned by one thread.
class BboltEncoder {
 public:
  // Only measures.
  BboltEncoder();
  // Appends the file to `*out`, which outlives the encoder. The file is valid if Finish() returns `layout`.
  BboltEncoder(const BboltLayout& layout, std::string* out);

  // Ends the bucket before. Buckets come in any order. REQUIRES: the name is new and not empty.
  void BeginBucket(std::string_view name);
  // REQUIRES: a bucket has begun; `key` is not empty, and above the bucket's key before; the pair is below 2 GiB.
  void Add(std::string_view key, std::string_view value);
  // No calls afterwards.
  BboltLayout Finish();

 private:
  struct PairSize {
    uint32_t key_bytes = 0;
    uint32_t value_bytes = 0;
  };
  struct Child {
    std::string first_key;
    uint64_t page = 0;
  };
  // The children of one level that no branch page names yet.
  struct Level {
    std::vector<Child> children;
    size_t bytes = 0;  // Of their elements and keys.
  };

  void WriteMeta(uint64_t page, const BboltLayout& layout);
  void WriteLeaf();
  void AddChild(size_t level, Child child);
  // Of the level's first `count` children.
  void WriteBranch(size_t level, size_t count);
  // Returns the root page of the pairs that were added since the last call.
  uint64_t EndTree();
  void EndBucket();
  // Takes the next pages for a node of `bytes`, and writes its header. Returns where the elements go, zeroed; null when
  // measuring.
  char* BeginNode(uint16_t flags, size_t count, size_t bytes);

  std::string* const out_ = nullptr;  // Null: measuring.
  uint64_t next_page_ = 0;
  std::optional<std::string> bucket_;      // The one that has begun.
  std::map<std::string, uint64_t> roots_;  // Of the buckets that have ended.

  // The leaf that is being filled.
  uint32_t element_flags_ = 0;
  std::vector<PairSize> pairs_;
  std::string first_key_;
  std::string pair_bytes_;  // Empty when measuring.
  size_t leaf_bytes_ = 0;   // Of elements and pairs.

  std::vector<Level> levels_;  // The children of the first are leaves.
};

}  // namespace keel::storage
