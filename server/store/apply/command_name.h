#pragma once

#include "proto/command.pb.h"

namespace keel::server {

// A kind of command as metrics call it; "" for none. Who ends a lease does not matter to them.
const char* CommandName(command::Command::BodyCase body);

}  // namespace keel::server
