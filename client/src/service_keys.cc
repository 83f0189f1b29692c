#include "client/src/service_keys.h"

#include <arpa/inet.h>

#include <algorithm>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "base/bitwise_crc32c.h"
#include "base/status_macros.h"
#include "base/string_view.h"
#include "base/url.h"
#include "client/src/service_instances.h"
#include "keel/client.h"

namespace keel::client {
namespace {

constexpr int kServiceWriteAttemptsMax = 4;
constexpr size_t kOwnLeasesMax = 8;

// Returns whether CoreDNS can serve `label`. CoreDNS looks names up in lower case, and treats "any" as a wildcard.
bool IsDnsLabel(const std::string& label) {
  return !label.empty() && label.size() <= 63 && label.front() != '-' && label.back() != '-' && label != "any" &&
         label.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-_") == std::string::npos;
}

std::vector<std::string> DnsLabels(const std::string& name) { return absl::StrSplit(name, '.'); }

// Returns a DNS label for the last part of the instance's key, from which CoreDNS builds the SRV target. Returns an
// empty string if `host` is neither an IP address nor a host name.
std::string InstanceLabel(const std::string& host, uint16_t port) {
  char bytes[16];
  if (inet_pton(AF_INET, host.c_str(), bytes) == 1) {
    return absl::StrCat(absl::StrReplaceAll(host, {{".", "-"}}), "-", port);
  }
  if (inet_pton(AF_INET6, host.c_str(), bytes) == 1) {
    return absl::StrCat(absl::BytesToHexString({bytes, sizeof bytes}), "-", port);
  }
  if (!std::ranges::all_of(DnsLabels(absl::AsciiStrToLower(host)), IsDnsLabel)) return "";
  return absl::StrCat("host-", absl::Hex(BitwiseCrc32c(host), absl::kZeroPad8), "-", port);
}

}  // namespace

absl::Status CheckPublishOptions(const RegisterOptions& options) {
  if (!options.dns_domain.empty() && !std::ranges::all_of(DnsLabels(options.dns_domain), IsDnsLabel)) {
    return absl::InvalidArgumentError(
        absl::StrCat("the DNS domain '", options.dns_domain, "' is not a lower-case name such as keel.internal"));
  }
  if (!(options.guard_share >= 0 && options.guard_share <= 1)) {
    return absl::InvalidArgumentError(
        absl::StrCat("the guard's share ", options.guard_share, " is not between 0 and 1"));
  }
  if (options.retain_max < absl::Seconds(1) || options.retain_max > absl::Hours(24)) {
    return absl::InvalidArgumentError(absl::StrCat(
        "the time to retain records, ", absl::FormatDuration(options.retain_max), ", is not between 1s and 24h"));
  }
  return absl::OkStatus();
}

ServiceKeys::ServiceKeys(Client& client, std::string_view service, const std::string& address,
                         const RegisterOptions& options)
    : client_(client),
      service_(service),
      options_(options),
      endpoint_key_(records::EndpointPrefix(service) + address),
      catalog_key_(records::CatalogPrefix(service) + address),
      is_published_(options.publish != Publish::kNever) {
  const absl::StatusOr<Url> url = ParseUrl("http://" + address);
  if (options.dns_domain.empty() || !IsDnsLabel(service_) || !url.ok()) return;
  const std::string label = InstanceLabel(url->host, url->port);
  if (label.empty()) return;
  host_ = url->host;
  port_ = url->port;
  dns_name_ = absl::StrCat(service_, ".", options.dns_domain);
  dns_key_ = records::CoreDnsPrefix(service_, options.dns_domain) + label;
}

absl::Status ServiceKeys::Write(const ServiceInstance& instance, LeaseId lease, const CallOptions& call) {
  if (instance.report.health == InstanceHealth::kPassing || options_.when_failing == WhenFailing::kMark) {
    return Commit([&] { return ValuesOf(instance, InstanceToJson(instance)); }, lease, call);
  }
  KEEL_RETURN_IF_ERROR(Commit([&] { return ValuesOf(instance, LeavingValue(instance)); }, lease, call));
  if (endpoint_revision_ == 0) return absl::OkStatus();
  return Commit([&] { return ValuesOf(instance, std::nullopt); }, lease, call);
}

absl::Status ServiceKeys::Remove(const ServiceInstance& instance, LeaseId lease, const CallOptions& call) {
  const auto values = [&] {
    Values removed = ValuesOf(instance, std::nullopt);
    for (auto& [key, value] : removed) value.reset();
    if (lease != 0) removed[endpoint_key_] = LeavingValue(instance);
    return removed;
  };
  return Commit(values, lease, call);
}

std::optional<std::string> ServiceKeys::LeavingValue(ServiceInstance instance) const {
  if (endpoint_revision_ == 0) return std::nullopt;
  instance.report.health = InstanceHealth::kLeaving;
  return InstanceToJson(instance);
}

ServiceKeys::Values ServiceKeys::ValuesOf(const ServiceInstance& instance, std::optional<std::string> endpoint) const {
  Values values = {{endpoint_key_, std::move(endpoint)}};
  if (!is_published_) return values;
  std::vector<std::string> keys = {endpoint_key_};
  if (!dns_key_.empty()) {
    keys.push_back(dns_key_);
    std::optional<std::string>& record = values[dns_key_];
    if (instance.report.health == InstanceHealth::kPassing) {
      record = records::EncodeCoreDnsRecord(ToRecord(instance), host_, port_);
    }
  }
  RegisterOptions options = {.guard_share = options_.guard_share, .retain_max = options_.retain_max};
  // The server must not keep a leaving instance listed, even if many leases expire at once.
  if (instance.report.health == InstanceHealth::kLeaving) options.guard_share = 1;
  values[catalog_key_] = CatalogToJson(service_, instance, options, keys);
  return values;
}

absl::Status ServiceKeys::Commit(const std::function<Values()>& values, LeaseId lease, CallOptions call) {
  call.repeat = Repeat::kAlways;  // Retrying is safe, because a retry recognises its own earlier write.
  if (lease != 0 && (own_leases_.empty() || own_leases_.back() != lease)) {
    if (own_leases_.size() == kOwnLeasesMax) own_leases_.erase(own_leases_.begin() + 1);
    own_leases_.push_back(lease);
    written_.clear();
  }
  for (int attempt = 0; attempt < kServiceWriteAttemptsMax; ++attempt) {
    Txn txn;
    if (has_written_) txn.If(ModRevisionOf(endpoint_key_) == endpoint_revision_).Else(Get(endpoint_key_));
    if (has_written_ && is_published_) txn.If(ModRevisionOf(catalog_key_) == catalog_revision_).Else(Get(catalog_key_));
    const Values wanted = values();
    const Values before = std::exchange(written_, {});
    // Lists the cached revisions to update after the commit. The bool is true for a put and false for a delete.
    std::vector<std::pair<int64_t*, bool>> revisions;
    for (const auto& [key, value] : wanted) {
      if (const auto known = before.find(key); known != before.end() && known->second == value) continue;
      txn.Then(value.has_value() ? Op(Put(key, *value).WithLease(lease)) : Op(Delete(key)));
      if (key == dns_key_) continue;
      revisions.emplace_back(key == endpoint_key_ ? &endpoint_revision_ : &catalog_revision_, value.has_value());
    }
    const absl::StatusOr<TxnResponse> done = client_.kv().Commit(txn, call);
    if (absl::IsPermissionDenied(done.status()) && options_.publish == Publish::kIfPermitted &&
        is_published_.exchange(false)) {
      continue;
    }
    KEEL_RETURN_IF_ERROR(done.status());
    if (!done->succeeded) {
      KEEL_RETURN_IF_ERROR(Adopt(*done));
      continue;
    }
    for (const auto& [revision, exists] : revisions) *revision = exists ? done->header.revision : 0;
    has_written_ = true;
    own_leases_ = {lease};
    written_ = wanted;
    return absl::OkStatus();
  }
  return absl::AbortedError(absl::StrCat("somebody else keeps changing '", endpoint_key_, "'"));
}

absl::Status ServiceKeys::Adopt(const TxnResponse& found) {
  std::vector<int64_t> revisions;
  for (const OpResponse& response : found.responses) {
    revisions.push_back(0);
    for (const KeyValue& kv : response.range().kvs) {
      const bool is_own = kv.lease != 0 && std::ranges::find(own_leases_, kv.lease) != own_leases_.end();
      if (!is_own && kv.value.find(records::kRetainedMark) == std::string::npos) {
        return absl::AlreadyExistsError("it has been registered again, by somebody else");
      }
      revisions.back() = kv.mod_revision;
    }
  }
  revisions.resize(2);
  endpoint_revision_ = revisions[0];
  catalog_revision_ = revisions[1];
  return absl::OkStatus();
}

}  // namespace keel::client
