#pragma once

// Parses the limits of namespaces and formats their usage. Pure.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "keel/namespaces.h"

namespace keel::ctl {

// Parses "1000", "10kB" or "1.5GiB", with decimal or binary units up to tera. Returns nullopt for other text.
std::optional<int64_t> ParseByteSize(std::string_view text);

// Returns a text such as "250 of 1000 (25%)", or just "250" if the limit is 0.
std::string CountAgainstLimit(double used, double limit);
// Like CountAgainstLimit(), but for bytes: "250 kB of 1.0 MB (25%)".
std::string BytesAgainstLimit(double used, double limit);

// These return whole lines that end in "\n".
std::string NamespaceTable(const std::vector<NamespaceStatus>& namespaces);
std::string NamespaceDetails(const NamespaceStatus& status);
// Returns a warning line for each byte or key limit that the namespace exceeds.
std::string OverLimitWarnings(const NamespaceStatus& status);
// Returns one line of JSON: {"namespaces": [...]}.
std::string NamespacesJson(const std::vector<NamespaceStatus>& namespaces);

}  // namespace keel::ctl
