#pragma once

// Names and encodes the three keys of a service's instance (docs/services.md, "Stored format"). Members encode them at
// apply, so the bytes for an instance with an `id` must never change.

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace keel::records {

inline constexpr char kServiceCatalog[] = "/keel/services/";
inline constexpr char kCoreDnsRoot[] = "/skydns/";
inline constexpr char kMembersDnsDomain[] = "keel.internal";
inline constexpr size_t kServiceRecordBytesMax = 32768;  // Members skip a larger record.

// Every value that the client library registers contains one of these fields. The guard against mass expiry moves or
// deletes only keys that have one, so a client cannot make it change a key that the client may not write.
inline constexpr std::string_view kNotRetainedMark = R"("retained":false)";
inline constexpr std::string_view kRetainedMark = R"("retained":true)";

enum class Health { kPassing, kFailing, kLeaving };

struct Instance {
  std::string service = {};
  std::string address = {};
  Health health = Health::kPassing;
  std::string output = {};
  double weight = 1;
  double load = 0;  // Only the endpoint has it.
  std::map<std::string, std::string> metadata = {};
  bool is_retained = false;
  bool is_drained = false;  // Only Drain() stores it.

  // These name the registration from which the members derive the keys. They are empty if the instance writes its own.
  std::string node = {};
  std::string id = {};

  // An instance that writes its own keys asks the guard to retain these together with its catalog record.
  std::vector<std::string> keys = {};
  double guard_share = 0;
  double guard_seconds = 0;
};

// Returns the name under which the members publish a service, whatever its spelling at the registration.
std::string PublishedName(std::string_view service);
std::string CatalogPrefix(std::string_view service);
// Returns the prefixes of all records that a name finds: that of its published name, and that of its own spelling.
std::vector<std::string> CatalogPrefixes(std::string_view service);
inline std::string EndpointPrefix(std::string_view service) { return std::string(service) + "/"; }
std::string CoreDnsPrefix(std::string_view service, std::string_view domain);
// The last part of a key is its slot: the address and, if registrations share that, '#' and a suffix.
inline std::string AddressInSlot(std::string_view slot) { return std::string(slot.substr(0, slot.find('#'))); }

std::string EncodeCatalogRecord(const Instance& instance);
std::string EncodeEndpoint(const Instance& instance);
// An endpoint says this before it goes, because a client takes one that just vanishes for an outage and keeps it.
std::string EncodeLeavingEndpoint(const std::string& address);
std::string EncodeCoreDnsRecord(const Instance& instance, const std::string& host, uint32_t port);
size_t EncodedMetadataBytes(const Instance& instance);

// These return nullopt for a malformed or too complex value. A field of a wrong type counts as absent.
std::optional<Instance> DecodeCatalogValue(std::string_view value);
// Also takes the service and the address from the key, because rights apply to keys.
std::optional<Instance> DecodeCatalogRecord(std::string_view key, std::string_view value);
// `slot` stands in for a missing address.
std::optional<Instance> DecodeEndpoint(std::string_view slot, std::string_view value);

// Returns whether a catalog value names this registration. Apply calls it, so it accepts any depth, as version 0.3
// does.
bool NamesRegistration(std::string_view value, const std::string& node, const std::string& id);

// Says who keeps a key up to date, if the key is one of an instance's three.
enum class Publisher { kNobody, kInstance, kMembers };
Publisher PublisherOf(std::string_view key, std::string_view value, int64_t lease);
// Returns whether the members have written an endpoint key, which may say that it is leaving. Apply calls both.
bool IsMembersEndpoint(std::string_view key, std::string_view value, int64_t lease);

}  // namespace keel::records
