#pragma once

// The constants of bbolt's file format, for the reader and the writer. bbolt_image.h has the grammar.

#include <cstdint>
#include <string_view>

namespace keel::storage::bbolt {

inline constexpr uint64_t kPageHeaderBytes = 16;
inline constexpr uint64_t kMetaBytes = 64;
inline constexpr uint64_t kBucketBytes = 16;
inline constexpr uint64_t kElementBytes = 16;  // Branch and leaf elements have the same size.
inline constexpr uint32_t kMagic = 0xED0CDAED;
inline constexpr uint32_t kVersion = 2;

// Flags of a page.
inline constexpr uint16_t kBranch = 1;
inline constexpr uint16_t kLeaf = 2;
inline constexpr uint16_t kMeta = 4;
inline constexpr uint16_t kFreelist = 16;
// Flag of a leaf's element.
inline constexpr uint32_t kBucketElement = 1;

// Computes the checksum of a meta page.
inline uint64_t Fnv1a(std::string_view bytes) {
  uint64_t hash = 0xcbf29ce484222325u;
  for (const char c : bytes) hash = (hash ^ static_cast<uint8_t>(c)) * 0x100000001b3u;
  return hash;
}

}  // namespace keel::storage::bbolt
