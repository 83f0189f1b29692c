#include <fstream>
#include "store_fixture.h"
#include "tests/support/noise.h"

namespace keel::storage {
namespace {

class CompressionTest : public StoreTest {
 protected:
  static constexpr size_t kValues = 50;
  static constexpr size_t kSharedBytes = 4000;

  // No value compresses by itself, but all share most of their bytes.
  CompressionTest() {
    for (size_t i = 0; i < kValues; ++i) Put(absl::StrCat("k", i), Noise(kSharedBytes) + Noise(100, i + 2));
    pairs_ = storage::Pairs(Range(RangeOf(kFromKey, kFromKey)));
    Reopen();
    for (const auto& [name, bytes] : Tables()) {
      if (bytes < table_bytes_) continue;
      table_ = "/gen-1/" + name;
      table_bytes_ = bytes;
    }
  }

  // Returns the first error of opening, scrubbing or reading a copy of the state with one flipped bit.
  absl::Status UseDamagedCopy(std::streamoff offset) {
    const TempDir copy;
    std::filesystem::copy(Options().dir, copy.path(), std::filesystem::copy_options::recursive);
    std::fstream file(copy.path() + table_);
    const int byte = file.seekg(offset).get();
    file.seekp(offset).put(static_cast<char>(byte ^ 1)).flush();
    const auto damaged = StateStore::Open({.dir = copy.path(), .value_cache_bytes = 0});
    if (!damaged.ok()) return damaged.status();
    etcdserverpb::RangeResponse response;
    absl::Status read = (*damaged)->View().Range(RangeOf(kFromKey, kFromKey), &response);
    EXPECT_TRUE(!read.ok() || storage::Pairs(response) == pairs_) << "wrong pairs after a flip at " << offset;
    read.Update((*damaged)->Scrub([](uint64_t) { return absl::OkStatus(); }));
    return read;
  }

  std::vector<std::string> pairs_;
  std::string table_;
  uintmax_t table_bytes_ = 0;
};

TEST_F(CompressionTest, WhatValuesShareIsStoredOnce) {
  EXPECT_LT(table_bytes_, kValues * kSharedBytes / 5);
  EXPECT_TRUE(storage::Pairs(Range(RangeOf(kFromKey, kFromKey))) == pairs_);
}

// The step is shorter than the smallest block, so the filter, the index and the dictionary are all hit.
TEST_F(CompressionTest, DamageToAnyBlockIsReported) {
  constexpr std::streamoff kFooterBytes = 53;  // Its padding is never read.
  store_.reset();
  for (std::streamoff offset = 0; offset + kFooterBytes < static_cast<std::streamoff>(table_bytes_); offset += 61) {
    const absl::Status status = UseDamagedCopy(offset);
    ASSERT_TRUE(absl::IsDataLoss(status)) << offset << " of " << table_bytes_ << ": " << status;
  }
}

}  // namespace
}  // namespace keel::storage
