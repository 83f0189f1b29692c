#pragma once

// Definitions that apply shares with the code that proposes namespace commands.

#include <cstdint>

#include "absl/status/status.h"
#include "storage/state/namespace_book.h"
#include "storage/state/revision_map.h"

namespace keel::server {

// A new namespace's existing keys are counted in steps of this many per log entry. Other writes wait during a step.
inline constexpr uint32_t kNamespaceCountKeys = 2048;

// Returns kFailedPrecondition if there is namespace data that version 0.1 cannot handle. The error says how to remove
// it.
absl::Status CheckNamespacesAllowDowngrade(const storage::NamespaceBook& book,
                                           const storage::CompactRevisions& compacted);

}  // namespace keel::server
