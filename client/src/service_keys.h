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

// kInvalidArgument names the option of the DNS record or of the guard that is out of its range.
absl::Status CheckPublishOptions(const RegisterOptions& options);

// The keys of one registration: the endpoint, the catalog record and the DNS record (docs/services.md, "Stored
// format"). They change together in one transaction. Owned by one thread, except for the accessors.
class ServiceKeys {
 public:
  ServiceKeys(Client& client, std::string_view service, const std::string& address, const RegisterOptions& options);

  // Makes the keys describe `instance`, on `lease`. The first call takes the keys over from any earlier registration.
  // Later calls take them over only from the server's guard. kAlreadyExists: somebody else has registered the address.
  absl::Status Write(const ServiceInstance& instance, LeaseId lease, const CallOptions& call);
  // Deregisters. With a `lease`, the endpoint is only marked as leaving, and the caller revokes the lease.
  absl::Status Remove(const ServiceInstance& instance, LeaseId lease, const CallOptions& call);

  const std::string& endpoint_key() const { return endpoint_key_; }
  std::string dns_name() const { return is_published_ ? dns_name_ : ""; }

 private:
  using Values = std::map<std::string, std::optional<std::string>>;  // By key; nullopt deletes.

  // Pools take an endpoint that disappears without this value for one that has expired. nullopt: it is not listed.
  std::optional<std::string> LeavingValue(ServiceInstance instance) const;
  Values ValuesOf(const ServiceInstance& instance, std::optional<std::string> endpoint) const;
  // `values` is asked again whenever the keys turn out to have changed.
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
  int64_t endpoint_revision_ = 0;  // As last seen; 0: the key does not exist.
  int64_t catalog_revision_ = 0;
  std::vector<LeaseId> own_leases_;  // Of the last successful write, and of the attempts since.
  Values written_;                   // What need not be written again.
};

}  // namespace keel::client
