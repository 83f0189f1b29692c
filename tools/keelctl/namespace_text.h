#pragma once

// How keelctl reads the limits of namespaces, and shows their use. Pure.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "keel/namespaces.h"

namespace keel::ctl {

// "1000", "10kB", "1.5GiB": decimal or binary units up to tera. Nullopt: no size.
std::optional<int64_t> ParseByteSize(std::string_view text);

// "250 of 1000 (25%)", or "250" where the limit is 0.
std::string CountAgainstLimit(double used, double limit);
// The same in bytes: "25 kB of 1.0 MB (3%)".
std::string BytesAgainstLimit(double used, double limit);

// Lines that end in "\n".
std::string NamespaceTable(const std::vector<NamespaceStatus>& namespaces);
std::string NamespaceDetails(const NamespaceStatus& status);
// A line for each limit of bytes or keys that the namespace is over.
std::string OverLimitWarnings(const NamespaceStatus& status);
// One line: {"namespaces": [...]}.
std::string NamespacesJson(const std::vector<NamespaceStatus>& namespaces);

}  // namespace keel::ctl
