#pragma once

// Connects the archiver to a member's configuration and metrics.

#include "absl/status/status.h"
#include "server/member/bootstrap.h"
#include "server/member/config.h"
#include "server/store/metrics.h"
#include "server/upkeep/archive/archiver.h"

namespace keel::server {

bool IsArchiving(const Config& config);

// Validates the archive flags without touching the disk. kInvalidArgument names the flag, its value and the fix.
absl::Status CheckArchiveFlags(const Config& config);

// For `keeld --check`: tests that the archive's bucket, if it has one, allows all that a member does. A start does not
// test that, because a member must serve while its archive is down.
absl::Status CheckArchiveBucket(const Config& config);

// Fills all options except `read_index`, which needs the node. `data` must outlive the archiver.
// REQUIRES: CheckArchiveFlags() has accepted `config`.
archive::ArchiverOptions ArchiverOptionsOf(const Config& config, const Bootstrapped& data);

void AddArchiveSeries(const archive::Archiver* archiver, Metrics* metrics);

}  // namespace keel::server
