#pragma once

// Namespaces are prefixes with an owner and limits (docs/namespaces.md). They need Keel 0.2 or later.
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

// An unset field keeps its value. Zero, or an empty owner, removes the setting.
struct NamespaceSettings {
  std::optional<std::string> owner = std::nullopt;  // "user:NAME" or "role:NAME".
  std::optional<int64_t> max_bytes = std::nullopt;  // Limits the size of the current keys and values.
  std::optional<int64_t> max_keys = std::nullopt;
  std::optional<int64_t> requests_per_second = std::nullopt;  // The limit applies at each member.
  std::optional<int64_t> watches_per_second = std::nullopt;   // Limits new watches at each member.
  // How long old revisions stay readable, rounded up to whole seconds.
  std::optional<absl::Duration> history = std::nullopt;
};

struct NamespaceStatus {
  struct Use {
    int64_t used = 0;
    int64_t limit = 0;    // Zero means no limit.
    int64_t refused = 0;  // The requests that the answering member has refused since it started.
  };

  std::string prefix;
  std::string owner;
  Use bytes;
  Use keys;
  // For `requests` and `watches`, `used` is the number that the answering member received in the last second, including
  // refused ones.
  Use requests;
  Use watches;
  // True while the server is still counting keys that predate the namespace. Until it finishes, `bytes` and `keys` are
  // too low, and their limits are not enforced.
  bool counting = false;
  absl::Duration history;  // How long old revisions are kept. Zero means that only store-wide compaction applies.
  // The oldest revision at which the whole namespace is readable, or 0 if it has never been compacted.
  int64_t compact_revision = 0;
};

struct NamespaceResponse {
  ResponseHeader header;
  NamespaceStatus status;
};

struct NamespacesResponse {
  ResponseHeader header;
  std::vector<NamespaceStatus> namespaces;  // Sorted by prefix.
};

// Thread-safe, and valid as long as its Client. With authentication, only root may call Set() and Remove().
class Namespaces {
 public:
  explicit Namespaces(client::Core& core) : core_(core) {}
  Namespaces(const Namespaces&) = delete;
  Namespaces& operator=(const Namespaces&) = delete;

  // Creates or changes a namespace. Returns kFailedPrecondition if it would overlap another, or if a member runs
  // version 0.1.
  absl::StatusOr<NamespaceResponse> Set(std::string_view prefix, const NamespaceSettings& settings,
                                        const CallOptions& call = {});
  // Removes the namespace but keeps its keys. Returns kNotFound if there is none.
  absl::StatusOr<ResponseHeader> Remove(std::string_view prefix, const CallOptions& call = {});
  // Returns kNotFound if the namespace does not exist or the caller does not own it.
  absl::StatusOr<NamespaceResponse> Get(std::string_view prefix, const CallOptions& call = {});
  // Lists the namespaces that the caller owns, or all of them for root.
  absl::StatusOr<NamespacesResponse> List(const CallOptions& call = {});

  // These are the asynchronous forms of the calls above; see Callback. `done` may run before the call returns.
  void SetAsync(std::string_view prefix, const NamespaceSettings& settings, const CallOptions& call,
                Callback<NamespaceResponse> done);
  void RemoveAsync(std::string_view prefix, const CallOptions& call, Callback<ResponseHeader> done);
  void GetAsync(std::string_view prefix, const CallOptions& call, Callback<NamespaceResponse> done);
  void ListAsync(const CallOptions& call, Callback<NamespacesResponse> done);

 private:
  client::Core& core_;
};

}  // namespace keel
