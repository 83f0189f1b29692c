#pragma once

// Monotonic deadlines for gRPC calls. A deadline in wall time would move when the wall clock is set. Only modules that
// link gRPC may include this file.

#include <grpc/support/time.h>

#include <algorithm>

#include "absl/time/time.h"

namespace keel {

// Returns the deadline that is `left` from now, but at most a year away.
inline gpr_timespec GrpcDeadlineIn(absl::Duration left) {
  left = std::clamp(left, absl::ZeroDuration(), absl::Hours(24 * 365));
  return gpr_time_add(gpr_now(GPR_CLOCK_MONOTONIC), gpr_time_from_nanos(absl::ToInt64Nanoseconds(left), GPR_TIMESPAN));
}

// Returns the time left until `deadline`, which comes from a gRPC context's raw_deadline().
inline absl::Duration LeftUntil(gpr_timespec deadline) {
  const gpr_timespec left =
      gpr_time_sub(gpr_convert_clock_type(deadline, GPR_CLOCK_MONOTONIC), gpr_now(GPR_CLOCK_MONOTONIC));
  return absl::Seconds(left.tv_sec) + absl::Nanoseconds(left.tv_nsec);
}

}  // namespace keel
