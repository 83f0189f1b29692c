#pragma once

// The errors that clients get about namespaces.

#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/status.h"

namespace keel::storage {

class Namespace;

enum class NamespaceLimit : char { kBytes, kKeys, kRequests, kWatches, kHistory };

// Returns kResourceExhausted, with a text that names the namespace, its owner, the limit and `excess`.
absl::Status OverLimitError(const Namespace& space, NamespaceLimit limit, int64_t excess);

struct ExceededLimit {
  std::string prefix;
  NamespaceLimit limit;
};
// Returns the limit in a status that OverLimitError() made in this process, or nullopt for any other status.
std::optional<ExceededLimit> ExceededLimitOf(const absl::Status& status);
inline bool IsOverLimit(const absl::Status& status) { return ExceededLimitOf(status).has_value(); }

absl::Status NamespaceNotFoundError(const std::string& prefix);

}  // namespace keel::storage
