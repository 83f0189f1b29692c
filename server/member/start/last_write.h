#pragma once

#include "raft/types.h"
#include "storage/data_dir.h"
#include "storage/log/raft_log.h"

namespace keel::server {

// Returns an entry after which the log has no write of a client. The search goes back from the end, and also stops at
// the log's start, at an entry that cannot be read, and after 1,000 entries. Thread-safe.
raft::Index FindLastWrite(const storage::RaftLog& log);
// The same for a log that is not open, and ends with the entry `last`. It reads the files, so it searches fewer
// entries.
raft::Index FindLastWrite(storage::DataDir& dir, raft::Index last);

}  // namespace keel::server
