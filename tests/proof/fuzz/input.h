#pragma once

// How targets take an input apart. Any bytes are a valid input.

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace keel::fuzz {

// Removes the first byte and returns it; 0 when there is none.
uint8_t TakeByte(std::string_view* input);
// The reverse, for seeds.
std::string WithByte(uint8_t first, std::string_view rest);

// An input with several parts (frames, files, commands) has "<|>" between these records. Unlike a length prefix, a
// separator stays valid when a mutation inserts or removes bytes. There is always at least one record.
std::vector<std::string> SplitRecords(std::string_view input);
std::string JoinRecords(const std::vector<std::string>& records);

// `bytes` in pieces that are not empty, as a network might deliver them. The same `seed` cuts at the same places.
std::vector<std::string_view> Pieces(std::string_view bytes, uint64_t seed);

// Overwrites the bytes at `at` with a little-endian number. REQUIRES: they exist.
void Overwrite32(std::string* bytes, size_t at, uint32_t value);
void Overwrite64(std::string* bytes, size_t at, uint64_t value);

}  // namespace keel::fuzz
