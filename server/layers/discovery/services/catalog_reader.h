#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>
#include "absl/status/statusor.h"
#include "server/layers/discovery/services/servers.h"
#include "server/layers/discovery/services/service_records.h"
#include "server/store/store.h"

namespace keel::server {

// Reads the service catalog from this member's own state, so it needs no quorum. It keeps the parsed records, and
// checks them against the key index whenever the store's revision has moved. Not thread-safe.
class CatalogReader {
 public:
  using Instances = std::vector<const CatalogInstance*>;

  CatalogReader(Store* store, consul::ListServers servers) : store_(*store), list_servers_(std::move(servers)) {}

  // Returns the instances that clients should use. They stay valid until the next call. This may wait for the disk.
  // REQUIRES: the caller has a port_user, and `service` contains neither '/' nor '%'.
  absl::StatusOr<Instances> Usable(const Caller& caller, const std::string& service);
  // Returns the first stored node whose name and host `wanted` accepts, and that the caller may see.
  absl::StatusOr<std::optional<CatalogNode>> Node(const Caller& caller,
                                                  absl::FunctionRef<bool(const CatalogNode&)> wanted);
  // Returns a service that has an instance at this IP address, or an empty string.
  absl::StatusOr<std::string> ServiceAt(const Caller& caller, const std::string& host);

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

  // Runs `work` as a read of `prefix`. The work checks the rights.
  absl::Status Guarded(const Caller& caller, const std::string& prefix,
                       absl::FunctionRef<absl::Status(const Caller&)> work);
  absl::StatusOr<std::vector<std::string>> Spellings(const std::string& service);
  absl::Status Read(const std::string& prefix, Instances* instances);
  bool MaySeeNode(const Caller& caller, Overlay& keys, const std::string& node) const;
  static absl::StatusOr<Service> Refreshed(Service old, CheckedView view, const std::string& prefix);

  Store& store_;
  std::map<std::string, Service> services_;  // By key prefix. A service without records has no entry.
  size_t bytes_ = 0;
  const consul::ListServers list_servers_;
  std::vector<CatalogInstance> servers_;
  std::map<std::string, std::vector<std::string>> spellings_;  // By service, at the revision `spelled_at_`.
  storage::Revision spelled_at_;
  // The nodes with their stored names, since the revision `nodes_at_`. Imported ones follow again as Consul named them.
  std::vector<std::pair<std::string, CatalogNode>> nodes_;
  storage::Revision nodes_at_;
};

}  // namespace keel::server
