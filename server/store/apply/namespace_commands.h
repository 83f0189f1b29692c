#pragma once

// What those who propose commands about namespaces share with apply.

#include <cstdint>

#include "absl/status/status.h"
#include "storage/state/namespace_book.h"
#include "storage/state/revision_map.h"

namespace keel::server {

// Keys that one log entry counts. It may have to read as many records from the disk while other writes wait.
inline constexpr uint32_t kNamespaceCountKeys = 2048;

// kFailedPrecondition says what version 0.1 could not take over, and how to remove that.
absl::Status CheckNamespacesAllowDowngrade(const storage::NamespaceBook& book,
                                           const storage::CompactRevisions& compacted);

}  // namespace keel::server
