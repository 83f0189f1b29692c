#include "records/service.h"

#include <algorithm>
#include <cmath>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "base/string_view.h"
#include "records/json_members.h"

namespace keel::records {
namespace {

constexpr const char* kHealthNames[] = {"passing", "failing", "leaving"};
constexpr size_t kCheckOutputBytesMax = 512;
constexpr size_t kNamedKeysMax = 16;
constexpr int kDnsTtlSeconds = 5;
constexpr size_t kDigestDigits = 16;

// Returns the fields that the endpoint's Metadata and the catalog record have in common.
nlohmann::json EncodeDetails(const Instance& instance) {
  nlohmann::json details = {{"weight", instance.weight},
                            {"health", kHealthNames[static_cast<int>(instance.health)]},
                            {"metadata", instance.metadata},
                            {"retained", instance.is_retained}};
  if (!instance.id.empty()) details["weight"] = static_cast<uint64_t>(instance.weight);
  return details;
}

Instance DecodeDetails(const nlohmann::json& details) {
  Instance instance{.output = TextOf(details, "output"),
                    .load = NumberOf(details, "load"),
                    .is_retained = MemberOf(details, "retained") == true};
  const std::string health = TextOf(details, "health");
  if (health == "failing") instance.health = Health::kFailing;
  if (health == "leaving") instance.health = Health::kLeaving;
  if (const double weight = NumberOf(details, "weight"); weight > 0) instance.weight = weight;
  const nlohmann::json& metadata = MemberOf(details, "metadata");
  if (!metadata.is_object()) return instance;
  for (const auto& [name, text] : metadata.items()) {
    if (text.is_string()) instance.metadata[name] = text.get<std::string>();
  }
  return instance;
}

std::string EndpointWith(const std::string& address, const nlohmann::json& details) {
  return DumpRecord({{"Op", 0}, {"Addr", address}, {"Metadata", details}});
}

// The members' endpoints differ from the library's in having no load, and their DNS records in ending with a digest.
bool HasMembersForm(std::string_view key, std::string_view value) {
  const std::string_view slot = key.substr(key.rfind('/') + 1);
  if (key.starts_with(kCoreDnsRoot)) {
    return slot.size() == kDigestDigits && std::ranges::all_of(slot, absl::ascii_isxdigit) &&
           value.find(absl::StrCat(R"(,"ttl":)", kDnsTtlSeconds, R"(,"weight":)")) != std::string_view::npos;
  }
  if (key.starts_with(kServiceCatalog)) {
    const std::optional<Instance> instance = DecodeCatalogValue(value);
    return instance.has_value() && !instance->node.empty() && !instance->id.empty();
  }
  return value.starts_with(
      absl::StrCat(R"({"Addr":")", AddressInSlot(slot), R"(","Metadata":{"health":"passing","metadata":{)"));
}

}  // namespace

std::string PublishedName(std::string_view service) { return absl::AsciiStrToLower(ToAbsl(service)); }

std::string CatalogPrefix(std::string_view service) {
  return absl::StrCat(kServiceCatalog, absl::StrReplaceAll(ToAbsl(service), {{"%", "%25"}, {"/", "%2F"}}), "/");
}

std::vector<std::string> CatalogPrefixes(std::string_view service) {
  if (service.empty()) return {kServiceCatalog};
  std::vector<std::string> prefixes = {CatalogPrefix(PublishedName(service))};
  if (PublishedName(service) != service) prefixes.push_back(CatalogPrefix(service));
  return prefixes;
}

std::string CoreDnsPrefix(std::string_view service, std::string_view domain) {
  const std::vector<std::string> labels = absl::StrSplit(ToAbsl(domain), '.');
  return absl::StrCat(kCoreDnsRoot, absl::StrJoin(labels.rbegin(), labels.rend(), "/"), "/", ToAbsl(service), "/");
}

std::string EncodeCatalogRecord(const Instance& instance) {
  nlohmann::json record = EncodeDetails(instance);
  record["service"] = instance.service;
  record["address"] = instance.address;
  record["output"] = instance.output.substr(0, kCheckOutputBytesMax);
  if (instance.id.empty()) {
    record["keys"] = instance.keys;
    record["guard"] = {{"share", instance.guard_share}, {"seconds", static_cast<int64_t>(instance.guard_seconds)}};
  } else {
    record["node"] = instance.node;
    record["id"] = instance.id;
  }
  return DumpRecord(record);
}

std::string EncodeEndpoint(const Instance& instance) {
  nlohmann::json details = EncodeDetails(instance);
  if (instance.id.empty()) details["load"] = instance.load;
  return EndpointWith(instance.address, details);
}

std::string EncodeLeavingEndpoint(const std::string& address) { return EndpointWith(address, {{"health", "leaving"}}); }

std::string EncodeCoreDnsRecord(const Instance& instance, const std::string& host, uint32_t port) {
  if (!instance.id.empty()) {
    return DumpRecord({{"host", host},
                       {"port", port},
                       {"weight", 100 * static_cast<uint64_t>(instance.weight)},
                       {"ttl", kDnsTtlSeconds}});
  }
  const int64_t weight = std::lround(std::clamp(instance.weight * 100, 1.0, 1e6));
  return absl::StrCat(R"({"host":)", DumpRecord(host), R"(,"port":)", port, R"(,"weight":)", weight, R"(,"ttl":)",
                      kDnsTtlSeconds, ",", ToAbsl(kNotRetainedMark), "}");
}

size_t EncodedMetadataBytes(const Instance& instance) { return DumpRecord(instance.metadata).size(); }

std::optional<Instance> DecodeCatalogValue(std::string_view value) {
  const nlohmann::json record = ParseJsonRecord(value);
  if (record.is_null()) return std::nullopt;
  Instance instance = DecodeDetails(record);
  instance.is_drained = MemberOf(record, "drained").is_object();
  instance.node = TextOf(record, "node");
  instance.id = TextOf(record, "id");
  instance.guard_share = NumberOf(MemberOf(record, "guard"), "share");
  instance.guard_seconds = NumberOf(MemberOf(record, "guard"), "seconds");
  const nlohmann::json& keys = MemberOf(record, "keys");
  if (!keys.is_array()) return instance;
  for (const nlohmann::json& key : keys) {
    if (key.is_string() && instance.keys.size() < kNamedKeysMax) instance.keys.push_back(key.get<std::string>());
  }
  return instance;
}

std::optional<Instance> DecodeCatalogRecord(std::string_view key, std::string_view value) {
  if (!key.starts_with(kServiceCatalog)) return std::nullopt;
  key.remove_prefix(std::string_view(kServiceCatalog).size());
  const size_t slash = key.find('/');
  std::optional<Instance> instance = DecodeCatalogValue(value);
  if (slash == std::string_view::npos || !instance.has_value()) return std::nullopt;
  instance->service = absl::StrReplaceAll(ToAbsl(key.substr(0, slash)), {{"%25", "%"}, {"%2F", "/"}});
  const std::string slot(key.substr(slash + 1));
  instance->address = instance->id.empty() ? slot : AddressInSlot(slot);
  return instance;
}

std::optional<Instance> DecodeEndpoint(std::string_view slot, std::string_view value) {
  const nlohmann::json record = ParseJsonRecord(value);
  // Any other Op tells gRPC's resolvers to delete the endpoint.
  if (record.is_null() || NumberOf(record, "Op") != 0) return std::nullopt;
  Instance instance = DecodeDetails(MemberOf(record, "Metadata"));
  instance.address = TextOf(record, "Addr");
  if (instance.address.empty()) instance.address = slot;
  return instance;
}

bool NamesRegistration(std::string_view value, const std::string& node, const std::string& id) {
  // The text is short, and nothing here recurses.
  if (value.size() > kServiceRecordBytesMax) value = "";
  const nlohmann::json record = nlohmann::json::parse(value, nullptr, /*allow_exceptions=*/false);
  return TextOf(record, "node") == node && TextOf(record, "id") == id;
}

Publisher PublisherOf(std::string_view key, std::string_view value, int64_t lease) {
  const bool is_catalog = key.find(kServiceCatalog) != std::string_view::npos;
  if (!is_catalog && !value.starts_with(R"({"Addr":")") && !value.starts_with(R"({"host":")"))
    return Publisher::kNobody;
  if (lease == 0) return HasMembersForm(key, value) ? Publisher::kMembers : Publisher::kNobody;
  const bool is_marked =
      value.find(kNotRetainedMark) != std::string_view::npos || value.find(kRetainedMark) != std::string_view::npos;
  return is_catalog || is_marked ? Publisher::kInstance : Publisher::kNobody;
}

bool IsMembersEndpoint(std::string_view key, std::string_view value, int64_t lease) {
  return PublisherOf(key, value, lease) == Publisher::kMembers ||
         value == EncodeLeavingEndpoint(AddressInSlot(key.substr(key.rfind('/') + 1)));
}

}  // namespace keel::records
