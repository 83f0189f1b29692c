#pragma once

// Archiving as a member's configuration and metrics see it.

#include "absl/status/status.h"
#include "server/member/bootstrap.h"
#include "server/member/config.h"
#include "server/store/metrics.h"
#include "server/upkeep/archive/archiver.h"

namespace keel::server {

bool IsArchiving(const Config& config);

// kInvalidArgument says which flag, which value and what to do. Touches nothing on disk.
absl::Status CheckArchiveFlags(const Config& config);

// All but `read_index`, which needs the node. `data` outlives the archiver.
archive::ArchiverOptions ArchiverOptionsOf(const Config& config, const Bootstrapped& data);

void AddArchiveSeries(const archive::Archiver* archiver, Metrics* metrics);

}  // namespace keel::server
