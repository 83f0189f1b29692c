#pragma once

// The registrations of service instances, as the server reads them (docs/services.md, "Stored format").

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "records/service.h"
#include "server/store/store.h"

namespace keel::server {

using records::kNotRetainedMark;
using records::kRetainedMark;

// What the catalog says of an instance that clients should use.
struct CatalogInstance {
  std::string host;
  uint16_t port = 0;
  double weight = 1;
  std::vector<std::pair<std::string, std::string>> metadata;
  bool is_registered = false;  // It came through Consul's or Eureka's API, and has the following.
  std::vector<std::string> tags = {};
  std::string node = {};         // It is empty if the instance has an address of its own.
  std::string second_host = {};  // The tagged address of the other IP version than that of `host`, if any.
};

struct CatalogNode {
  std::string name;  // In lower case.
  std::string host;
  std::vector<std::pair<std::string, std::string>> metadata = {};
  std::string second_host = {};  // The tagged address of the other IP version than that of `host`, if any.
  std::string id = {};
};

// Returns nullopt if the instance is failing or leaving, or if its address or its catalog value is malformed.
std::optional<CatalogInstance> ParseUsableInstance(std::string_view address, const std::string& catalog_value);

struct ServiceRecord {
  struct Key {
    std::string key;
    std::string value;
    int64_t mod_revision = 0;
  };
  std::string service;  // The common prefix of the service's catalog keys.
  double share = 1;     // If more than this fraction of the instances is missing, expiring records are retained.
  int64_t retain_seconds = 0;
  std::vector<Key> keys;  // The catalog key comes first.
};

// The settings for mass-expiry protection, parsed from the JSON value of an instance's catalog key.
struct GuardRequest {
  double share = 0;               // The fraction of instances that may expire normally, in [0, 1).
  int64_t retain_seconds = 1;     // At least 1.
  std::vector<std::string> keys;  // The registration's other keys, without the client's key prefix.
};

// Returns nullopt if the value is malformed or does not ask for the guard.
std::optional<GuardRequest> ParseGuardRequest(const std::string& catalog_value);

// Returns the registrations on `lease` that ask for the guard. Each includes only the keys that are on that lease and
// contain `mark`. Skips malformed, oversized and unreadable records. Every key that it looks at lowers `room_bytes`,
// and it begins no further record once that is used up.
std::vector<ServiceRecord> ReadServiceRecords(const Store& store, storage::LeaseId lease, std::string_view mark,
                                              int64_t* room_bytes);

}  // namespace keel::server
