#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>
#include "absl/status/statusor.h"
#include "server/layers/discovery/services/service_records.h"
#include "server/store/store.h"

namespace keel::server {

// Reads the service catalog from this member's own state, so it needs no quorum. It keeps the parsed records, and
// checks them against the key index whenever the store's revision has moved. Not thread-safe.
class CatalogReader {
 public:
  using Instances = std::vector<const CatalogInstance*>;

  explicit CatalogReader(Store* store) : store_(*store) {}

  // Returns the instances that clients should use. They stay valid until the next call. This may wait for the disk.
  // REQUIRES: the caller has a port_user, and `service` contains neither '/' nor '%'.
  absl::StatusOr<Instances> Usable(const Caller& caller, const std::string& service);

 private:
  struct Record {
    int64_t mod_revision = 0;
    size_t bytes = 0;
    std::unique_ptr<const CatalogInstance> instance;  // Null if it is not usable.
  };
  struct Service {
    int64_t revision = 0;  // The store's revision when `records` were last checked.
    size_t bytes = 0;      // Reading stops once this passes the limit for a service, which leaves `records` incomplete.
    std::map<std::string, Record, std::less<>> records;  // By key.
  };

  absl::StatusOr<Instances> Read(const std::string& prefix);
  static absl::StatusOr<Service> Refreshed(Service old, const CheckedView& view, const std::string& prefix);

  Store& store_;
  std::map<std::string, Service> services_;  // By key prefix. A service without records has no entry.
  size_t bytes_ = 0;
};

}  // namespace keel::server
