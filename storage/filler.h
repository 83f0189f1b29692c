#pragma once

// Filler is the byte pattern in the unwritten parts of a log segment. A torn write leaves some filler and damage leaves
// none, so recovery can tell the two apart. Zeroes could come from either. The pattern is part of the disk format.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <string_view>

namespace keel::storage {

// Unwritten space repeats these four bytes, aligned to the start of the file. None of them occurs in valid UTF-8.
inline constexpr std::string_view kFillerWord = "\xf5\xc0\xfa\xc1";

// Writes to `out` the `size` bytes of filler that belong at `offset` of a file.
inline void MakeFiller(uint64_t offset, size_t size, char* out) {
  size_t done = 0;
  for (; done < std::min(size, kFillerWord.size()); ++done) {
    out[done] = kFillerWord[(offset + done) % kFillerWord.size()];
  }
  for (; done < size; done *= 2) std::memcpy(out + done, out, std::min(done, size - done));
}

// The next two functions require that `bytes` start at a file offset that is a multiple of four.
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
