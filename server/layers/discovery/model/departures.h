#pragma once

// Remembers who had an instance that has left its address, so that their late requests do not reach the next instance
// of that id. The table has a fixed size, and forgets the oldest of about 130,000 entries.

#include <string>
#include "proto/consul.pb.h"
#include "server/store/apply/overlay.h"

namespace keel::server::consul {

// Notes that the instance `id` has left `host`, and that the address `caller` has run, registered or removed it there.
void NoteDeparture(Overlay& keys, const std::string& id, const std::string& host, const std::string& caller);

enum class FormerRole { kNone, kManager, kHost };
// Returns what `caller` was to an earlier instance of the same id at another address.
FormerRole FormerRoleOf(Overlay& keys, const consulpb::Registration& instance, const std::string& caller);

}  // namespace keel::server::consul
