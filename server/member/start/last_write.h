#pragma once

#include "raft/types.h"
#include "storage/log/raft_log.h"

namespace keel::server {

// Returns an entry after which the log has no write of a client. The search goes back from the end, and also stops at
// the log's start, at an entry that cannot be read, and after 1,000 entries. Thread-safe.
raft::Index FindLastWrite(const storage::RaftLog& log);

}  // namespace keel::server
