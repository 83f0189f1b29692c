#pragma once

// The two routes with which any program follows a configuration (docs/config-instances.md, "Over HTTP").

#include "server/layers/config/blocking_call.h"

namespace keel::server::configs {

// Answers with the instance's files, as soon as they differ from those that it knows. Does not block.
void ServeRelease(rest::Call& call);
// Stores an instance's report. An unchanged one only renews its lease.
absl::Status TakeReport(BlockingCall& call, rest::Json& answer);

}  // namespace keel::server::configs
