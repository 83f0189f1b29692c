#include "base/crc32c.h"

#include <isa-l/crc.h>

#include <algorithm>
#include <limits>

namespace keel {

uint32_t ExtendCrc32c(uint32_t crc, std::string_view data) {
  while (!data.empty()) {
    const size_t size = std::min<size_t>(data.size(), std::numeric_limits<int>::max());
    // ISA-L only reads the buffer, and leaves both inversions to its caller.
    crc = ~crc32_iscsi(reinterpret_cast<unsigned char*>(const_cast<char*>(data.data())), static_cast<int>(size), ~crc);
    data.remove_prefix(size);
  }
  return crc;
}

}  // namespace keel
