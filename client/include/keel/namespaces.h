#pragma once

// Namespaces: prefixes with an owner and limits. Keel's own, from version 0.2 on; docs/namespaces.md has the rules.
//
//   auto done = client.namespaces().Set("/billing/", {.owner = "role:billing", .max_bytes = 1 << 30});
//
// A request over a limit fails with kResourceExhausted, has changed nothing, and is not tried again by the client.
// Prefixes are those of the whole keyspace: ClientOptions::key_prefix is not put before them.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "keel/options.h"
#include "keel/types.h"

namespace keel {

namespace client {
class Core;
}

// What is not given stays as it is. Zero, or an empty owner, takes the setting away.
struct NamespaceSettings {
  std::optional<std::string> owner = std::nullopt;  // "user:NAME" or "role:NAME".
  std::optional<int64_t> max_bytes = std::nullopt;  // Of the keys and values that exist now.
  std::optional<int64_t> max_keys = std::nullopt;
  std::optional<int64_t> requests_per_second = std::nullopt;  // At each member.
  std::optional<int64_t> watches_per_second = std::nullopt;   // New watches, at each member.
  std::optional<absl::Duration> history = std::nullopt;       // Rounded up to whole seconds.
};

struct NamespaceStatus {
  struct Use {
    int64_t used = 0;
    int64_t limit = 0;    // 0: none.
    int64_t refused = 0;  // By the member that answered, since it started.
  };

  std::string prefix;
  std::string owner;
  Use bytes;
  Use keys;
  // `used` is what arrived at the member that answered in the last second, refused or not.
  Use requests;
  Use watches;
  // The keys that existed before the namespace are still being counted: bytes and keys are too low, and their limits
  // are not enforced yet.
  bool counting = false;
  absl::Duration history;        // Zero: as long as the store keeps history.
  int64_t compact_revision = 0;  // The oldest revision at which the whole namespace can be read; 0: all of them.
};

struct NamespaceResponse {
  ResponseHeader header;
  NamespaceStatus status;
};

struct NamespacesResponse {
  ResponseHeader header;
  std::vector<NamespaceStatus> namespaces;  // By prefix.
};

// Thread-safe. Part of a Client. With authentication, Set and Remove are root's.
class Namespaces {
 public:
  explicit Namespaces(client::Core& core) : core_(core) {}
  Namespaces(const Namespaces&) = delete;
  Namespaces& operator=(const Namespaces&) = delete;

  // Creates or changes. kFailedPrecondition: it would overlap another namespace, or a member runs version 0.1.
  absl::StatusOr<NamespaceResponse> Set(std::string_view prefix, const NamespaceSettings& settings,
                                        const CallOptions& call = {});
  // The keys stay. kNotFound.
  absl::StatusOr<ResponseHeader> Remove(std::string_view prefix, const CallOptions& call = {});
  // kNotFound, also for a namespace that the caller does not own.
  absl::StatusOr<NamespaceResponse> Get(std::string_view prefix, const CallOptions& call = {});
  // Those that the caller owns; all of them for root.
  absl::StatusOr<NamespacesResponse> List(const CallOptions& call = {});

  // The same without waiting; see Callback. `done` may run before the call returns.
  void SetAsync(std::string_view prefix, const NamespaceSettings& settings, const CallOptions& call,
                Callback<NamespaceResponse> done);
  void RemoveAsync(std::string_view prefix, const CallOptions& call, Callback<ResponseHeader> done);
  void GetAsync(std::string_view prefix, const CallOptions& call, Callback<NamespaceResponse> done);
  void ListAsync(const CallOptions& call, Callback<NamespacesResponse> done);

 private:
  client::Core& core_;
};

}  // namespace keel
