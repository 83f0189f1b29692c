#include "storage/export/bbolt_encoder.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <set>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "base/bytes.h"
#include "base/random.h"
#include "storage/import/bbolt_image.h"
#include "tests/support/seed.h"

namespace keel::storage {
namespace {

using Pairs = std::map<std::string, std::string>;
using Buckets = std::map<std::string, Pairs>;

struct Encoded {
  std::string file;
  size_t largest_output_bytes = 0;  // The largest output of a single Add().
};

Encoded Encode(const Buckets& buckets) {
  Encoded encoded;
  const auto add_all = [&](BboltEncoder* encoder) {
    for (auto bucket = buckets.rbegin(); bucket != buckets.rend(); ++bucket) {  // Buckets need not be sorted.
      encoder->BeginBucket(bucket->first);
      for (const auto& [key, value] : bucket->second) {
        const size_t before = encoded.file.size();
        encoder->Add(key, value);
        encoded.largest_output_bytes = std::max(encoded.largest_output_bytes, encoded.file.size() - before);
      }
    }
    return encoder->Finish();
  };
  BboltEncoder measuring;
  const BboltLayout layout = add_all(&measuring);
  BboltEncoder encoder(layout, &encoded.file);
  EXPECT_EQ(add_all(&encoder), layout);
  EXPECT_EQ(encoded.file.size(), layout.bytes());
  return encoded;
}

// Checks the tree invariants that bbolt relies on when it writes. Merely reading the file would not test them.
class TreeCheck {
 public:
  explicit TreeCheck(std::string_view file) : file_(file) {
    Tree(ReadLittleEndian64(file.data() + 32));
    EXPECT_EQ(pages_.size(), file.size() / kBboltPageBytes - 3) << "pages that are neither in use nor free";
  }

 private:
  void Tree(uint64_t root) {
    std::set<int> leaf_depths;
    Node(root, 0, &leaf_depths);
    EXPECT_EQ(leaf_depths.size(), 1u);
  }

  // Checks the subtree at page `id`, and returns its first key.
  std::string_view Node(uint64_t id, int depth, std::set<int>* leaf_depths) {
    const char* const page = file_.data() + id * kBboltPageBytes;
    for (uint64_t i = 0; i <= ReadLittleEndian32(page + 12); ++i) EXPECT_TRUE(pages_.insert(id + i).second);
    const bool is_branch = page[8] == 1;
    const size_t count = ReadLittleEndian32(page + 8) >> 16;
    EXPECT_GE(count, is_branch ? 2u : depth > 0 ? 1u : 0u) << "page " << id;
    if (!is_branch) leaf_depths->insert(depth);
    std::string_view first;
    for (size_t i = 0; i < count; ++i) {
      const char* const element = page + 16 * (i + 1);
      const char* const fields = is_branch ? element : element + 4;
      const std::string_view key(element + ReadLittleEndian32(fields), ReadLittleEndian32(fields + 4));
      if (i == 0) first = key;
      if (is_branch) {
        EXPECT_EQ(Node(ReadLittleEndian64(element + 8), depth + 1, leaf_depths), key);
      } else if (ReadLittleEndian32(element) == 1) {
        Tree(ReadLittleEndian64(key.data() + key.size()));
      }
    }
    return first;
  }

  const std::string_view file_;
  std::set<uint64_t> pages_;
};

void ExpectValid(const std::string& file, const Buckets& buckets) {
  const auto image = BboltImage::Open(file);
  ASSERT_TRUE(image.ok()) << image.status();
  const auto names = image->Buckets();
  ASSERT_TRUE(names.ok()) << names.status();
  Buckets read;
  for (const std::string& name : *names) {
    Pairs& pairs = read[name];
    const absl::Status status = image->ForEach(name, [&](std::string_view key, std::string_view value, uint64_t) {
      pairs.emplace(key, value);
      return absl::OkStatus();
    });
    ASSERT_TRUE(status.ok()) << status;
  }
  ASSERT_TRUE(read == buckets);
  const TreeCheck check(file);
}

Pairs NumberedPairs(int count, size_t key_bytes, size_t value_bytes) {
  Pairs pairs;
  for (int i = 0; i < count; ++i) {
    pairs[absl::StrFormat("%0*d", static_cast<int>(key_bytes), i)].assign(value_bytes, static_cast<char>(i));
  }
  return pairs;
}

// A branch page holds only four 900-byte keys, so 0 to 150 pairs cover every fill of a tree level's last page.
TEST(BboltEncoderTest, EveryNumberOfPairsMakesAValidTree) {
  for (int count = 0; count <= 150; ++count) {
    SCOPED_TRACE(count);
    const Buckets buckets = {{"b", NumberedPairs(count, 900, 3000)}, {"empty", {}}};
    ExpectValid(Encode(buckets).file, buckets);
  }
}

TEST(BboltEncoderTest, PairsAndBucketsOfAnySizeAreReadBack) {
  const uint64_t seed = TestSeed();
  SCOPED_TRACE(seed);
  Random random(seed);
  for (int round = 0; round < 20; ++round) {
    Buckets buckets;
    for (uint64_t n = random.Below(round % 4 == 0 ? 300 : 4); n > 0; --n) {
      Pairs& pairs = buckets[absl::StrCat("bucket", n)];
      for (uint64_t i = random.Below(round % 4 == 0 ? 3 : 300); i > 0; --i) {
        const std::string key = absl::StrCat(random.Next(), std::string(random.Below(1 << random.Below(15)), 'k'));
        pairs[key].assign(random.Below(1 << random.Below(17)), static_cast<char>(i));
      }
    }
    ExpectValid(Encode(buckets).file, buckets);
  }
}

TEST(BboltEncoderTest, PagesLeaveAsTheyFillAndAreSevenEighthsFull) {
  for (const size_t value_bytes : {0, 256, 1400, 2100, 4096, 9000}) {
    SCOPED_TRACE(value_bytes);
    const size_t pair_bytes = 16 + 17 + value_bytes;
    const size_t count = (2u << 20) / pair_bytes;
    const Encoded encoded = Encode({{"key", NumberedPairs(static_cast<int>(count), 17, value_bytes)}});
    EXPECT_LT(encoded.file.size(), count * pair_bytes * 8 / 7 + 16 * kBboltPageBytes);
    EXPECT_LT(encoded.largest_output_bytes, 64u << 10);
  }
}

}  // namespace
}  // namespace keel::storage
