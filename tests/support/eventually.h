#pragma once

#include <functional>

#include "absl/time/time.h"

namespace keel {

// Polls `holds` until it returns true. Returns false if `timeout` passes first. Use it for state that offers no
// notification, such as another process's.
bool Eventually(const std::function<bool()>& holds, absl::Duration timeout = absl::Minutes(1));

}  // namespace keel
