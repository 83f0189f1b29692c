#pragma once

// Only the member that forms a cluster loads its --restore-from. The others tell it what they would have loaded, so
// that it passes over no newer backup.

#include <string>
#include "proto/joining.pb.h"

namespace keel::server {

// Sets no field if `place` is empty or has nothing to load. It may block for long.
joining::RestoreSource DescribeRestoreSource(const std::string& place);

}  // namespace keel::server
