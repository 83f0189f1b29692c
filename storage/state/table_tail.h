#pragma once

// RocksDB uses two parts of a table before it has compared a checksum: the footer, which has none, and the end of the
// block of properties. Damage there makes it abort, or ask for exabytes of memory. So they are checked first.

#include <cstdint>
#include <string_view>

namespace keel::storage {

// The check needs this many bytes from the end of a table.
inline constexpr uint64_t kTableTailBytes = 4096;

// `tail` is the end of a table of `table_bytes`. Returns true if RocksDB must not see it. Whatever has no footer of a
// known format is left to RocksDB, which refuses it or has a checksum for it.
bool HasDamagedTail(std::string_view tail, uint64_t table_bytes);

}  // namespace keel::storage
