#pragma once

#include <functional>
#include <optional>
#include <vector>
#include "proto/command.pb.h"
#include "server/store/lease/lease_table.h"

namespace keel::server {

// Lets a recipe act before leases expire. It returns ordinary commands, and can neither prevent nor delay an expiry.
// The leader's lease keeper calls one method at a time.
class ExpiryHook {
 public:
  // Returns what the leader knows of a lease now.
  using FindLease = std::function<std::optional<LeaseTable::Facts>(storage::LeaseId)>;

  virtual ~ExpiryHook() = default;

  // A term of leadership starts with these leases. Only the two methods that return commands may use `find`.
  virtual void OnLeading(const std::vector<storage::LeaseRecord>& leases, FindLease find, absl::Time now) = 0;
  // Returns the commands to apply, in order, before the leases end.
  virtual std::vector<command::Command> BeforeExpiry(const std::vector<LeaseTable::Expired>& expired,
                                                     absl::Time now) = 0;
  // Returns further commands. It is called often, but only while no expiry is under way.
  virtual std::vector<command::Command> BetweenExpiries(absl::Time now) = 0;
};

}  // namespace keel::server
