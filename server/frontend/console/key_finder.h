#pragma once

// Searches that would take a browser too many requests. They check no rights.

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
  std::string key;  // With `range_end` as in a RangeRequest.
  std::string range_end;
  std::string text;  // What a key must contain; ASCII letters match in either case.
  size_t skip = 0;   // Bytes at the start of each key that are not searched.
  size_t matches_max = 100;
  size_t matches_bytes_max = 1u << 20;
  int64_t keys_max = 100'000;  // To look at.
};

struct KeyMatches {
  struct Match {
    std::string key;
    storage::KeyFacts facts;
  };

  std::vector<Match> matches;
  int64_t examined = 0;
  std::optional<std::string> next;  // The first key that was not examined; nullopt: the range has ended.
};

// Reads the index only, no value.
absl::StatusOr<KeyMatches> SearchKeys(const storage::KeyspaceReader& keys, const KeySearch& search);

// The name of the lock, election, read-write lock or semaphore in which `key`, attached to `lease`, is a place;
// nullopt: none of their recipes makes such a key. A part of `key`.
std::optional<std::string_view> LockNameOf(std::string_view key, int64_t lease);

struct LockLeases {
  std::vector<int64_t> leases;  // Their keys include a place in each of the first `names_max` locks by name.
  size_t names = 0;             // Of all locks that were found.
};

// Of the locks whose names contain `text`.
LockLeases FindLockLeases(const storage::StateStore& store, std::string_view text, size_t names_max);

}  // namespace keel::server
