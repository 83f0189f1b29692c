#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/time/time.h"
#include "proto/command.pb.h"
#include "server/layers/discovery/services/mass_failure_guard.h"
#include "server/layers/discovery/services/service_records.h"
#include "server/store/store.h"
#include "storage/state/state_store.h"

namespace keel::server {

// Keeps a service's instances registered when too many of their leases expire at once, by moving their keys to new
// leases (retention leases). It runs on the leader (docs/services.md).
class ServiceGuard final : public ExpiryHook {
 public:
  explicit ServiceGuard(Store* store) : store_(*store) { store->SetExpiryHook(this); }

  // Resumes tracking the leases that earlier leaders created to keep expired registrations alive.
  void OnLeading(const std::vector<storage::LeaseRecord>& leases, FindLease find, absl::Time now) override;
  // Moves expiring registrations to new leases if too many instances of their service are missing.
  std::vector<command::Command> BeforeExpiry(const std::vector<LeaseTable::Expired>& expired, absl::Time now) override;
  // Deletes the retained records of services that have recovered.
  std::vector<command::Command> BetweenExpiries(absl::Time now) override;

 private:
  struct Service {
    double share = 1;
    absl::Duration ttl;  // The TTL of the instance that expired last.
    // The catalog keys that expired in the last `ttl` and were not retained.
    std::map<std::string, absl::Time> vanished;
    MassFailureGuard guard;
    size_t retained = 0;  // The number of retained instances at the last count.
    std::vector<storage::LeaseId> retention_leases;
  };

  // Tells the guard how many instances are missing, and returns its verdict. `name` is the catalog prefix.
  bool CountMissing(const std::string& name, Service* service, absl::Time now) const;
  void Review(const std::string& name, Service* service, absl::Time now, std::vector<command::Command>* commands) const;
  storage::LeaseId NewRetentionLease();

  const Store& store_;
  const StateFacts state_ = store_.facts();
  FindLease find_lease_;
  std::map<std::string, Service> services_;
  absl::Time next_review_ = absl::InfinitePast();
  uint32_t last_serial_ = 0;
};

}  // namespace keel::server
