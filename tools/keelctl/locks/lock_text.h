#pragma once

// Formats the holders and waiters of a lock.

#include <string>
#include <vector>

#include "keel/lock_holder.h"

namespace keel::ctl {

// Returns one line without its end, such as: ann@web-1, keelctl[4242]: "nightly" (lease 694d81417acd4f10)
std::string LockEntryText(const LockEntry& entry);
// These return the output of `keelctl lock --show`.
std::string LockQueueText(const std::string& name, const std::vector<LockEntry>& queue);
std::string LockQueueJson(const std::string& name, const std::vector<LockEntry>& queue);

}  // namespace keel::ctl
