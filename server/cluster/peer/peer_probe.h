#pragma once

// Tells a peer whose process has ended from one that is slow or cut off: a host whose process is gone refuses
// connections at once, a partition answers nothing.

#include <vector>

#include "absl/time/time.h"
#include "base/url.h"

namespace keel::server {

enum class Liveness {
  kEnded,    // Its host says that nobody listens.
  kAlive,    // Somebody does.
  kUnknown,  // No answer in time, or no way to ask.
};

// Asks one address. Blocks for `patience` at most, and for the resolver when the host is a name.
Liveness ProbeAddress(const Url& url, absl::Duration patience);
// All addresses of a peer: ended when each says so.
Liveness ProbePeer(const std::vector<Url>& urls, absl::Duration patience);

}  // namespace keel::server
