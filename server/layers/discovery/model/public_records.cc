#include "server/layers/discovery/model/public_records.h"

#include <algorithm>
#include <cmath>
#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/sha256.h"
#include "base/url.h"
#include "records/service.h"
#include "records/service_checks.h"
#include "server/layers/discovery/model/layout.h"
#include "server/layers/discovery/model/registrations.h"

namespace keel::server::consul {
namespace {

using consulpb::Registration;

constexpr size_t kPublicMetadataBytesMax = 20000;
constexpr size_t kPublicCheckBytesMax = 1500;
constexpr size_t kCapitalPrefixesMax = 64;

std::string Digest(const Registration& instance) {
  Sha256 hash;
  hash.Update(RegistrationKey(instance.node(), instance.id()));
  return absl::BytesToHexString(hash.Finish().substr(0, 8));
}

std::map<std::string, std::string> MetadataOf(const Registration& instance) {
  std::map<std::string, std::string> metadata;
  for (const std::string& tag : instance.tags()) {
    const size_t equals = tag.find('=');
    metadata[tag.substr(0, equals)] = equals == std::string::npos ? "" : tag.substr(equals + 1);
  }
  for (const consulpb::Pair& pair : instance.meta()) metadata[pair.name()] = pair.value();
  return metadata;
}

// If the ids are too long for the record, it has the worst checks.
records::InstanceChecks PublicChecks(const Registration& instance, const Registration& node) {
  records::InstanceChecks checks;
  if (records::PublishedName(instance.service()) != instance.service()) checks.name = instance.service();
  size_t bytes = 0;
  for (const consulpb::Health health : {consulpb::CRITICAL, consulpb::WARNING, consulpb::PASSING}) {
    for (const Registration* owner : {&instance, &node}) {
      for (const consulpb::Check& check : owner->checks()) {
        if (check.health() != health) continue;
        bytes += check.id().size() + std::string_view(HealthName(health)).size();
        if (bytes <= kPublicCheckBytesMax) checks.statuses[check.id()] = HealthName(health);
      }
    }
  }
  return checks;
}

std::string SpelledEndpointKey(const Registration& instance) {
  return records::EndpointPrefix(instance.service()) + instance.slot();
}

// Go's resolver reads exactly the prefix that it is given, so a name with capitals gets a second key. A client of
// etcd's protocol that has registered there keeps its own.
std::vector<std::string> EndpointKeys(Overlay& keys, const Registration& instance, uint32_t version) {
  std::vector<std::string> found = {PublicPrefixes(instance.service()).endpoints + instance.slot()};
  if (version < kAgentRulesVersion || !instance.publishes_spelling()) return found;
  const std::string key = SpelledEndpointKey(instance);
  const std::optional<Overlay::Stored> stored = keys.Get(key);
  if (!stored.has_value() || records::IsMembersEndpoint(key, stored->value, stored->lease)) found.push_back(key);
  return found;
}

// The key is marked as leaving for a second. If it just vanished, a ServicePool might keep the instance as it does in a
// mass expiry.
void WithdrawEndpoint(Overlay& keys, const std::string& key, const Registration& instance) {
  if (const auto stored = keys.Get(key); stored.has_value() && stored->lease == 0) {
    keys.Put(key, records::EncodeLeavingEndpoint(records::AddressInSlot(instance.slot())), /*lease_seconds=*/1);
  }
}

// Describes a record that a client of etcd's protocol has written.
std::optional<Listing> ListingOfRecord(const Overlay::Stored& stored, const records::Instance& record) {
  const absl::StatusOr<Url> url = ParseUrl("http://" + record.address);
  if (record.service.empty() || !url.ok() || record.health == records::Health::kLeaving) return std::nullopt;
  Listing listing;
  Registration& instance = listing.instance;
  instance.set_service(record.service);
  instance.set_id(instance.service() + "@" + record.address);
  instance.set_node(url->host);
  instance.set_address(url->host);
  instance.set_port(url->port);
  instance.set_passing_weight(static_cast<uint32_t>(std::lround(std::clamp<double>(record.weight, 1, UINT16_MAX))));
  instance.set_warning_weight(1);
  for (const auto& [key, value] : record.metadata) {
    consulpb::Pair& pair = *instance.add_meta();
    pair.set_name(key);
    pair.set_value(value);
    instance.add_tags(value.empty() ? key : absl::StrCat(key, "=", value));
  }
  instance.set_create_index(static_cast<uint64_t>(stored.create));
  instance.set_modify_index(static_cast<uint64_t>(stored.mod));
  consulpb::Check& check = *instance.add_checks();
  check.set_id("service:" + instance.id());
  check.set_name("The instance's own report");
  check.set_health(record.health == records::Health::kFailing ? consulpb::CRITICAL : consulpb::PASSING);
  check.set_output(record.output);
  check.set_create_index(instance.create_index());
  check.set_modify_index(instance.modify_index());
  listing.node.set_node(instance.node());
  return listing;
}

}  // namespace

PublicPrefixes::PublicPrefixes(const std::string& service) {
  const std::string name = records::PublishedName(service);
  catalog = records::CatalogPrefix(name);
  endpoints = records::EndpointPrefix(name);
  if (name.size() <= 63 && name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-_") == std::string::npos) {
    core_dns = records::CoreDnsPrefix(name, records::kMembersDnsDomain);
  }
}

absl::Status CheckPublishable(const Registration& instance) {
  const size_t bytes = records::EncodedMetadataBytes({.metadata = MetadataOf(instance)});
  if (bytes <= kPublicMetadataBytesMax) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat("the tags and meta data take ", bytes, " bytes as JSON; reduce them to ", kPublicMetadataBytesMax));
}

