#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/time/time.h"
#include "proto/command.pb.h"
#include "server/recipes/services/service_records.h"
#include "server/store/store.h"
#include "storage/state/state_store.h"

namespace keel::server {

// The leader's guard against the mass expiry of a service (docs/services.md).
class ServiceGuard final : public ExpiryHook {
 public:
  explicit ServiceGuard(Store* store) : state_(**store->Read(Caller::Internal(), {})) { store->SetExpiryHook(this); }

  // Takes over the retention leases among `leases`.
  void OnLeading(const std::vector<storage::LeaseRecord>& leases, FindLease find, absl::Time now) override;
  // Retains the records of services that are in a mass expiry.
  std::vector<command::Command> BeforeExpiry(const std::vector<LeaseTable::Expired>& expired, absl::Time now) override;
  // Deletes the retained records of services that have recovered.
  std::vector<command::Command> BetweenExpiries(absl::Time now) override;

 private:
  struct Service {
    double share = 1;
    absl::Duration ttl;                             // Of the instance that expired last.
    std::map<std::string, absl::Time> vanished;     // Catalog keys that expired unretained within `ttl`.
    absl::Time exceeded_at = absl::InfinitePast();  // When too many instances were last seen missing.
    size_t retained = 0;                            // Instances, at the last count.
    absl::Time returned_at = absl::InfinitePast();  // When that number last fell.
    std::vector<storage::LeaseId> retention_leases;
  };

  // Counts the instances of the service with the catalog prefix `name`. True: more than its share are missing.
  bool IsShareExceeded(const std::string& name, Service* service, absl::Time now) const;
  void Review(const std::string& name, Service* service, absl::Time now, std::vector<command::Command>* commands) const;
  storage::LeaseId NewRetentionLease();

  const storage::StateStore& state_;
  FindLease find_lease_;
  std::map<std::string, Service> services_;
  absl::Time next_review_ = absl::InfinitePast();
  uint32_t last_serial_ = 0;
};

}  // namespace keel::server
