#include "base/crc32c.h"

#include <gtest/gtest.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/bitwise_crc32c.h"

namespace keel {
namespace {

TEST(Crc32cTest, KnownValues) {
  // The check value of the Castagnoli polynomial, and RFC 3720 appendix B.4.
  EXPECT_EQ(Crc32c("123456789"), 0xe3069283u);
  EXPECT_EQ(Crc32c(std::string(32, '\0')), 0x8a9136aau);
  EXPECT_EQ(Crc32c(std::string(32, '\xff')), 0x62a8ab43u);
  EXPECT_EQ(Crc32c(""), 0u);
}

TEST(Crc32cTest, ExtendingInPiecesGivesTheSame) {
  const std::string text = "a record that is written in several pieces of odd lengths";
  for (size_t cut = 0; cut <= text.size(); ++cut) {
    EXPECT_EQ(ExtendCrc32c(Crc32c(text.substr(0, cut)), text.substr(cut)), Crc32c(text)) << "cut at " << cut;
  }
}

TEST(Crc32cTest, EveryLengthMatchesTheDefinitionAndReadsNoNeighbouringPage) {
  const auto page = static_cast<size_t>(getpagesize());
  void* const pages = mmap(nullptr, 3 * page, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  ASSERT_NE(pages, MAP_FAILED);
  char* const middle = static_cast<char*>(pages) + page;
  ASSERT_EQ(mprotect(middle, page, PROT_READ | PROT_WRITE), 0);
  for (size_t i = 0; i < page; ++i) middle[i] = static_cast<char>(i * i / 7);
  for (size_t size = 0; size <= 4096; ++size) {
    for (const std::string_view data : {std::string_view(middle, size), std::string_view(middle + page - size, size)}) {
      ASSERT_EQ(Crc32c(data), BitwiseCrc32c(data)) << size;
    }
  }
  munmap(pages, 3 * page);
}

}  // namespace
}  // namespace keel