bool IsPublished(Overlay& keys, const Registration& instance) {
  const std::optional<Overlay::Stored> stored = keys.Get(PublicPrefixes(instance.service()).catalog + instance.slot());
  return !instance.slot().empty() &&
         records::NamesRegistration(stored.has_value() ? std::string_view(stored->value) : "", instance.node(),
                                    instance.id());
}

std::string PublicAddress(const Registration& instance, const Registration& node) {
  std::string host = HostOf(instance, node);
  host.resize(std::min(host.size(), host.find('#')));  // That character would end the address in a slot.
  return Url{.host = host, .port = static_cast<uint16_t>(instance.port())}.Target();
}

void Publish(Overlay& keys, const Registration& node, uint32_t version, Registration* instance) {
  const PublicPrefixes prefixes(instance->service());
  const std::string& host = HostOf(*instance, node);
  const std::string address = PublicAddress(*instance, node);
  const bool is_dialable = IsHost(host) || version < kAgentRulesVersion;
  if (records::AddressInSlot(instance->slot()) != address || !IsPublished(keys, *instance)) {
    Withdraw(keys, *instance, version);
    instance->set_slot(keys.Has(prefixes.catalog + address) ? address + "#" + Digest(*instance) : address);
  }
  const consulpb::Check& worst = WorstCheck(*instance, node);
  const bool is_usable = worst.health() != consulpb::CRITICAL;
  const uint64_t weight =
      std::max(1u, worst.health() == consulpb::WARNING ? instance->warning_weight() : instance->passing_weight());
  const records::Instance record{.service = records::PublishedName(instance->service()),
                                 .address = address,
                                 .health = is_usable ? records::Health::kPassing : records::Health::kFailing,
                                 .output = worst.output().empty() ? worst.notes() : worst.output(),
                                 .weight = static_cast<double>(weight),
                                 .metadata = MetadataOf(*instance),
                                 .is_retained = worst.is_retained(),
                                 .node = instance->node(),
                                 .id = instance->id()};
  for (const std::string& key : EndpointKeys(keys, *instance, version)) {
    if (is_usable && is_dialable && instance->port() != 0) {
      keys.Put(key, records::EncodeEndpoint(record));
    } else {
      WithdrawEndpoint(keys, key, *instance);
    }
  }
  if (!prefixes.core_dns.empty()) {
    const std::string key = prefixes.core_dns + Digest(*instance);
    keys.Delete(key);
    if (is_usable && is_dialable) keys.Put(key, records::EncodeCoreDnsRecord(record, host, instance->port()));
  }
  const auto checks = version >= kAgentRulesVersion ? PublicChecks(*instance, node) : records::InstanceChecks();
  keys.Put(prefixes.catalog + instance->slot(), records::WithChecks(records::EncodeCatalogRecord(record), checks));
}

