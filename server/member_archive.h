#pragma once

// Archiving as a member's configuration and metrics see it.

#include "absl/status/status.h"
#include "server/archive/archiver.h"
#include "server/bootstrap.h"
#include "server/config.h"
#include "server/metrics.h"

namespace keel::server {

bool IsArchiving(const Config& config);

// kInvalidArgument says which flag, which value and what to do. Touches nothing on disk.
absl::Status CheckArchiveFlags(const Config& config);

// All but `read_index`, which needs the node. `data` outlives the archiver.
archive::ArchiverOptions ArchiverOptionsOf(const Config& config, const Bootstrapped& data);

void AddArchiveSeries(const archive::Archiver* archiver, Metrics* metrics);

}  // namespace keel::server
