#pragma once

// Only the member that forms a cluster loads its --restore-from. The others tell it what they would have loaded, so
// that it passes over no newer backup.

#include <string>
#include "proto/joining.pb.h"
#include "server/member/config.h"
#include "server/member/start/archive_reach.h"

namespace keel::server {

// Sets no field if `place` is empty or has nothing to load. It may block for long.
joining::RestoreSource DescribeRestoreSource(const std::string& place);

// Returns the member's archive::FileHeader::founding_flag.
uint32_t FoundingFlagOf(const Config& config);

// Returns true if the cluster in --archive-dir, which is `archived`, has served with this member's --restore-from or
// --form-empty, and may have writes that `source` lacks. Unlike a note, the archive outlasts the loss of all hosts.
bool HasArchivedBeyond(const Config& config, const joining::RestoreSource& source, const ArchiveReach& archived);

// Returns true if the member's note or its archive shows that --restore-from is left over from an earlier restore.
bool IsSpent(const Config& config, const joining::RestoreSource& source, const ArchiveReach& archived);

}  // namespace keel::server
