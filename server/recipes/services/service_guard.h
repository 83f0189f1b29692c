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
#include "server/store/lease/lease_table.h"
#include "storage/state/state_store.h"

namespace keel::server {

// The leader's guard against the mass expiry of a service (README.md). It reads the store and returns ordinary
// commands; it proposes nothing and changes no deadline. Owned by the lease keeper's thread.
class ServiceGuard {
 public:
  // What the leader's table says about a lease now.
  using FindLease = std::function<std::optional<LeaseTable::Facts>(storage::LeaseId)>;

  ServiceGuard(const storage::StateStore* store, FindLease find_lease)
      : store_(*store), find_lease_(std::move(find_lease)) {}

  // Starts a term of leadership: takes over the retention leases among `leases`.
  void Inherit(const std::vector<storage::LeaseRecord>& leases, absl::Time now);
  // The commands to apply, in order, before the leases of `expired` end. Empty unless a service is in a mass expiry.
  std::vector<command::Command> Retain(const std::vector<LeaseTable::Expired>& expired, absl::Time now);
  // The commands that delete the retained records of services that have recovered.
  // REQUIRES: the commands of the last Retain() are applied or given up.
  std::vector<command::Command> Release(absl::Time now);

  bool is_release_due(absl::Time now) const { return !services_.empty() && now >= next_review_; }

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

  const storage::StateStore& store_;
  const FindLease find_lease_;
  std::map<std::string, Service> services_;
  absl::Time next_review_ = absl::InfinitePast();
  uint32_t last_serial_ = 0;
};

}  // namespace keel::server
