#pragma once

// Searches that run on the member, because a browser would need too many requests for them. They check no rights.

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "storage/state/state_store.h"

namespace keel::server {

struct KeySearch {
  std::string key;  // `key` and `range_end` mean the same as in a RangeRequest.
  std::string range_end;
  std::string text;  // A key must contain this text. The case of ASCII letters is ignored.
  size_t skip = 0;   // Bytes at the start of each key that are not searched.
  size_t matches_max = 100;
  size_t matches_bytes_max = 1u << 20;
  int64_t keys_max = 100'000;  // The most keys to examine.
};

struct KeyMatches {
  struct Match {
    std::string key;
    storage::KeyFacts facts;
  };

  std::vector<Match> matches;
  int64_t examined = 0;
  std::optional<std::string> next;  // The key at which to resume, or nullopt if the whole range was searched.
};

// Finds the keys that match `search`. Reads only the index, not the values.
absl::StatusOr<KeyMatches> SearchKeys(const storage::KeyspaceReader& keys, const KeySearch& search);

}  // namespace keel::server
