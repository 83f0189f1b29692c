#include "storage/state/table_tail.h"

#include <optional>

#include "base/bytes.h"
#include "storage/state/varint.h"

namespace keel::storage {
namespace {

// The footer has the type of the checksums in one byte, two block handles with padding, the version and the magic.
constexpr size_t kTableFooterBytes = 53;
constexpr size_t kTableHandlesBytes = 40;
constexpr uint64_t kBlockBasedTableMagic = 0x88e241b785f4cff7;
constexpr uint32_t kUncheckedFooterVersionMax = 5;
constexpr uint64_t kBlockTrailerBytes = 5;

struct BlockExtent {
  uint64_t begin = 0;
  uint64_t end = 0;  // It lies behind the trailer.
};

// Returns nullopt unless `handles` begins with the handle of a block that ends within `limit`.
std::optional<BlockExtent> TakeBlockHandle(std::string_view* handles, uint64_t limit) {
  uint64_t offset = 0;
  uint64_t bytes = 0;
  if (!TakeVarint(handles, &offset) || !TakeVarint(handles, &bytes)) return std::nullopt;
  if (offset > limit || bytes > limit || offset + bytes + kBlockTrailerBytes > limit) return std::nullopt;
  return BlockExtent{offset, offset + bytes + kBlockTrailerBytes};
}

}  // namespace

bool HasDamagedTail(std::string_view tail, uint64_t table_bytes) {
  if (tail.size() < kTableFooterBytes) return false;
  const std::string_view footer = tail.substr(tail.size() - kTableFooterBytes);
  const char* const version = footer.data() + 1 + kTableHandlesBytes;
  if (ReadLittleEndian64(version + sizeof(uint32_t)) != kBlockBasedTableMagic) return false;
  if (ReadLittleEndian32(version) > kUncheckedFooterVersionMax) return false;
  std::string_view handles = footer.substr(1, kTableHandlesBytes);
  const uint64_t footer_begin = table_bytes - kTableFooterBytes;
  const std::optional<BlockExtent> metaindex = TakeBlockHandle(&handles, footer_begin);
  if (!metaindex.has_value() || metaindex->end != footer_begin) return true;
  if (!TakeBlockHandle(&handles, metaindex->begin).has_value()) return true;
  // The properties come just before the metaindex, and end with their number of restart points. Its top bit would
  // announce a hash index, which only a data block can have.
  const uint64_t distance = table_bytes - metaindex->begin + kBlockTrailerBytes + 1;
  return distance > tail.size() || static_cast<uint8_t>(tail[tail.size() - distance]) > INT8_MAX;
}

}  // namespace keel::storage
