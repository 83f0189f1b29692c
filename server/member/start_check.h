#pragma once

#include "absl/status/status.h"
#include "server/member/config.h"

namespace keel::server {

// Finds the errors that would stop a start with this configuration, such as conflicting settings, unusable
// certificates, or a data directory of another store or a newer format. It changes nothing and asks no peer, so the
// member may be running meanwhile.
absl::Status CheckStart(Config config);

// Checks that the process has enough file descriptors left to start its threads and to accept clients.
absl::Status CheckFreeDescriptors();
// Blocks until that check passes, and logs why.
void AwaitFreeDescriptors();

// Fails if a drill would write its log into the original. It must be called before the log is opened.
absl::Status CheckDrillsLogOutputs(Config config);

}  // namespace keel::server
