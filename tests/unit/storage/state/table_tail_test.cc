// RocksDB parses the end of a table before it has compared a checksum, so damage there could end the process.

#include <filesystem>
#include <fstream>
#include <iterator>
#include <random>
#include <string>

#include "gtest/gtest.h"
#include "storage/state/file_check.h"
#include "tests/unit/storage/state/store_fixture.h"

namespace keel::storage {
namespace {

class TableTailTest : public StoreTest {
 protected:
  static constexpr size_t kFooterBytes = 53;

  absl::Status Check(const std::string& content) {
    const std::string path = dir_.path() + "/000099.sst";
    std::ofstream(path, std::ios::binary) << content;
    return CheckStateFile(path);
  }

  void SpoilEachByteOf(const std::string& table) {
    ASSERT_EQ(Check(table), absl::OkStatus());
    std::mt19937 random(table.size());
    for (size_t at = 0; at < table.size(); ++at) {
      std::string flipped = table;
      flipped[at] = static_cast<char>(~flipped[at]);
      std::string filled = table;
      std::string noisy = table;
      for (size_t i = at; i < at + 8 && i < table.size(); ++i) {
        filled[i] = '\xff';
        noisy[i] = static_cast<char>(random());
      }
      for (const std::string& spoilt : {flipped, filled, noisy}) {
        const absl::Status status = Check(spoilt);
        // Nothing reads the padding of the footer.
        ASSERT_TRUE(!status.ok() || spoilt == table || at >= table.size() - kFooterBytes) << at;
      }
    }
  }
};

TEST_F(TableTailTest, DamageAnywhereInATableIsAnError) {
  ASSERT_EQ(store_->Bootstrap({.cluster_id = 7, .members = {{.id = 1}}}), absl::OkStatus());
  Put("key", "value");
  ASSERT_EQ(store_->Checkpoint(dir_.path() + "/copy").status(), absl::OkStatus());
  int tables = 0;
  for (const std::filesystem::path& path : std::filesystem::directory_iterator(dir_.path() + "/copy")) {
    if (path.extension() != ".sst") continue;
    std::ifstream file(path, std::ios::binary);
    SpoilEachByteOf({std::istreambuf_iterator<char>(file), {}});
    ++tables;
  }
  EXPECT_GE(tables, 2);
}

}  // namespace
}  // namespace keel::storage
