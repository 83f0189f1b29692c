#pragma once

#include <cstdint>
#include <string>
#include <vector>
#include "absl/functional/function_ref.h"
#include "absl/synchronization/mutex.h"
#include "proto/joining.pb.h"
#include "storage/state/state_store.h"

namespace keel::server {

// Remembers the last member that has called with writes of another founding. Without --join such a member exits, so
// only the others can tell the operator. Thread-safe.
class RefusedMember {
 public:
  using Members = std::vector<storage::MemberRecord>;

  void Note(const joining::Request& caller, const Members& members, absl::Time now);
  // Returns its id until it is removed, or a member at its address is connected. One that was not listed counts for an
  // hour. Otherwise returns zero.
  uint64_t Current(const Members& members, absl::FunctionRef<bool(uint64_t)> is_connected, absl::Time now);

 private:
  absl::Mutex mu_;
  joining::Request caller_ ABSL_GUARDED_BY(mu_);
  absl::Time unlisted_until_ ABSL_GUARDED_BY(mu_) = absl::InfinitePast();
};

}  // namespace keel::server
