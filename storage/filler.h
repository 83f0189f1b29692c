#pragma once

// The bytes in every part of a log segment that has not been written yet. A torn write leaves some of them in place,
// which damage does not produce; zeroes could come from either. Data on disk depends on the value.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <string_view>

namespace keel::storage {

// The filler repeats this word from the start of a file. No UTF-8 text holds any of its bytes.
inline constexpr std::string_view kFillerWord = "\xf5\xc0\xfa\xc1";

// Writes to `out` the `size` bytes of filler that belong at `offset` of a file.
inline void MakeFiller(uint64_t offset, size_t size, char* out) {
  size_t done = 0;
  for (; done < std::min(size, kFillerWord.size()); ++done) {
    out[done] = kFillerWord[(offset + done) % kFillerWord.size()];
  }
  for (; done < size; done *= 2) std::memcpy(out + done, out, std::min(done, size - done));
}

// Both REQUIRE that `bytes` begin at a multiple of four in their file.
inline bool IsAllFiller(std::string_view bytes) {
  return bytes.starts_with(kFillerWord) && bytes.starts_with(bytes.substr(kFillerWord.size()));
}
inline bool HasFillerWord(std::string_view bytes) {
  for (size_t at = 0; at < bytes.size(); at += kFillerWord.size()) {
    if (bytes.substr(at).starts_with(kFillerWord)) return true;
  }
  return false;
}

}  // namespace keel::storage
