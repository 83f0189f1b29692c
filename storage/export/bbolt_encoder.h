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

// Keeps only one leaf page and one branch page per tree level in memory. Owned by one thread.
class BboltEncoder {
 public:
  // Makes an encoder that computes the file's layout without producing output.
  BboltEncoder();
  // Makes an encoder that appends the file to `*out`, which must outlive it. `layout` comes from the measuring pass,
  // and the file is valid only if Finish() returns the same layout.
  BboltEncoder(const BboltLayout& layout, std::string* out);

  // Ends the previous bucket and begins another. Buckets may come in any order. REQUIRES: the name is new and not
  // empty.
  void BeginBucket(std::string_view name);
  // REQUIRES: a bucket has begun, `key` is not empty and is greater than that bucket's previous key, and the pair is
  // below 2 GiB.
  void Add(std::string_view key, std::string_view value);
  // This must be the last call.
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
  // Holds the pages of one tree level that have no parent page yet.
  struct Level {
    std::vector<Child> children;
    size_t bytes = 0;  // The size of the children's elements and keys.
  };

  void WriteMeta(uint64_t page, const BboltLayout& layout);
  void WriteLeaf();
  void AddChild(size_t level, Child child);
  // Writes a branch page for the level's first `count` children.
  void WriteBranch(size_t level, size_t count);
  // Returns the root page of the pairs that were added since the last call.
  uint64_t EndTree();
  void EndBucket();
  // Allocates pages for a node of size `bytes`, and writes its header. Returns the zeroed space for the elements, or
  // null if the encoder only measures.
  char* BeginNode(uint16_t flags, size_t count, size_t bytes);

  std::string* const out_ = nullptr;  // This is null if the encoder only measures.
  uint64_t next_page_ = 0;
  std::optional<std::string> bucket_;      // The name of the current bucket.
  std::map<std::string, uint64_t> roots_;  // The root pages of the finished buckets.

  // The leaf that is being filled.
  uint32_t element_flags_ = 0;
  std::vector<PairSize> pairs_;
  std::string first_key_;
  std::string pair_bytes_;  // Empty when measuring.
  size_t leaf_bytes_ = 0;   // The size of the leaf's elements and pairs.

  std::vector<Level> levels_;  // The unfinished branch page of each tree level, from the bottom up.
};

}  // namespace keel::storage
