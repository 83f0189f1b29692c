#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "keel/kv.h"
#include "keel/service_registry.h"

namespace keel::client {

// Validates the options for DNS and for keeping instances listed when many leases expire at once. Returns
// kInvalidArgument with the name of the invalid option.
absl::Status CheckPublishOptions(const RegisterOptions& options);

// The keys of one registration: the endpoint, the catalog record and the DNS record (docs/services.md, "Stored
// format"). They change together in one transaction. Owned by one thread, except for the accessors.
class ServiceKeys {
 public:
  ServiceKeys(Client& client, std::string_view service, const std::string& address, const RegisterOptions& options);

  // Writes `instance` to the keys, attached to `lease`. The first call overwrites any earlier registration. Later calls
  // return kAlreadyExists if another client has registered the address. Keys that the server kept after their lease
  // expired are not a conflict.
  absl::Status Write(const ServiceInstance& instance, LeaseId lease, const CallOptions& call);
  // Deletes the keys. If `lease` is nonzero, the endpoint key stays, marked as leaving, until the caller revokes the
  // lease.
  absl::Status Remove(const ServiceInstance& instance, LeaseId lease, const CallOptions& call);

  const std::string& endpoint_key() const { return endpoint_key_; }
  std::string dns_name() const { return is_published_ ? dns_name_ : ""; }

 private:
  using Values = std::map<std::string, std::optional<std::string>>;  // Maps keys to values; nullopt deletes the key.

  // Returns the endpoint key's value with its health set to kLeaving, or nullopt if the key does not exist. This lets
  // watchers tell a deliberate removal from an expired lease.
  std::optional<std::string> LeavingValue(ServiceInstance instance) const;
  Values ValuesOf(const ServiceInstance& instance, std::optional<std::string> endpoint) const;
  // Writes the result of `values` in one transaction. If the keys have changed, calls `values` again and retries.
  absl::Status Commit(const std::function<Values()>& values, LeaseId lease, CallOptions call);
  absl::Status Adopt(const TxnResponse& found);

  Client& client_;
  const std::string service_;
  const RegisterOptions options_;
  const std::string endpoint_key_;
  const std::string catalog_key_;
  std::string dns_key_;  // Empty: no DNS record.
  std::string dns_name_;
  std::string host_;
  uint16_t port_ = 0;
  std::atomic<bool> is_published_;

  bool has_written_ = false;
  int64_t endpoint_revision_ = 0;  // The key's last seen revision. Zero if it does not exist.
  int64_t catalog_revision_ = 0;
  // The leases used in or since the last successful write. Keys attached to them belong to this registration.
  std::vector<LeaseId> own_leases_;
  Values written_;  // These values are stored already, and need not be written again.
};

}  // namespace keel::client
