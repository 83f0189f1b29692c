#pragma once

// Helpers with which targets take an input apart. Any bytes are a valid input.

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace keel::fuzz {

// Removes the first byte and returns it; 0 when there is none.
uint8_t TakeByte(std::string_view* input);
// Returns `first` followed by `rest`. Targets use it to build their seed inputs.
std::string WithByte(uint8_t first, std::string_view rest);

// Splits an input at each "<|>" into at least one record (a frame, file or command). Unlike a length prefix, a
// separator stays valid when a mutation inserts or removes bytes.
std::vector<std::string> SplitRecords(std::string_view input);
std::string JoinRecords(const std::vector<std::string>& records);

// Splits `bytes` into non-empty parts, as a network might. The same `seed` cuts at the same places.
std::vector<std::string_view> Pieces(std::string_view bytes, uint64_t seed);

// These overwrite the bytes at offset `at` with a little-endian number, which must fit within `bytes`.
void Overwrite32(std::string* bytes, size_t at, uint32_t value);
void Overwrite64(std::string* bytes, size_t at, uint64_t value);

}  // namespace keel::fuzz