void Withdraw(Overlay& keys, const Registration& instance, uint32_t version) {
  const PublicPrefixes prefixes(instance.service());
  if (!prefixes.core_dns.empty()) keys.Delete(prefixes.core_dns + Digest(instance));
  if (version >= kAgentRulesVersion && HasSpelledEndpoint(keys, instance))
    WithdrawEndpoint(keys, SpelledEndpointKey(instance), instance);
  const std::string key = prefixes.catalog + instance.slot();
  if (instance.slot().empty() || (keys.Has(key) && !IsPublished(keys, instance))) return;
  keys.Delete(key);
  WithdrawEndpoint(keys, prefixes.endpoints + instance.slot(), instance);
}

bool HasSpelledEndpoint(Overlay& keys, const Registration& instance) {
  const std::string key = SpelledEndpointKey(instance);
  const auto stored = instance.publishes_spelling() ? keys.Get(key) : std::nullopt;
  return stored.has_value() && records::PublisherOf(key, stored->value, stored->lease) == records::Publisher::kMembers;
}

std::optional<Listing> ReadListing(Overlay& keys, const std::string& key) {
  const std::optional<Overlay::Stored> stored = keys.Get(key);
  if (!stored.has_value() || stored->value.size() > records::kServiceRecordBytesMax) return std::nullopt;
  const std::optional<records::Instance> record = records::DecodeCatalogRecord(key, stored->value);
  if (!record.has_value()) return std::nullopt;
  if (!record->id.empty()) {
    auto instance = keys.Load<Registration>(RegistrationKey(record->node, record->id));
    // Any client may write to the catalog, so a record counts only if its registration points back to it.
    if (instance.has_value() && PublicPrefixes(instance->service()).catalog + instance->slot() == key) {
      Registration node = ReadNode(keys, instance->node());
      return Listing{*std::move(instance), std::move(node)};
    }
  }
  return ListingOfRecord(*stored, *record);
}

std::vector<std::string> CapitalPrefixes(const std::string& service) {
  const std::string lower = PublicPrefixes(service).catalog;
  std::vector<std::string> prefixes;
  for (size_t i = std::string_view(kPublicPrefix).size(); i < lower.size(); ++i) {
    const auto letter = static_cast<unsigned char>(lower[i]);
    if (!absl::ascii_islower(letter)) continue;
    if (prefixes.size() == kCapitalPrefixesMax) {
      prefixes.push_back(lower.substr(0, i));
      break;
    }
    prefixes.push_back(lower.substr(0, i) + absl::ascii_toupper(letter));
  }
  return prefixes;
}

std::vector<std::string> SpelledPrefixes(Overlay& keys, const std::string& service) {
  const std::string lower = PublicPrefixes(service).catalog;
  std::vector<std::string> found = {lower};
  for (const std::string& prefix : CapitalPrefixes(service)) {
    keys.ForEach(prefix, [&](std::string_view rest) {
      const std::string spelled = (prefix + std::string(rest)).substr(0, lower.size());
      if (spelled != found.back() && spelled != lower && absl::EqualsIgnoreCase(spelled, lower))
        found.push_back(spelled);
      return true;
    });
  }
  return found;
}

}  // namespace keel::server::consul
