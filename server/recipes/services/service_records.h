#pragma once

// The registrations of service instances that are attached to a lease, as the mass-expiry guard reads them
// (docs/services.md, "Stored format").

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "storage/state/state_store.h"

namespace keel::server {

// Every value of a registration contains one of these. A key without the mark is never moved or deleted by the guard,
// so only a writer of the key can put the key under the guard.
inline constexpr std::string_view kNotRetainedMark = R"("retained":false)";
inline constexpr std::string_view kRetainedMark = R"("retained":true)";

struct ServiceRecord {
  struct Key {
    std::string key;
    std::string value;
    int64_t mod_revision = 0;
  };
  std::string service;  // The common prefix of the service's catalog keys.
  double share = 1;     // Of the service's instances that may vanish without being retained.
  int64_t retain_seconds = 0;
  std::vector<Key> keys;  // The catalog key first.
};

// What the value of a catalog key asks of the guard.
struct GuardRequest {
  double share = 0;               // In [0, 1).
  int64_t retain_seconds = 1;     // At least 1.
  std::vector<std::string> keys;  // The registration's other keys, without the client's key prefix.
};

// nullopt: the value is malformed or does not ask for the guard.
std::optional<GuardRequest> ParseGuardRequest(const std::string& catalog_value);

// At most `max` registrations on `lease` that ask for the guard, each with those of its keys that are on the same lease
// and contain `mark`. Malformed, oversized and unreadable records are skipped.
std::vector<ServiceRecord> ReadServiceRecords(const storage::StateStore& store, storage::LeaseId lease,
                                              std::string_view mark, size_t max);

}  // namespace keel::server
