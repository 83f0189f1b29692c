#pragma once

#include <functional>
#include <optional>
#include <vector>
#include "proto/command.pb.h"
#include "server/store/lease/lease_table.h"

namespace keel::server {

// Lets a feature such as service discovery propose commands before leases expire. A hook can neither prevent nor delay
// an expiry. The leader's LeaseKeeper calls one method at a time.
class ExpiryHook {
 public:
  // Returns what the leader knows of a lease now.
  using FindLease = std::function<std::optional<LeaseTable::Facts>(storage::LeaseId)>;

  virtual ~ExpiryHook() = default;

  // Called with all leases when this member becomes leader. Only BeforeExpiry() and BetweenExpiries() may call `find`.
  virtual void OnLeading(const std::vector<storage::LeaseRecord>& leases, FindLease find, absl::Time now) = 0;
  // Returns the commands to apply, in order, before the leases end.
  virtual std::vector<command::Command> BeforeExpiry(const std::vector<LeaseTable::Expired>& expired,
                                                     absl::Time now) = 0;
  // Returns commands for periodic cleanup. It is called often, but never while leases are being expired.
  virtual std::vector<command::Command> BetweenExpiries(absl::Time now) = 0;
};

}  // namespace keel::server
