#include "server/layers/discovery/model/public_records.h"

#include <algorithm>
#include <cmath>
#include <nlohmann/json.hpp>
#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "base/bounded_json.h"
#include "base/sha256.h"
#include "base/url.h"
#include "server/layers/discovery/model/layout.h"
#include "server/layers/discovery/model/registrations.h"

namespace keel::server::consul {
namespace {

using consulpb::Registration;
using Json = nlohmann::json;

// Readers skip a larger record.
constexpr size_t kPublicRecordBytesMax = 32768;
constexpr size_t kPublicMetadataBytesMax = 20000;
constexpr size_t kPublicOutputBytesMax = 512;

std::string Dump(const Json& json) { return json.dump(-1, ' ', false, Json::error_handler_t::replace); }

std::string_view RecordText(const std::optional<Overlay::Stored>& stored) {
  if (!stored.has_value() || stored->value.size() > kPublicRecordBytesMax) return "";
  return stored->value;
}

std::string TextAt(const Json& record, const char* name) {
  return record.contains(name) && record[name].is_string() ? record[name].get<std::string>() : "";
}

std::string Digest(const Registration& instance) {
  Sha256 hash;
  hash.Update(RegistrationKey(instance.node(), instance.id()));
  return absl::BytesToHexString(hash.Finish().substr(0, 8));
}

Json MetadataOf(const Registration& instance) {
  Json metadata = Json::object();
  for (const std::string& tag : instance.tags()) {
    const size_t equals = tag.find('=');
    metadata[tag.substr(0, equals)] = equals == std::string::npos ? "" : tag.substr(equals + 1);
  }
  for (const consulpb::Pair& pair : instance.meta()) metadata[pair.name()] = pair.value();
  return metadata;
}

std::string AddressInSlot(const std::string& slot) { return slot.substr(0, slot.find('#')); }

std::string EndpointValue(const Registration& instance, Json details) {
  return Dump({{"Op", 0}, {"Addr", AddressInSlot(instance.slot())}, {"Metadata", std::move(details)}});
}

// The key is marked as leaving for a second. If it just vanished, a ServicePool might keep the instance as it does in a
// mass expiry.
void WithdrawEndpoint(Overlay& keys, const PublicPrefixes& prefixes, const Registration& instance) {
  const std::string key = prefixes.endpoints + instance.slot();
  if (const auto stored = keys.Get(key); stored.has_value() && stored->lease == 0) {
    keys.Put(key, EndpointValue(instance, {{"health", "leaving"}}), /*lease_seconds=*/1);
  }
}

// Describes a record that a client of etcd's protocol has written.
std::optional<Listing> ListingOfRecord(const std::string& name, const Overlay::Stored& stored, const Json& record) {
  const size_t slash = name.find('/');
  const std::string address = name.substr(slash + 1);
  const absl::StatusOr<Url> url = ParseUrl("http://" + address);
  if (slash == 0 || slash == std::string::npos || !url.ok() || TextAt(record, "health") == "leaving")
    return std::nullopt;
  Listing listing;
  Registration& instance = listing.instance;
  instance.set_service(Unescape(name.substr(0, slash)));
  instance.set_id(instance.service() + "@" + address);
  instance.set_node(url->host);
  instance.set_address(url->host);
  instance.set_port(url->port);
  const double weight = record.contains("weight") && record["weight"].is_number() ? record["weight"].get<double>() : 1;
  instance.set_passing_weight(static_cast<uint32_t>(std::lround(std::clamp<double>(weight, 1, UINT16_MAX))));
  instance.set_warning_weight(1);
  if (record.contains("metadata") && record["metadata"].is_object()) {
    for (const auto& [key, value] : record["metadata"].items()) {
      if (!value.is_string()) continue;
      consulpb::Pair& pair = *instance.add_meta();
      pair.set_name(key);
      pair.set_value(value.get<std::string>());
      instance.add_tags(pair.value().empty() ? key : key + "=" + pair.value());
    }
  }
  instance.set_create_index(static_cast<uint64_t>(stored.create));
  instance.set_modify_index(static_cast<uint64_t>(stored.mod));
  consulpb::Check& check = *instance.add_checks();
  check.set_id("service:" + instance.id());
  check.set_name("The instance's own report");
  check.set_health(TextAt(record, "health") == "failing" ? consulpb::CRITICAL : consulpb::PASSING);
  check.set_output(TextAt(record, "output"));
  check.set_create_index(instance.create_index());
  check.set_modify_index(instance.modify_index());
  listing.node.set_node(instance.node());
  return listing;
}

}  // namespace

PublicPrefixes::PublicPrefixes(const std::string& service) {
  const std::string name = absl::AsciiStrToLower(service);
  catalog = PublicPrefix(name);
  endpoints = name + "/";
  if (name.size() <= 63 && name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-_") == std::string::npos) {
    core_dns = "/skydns/internal/keel/" + endpoints;
  }
}

absl::Status CheckPublishable(const Registration& instance) {
  const size_t bytes = Dump(MetadataOf(instance)).size();
  if (bytes <= kPublicMetadataBytesMax) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat("the tags and meta data take ", bytes, " bytes as JSON; reduce them to ", kPublicMetadataBytesMax));
}

bool IsPublished(Overlay& keys, const Registration& instance) {
  const std::optional<Overlay::Stored> stored = keys.Get(PublicPrefixes(instance.service()).catalog + instance.slot());
  // Apply must accept any depth, as version 0.3 does. The text is short, and nothing here recurses.
  const Json record = Json::parse(RecordText(stored), nullptr, /*allow_exceptions=*/false);
  return !instance.slot().empty() && TextAt(record, "node") == instance.node() && TextAt(record, "id") == instance.id();
}

void Publish(Overlay& keys, const Registration& node, Registration* instance) {
  const PublicPrefixes prefixes(instance->service());
  const std::string& host = HostOf(*instance, node);
  const std::string address = Url{.host = host, .port = static_cast<uint16_t>(instance->port())}.Target();
  if (AddressInSlot(instance->slot()) != address || !IsPublished(keys, *instance)) {
    Withdraw(keys, *instance);
    instance->set_slot(keys.Has(prefixes.catalog + address) ? address + "#" + Digest(*instance) : address);
  }
  const consulpb::Check& worst = WorstCheck(*instance, node);
  const bool is_usable = worst.health() != consulpb::CRITICAL;
  const uint64_t weight =
      std::max(1u, worst.health() == consulpb::WARNING ? instance->warning_weight() : instance->passing_weight());
  Json record = {{"health", is_usable ? "passing" : "failing"},
                 {"weight", weight},
                 {"metadata", MetadataOf(*instance)},
                 {"retained", worst.is_retained()}};
  if (is_usable && instance->port() != 0) {
    keys.Put(prefixes.endpoints + instance->slot(), EndpointValue(*instance, record));
  } else {
    WithdrawEndpoint(keys, prefixes, *instance);
  }
  if (!prefixes.core_dns.empty()) {
    const std::string key = prefixes.core_dns + Digest(*instance);
    keys.Delete(key);
    if (is_usable)
      keys.Put(key, Dump({{"host", host}, {"port", instance->port()}, {"weight", 100 * weight}, {"ttl", 5}}));
  }
  record["service"] = absl::AsciiStrToLower(instance->service());
  record["address"] = address;
  record["node"] = instance->node();
  record["id"] = instance->id();
  record["output"] = (worst.output().empty() ? worst.notes() : worst.output()).substr(0, kPublicOutputBytesMax);
  keys.Put(prefixes.catalog + instance->slot(), Dump(record));
}

void Withdraw(Overlay& keys, const Registration& instance) {
  const PublicPrefixes prefixes(instance.service());
  if (!prefixes.core_dns.empty()) keys.Delete(prefixes.core_dns + Digest(instance));
  const std::string key = prefixes.catalog + instance.slot();
  if (instance.slot().empty() || (keys.Has(key) && !IsPublished(keys, instance))) return;
  keys.Delete(key);
  WithdrawEndpoint(keys, prefixes, instance);
}

std::optional<Listing> ReadListing(Overlay& keys, const std::string& key) {
  const std::optional<Overlay::Stored> stored = keys.Get(key);
  const Json record = ParseJsonRecord(RecordText(stored));
  if (!stored.has_value() || !record.is_object()) return std::nullopt;
  if (const std::string id = TextAt(record, "id"); !id.empty()) {
    auto instance = keys.Load<Registration>(RegistrationKey(TextAt(record, "node"), id));
    // Any client may write to the catalog, so a record counts only if its registration points back to it.
    if (instance.has_value() && PublicPrefixes(instance->service()).catalog + instance->slot() == key) {
      Registration node = ReadNode(keys, instance->node());
      return Listing{*std::move(instance), std::move(node)};
    }
  }
  return ListingOfRecord(key.substr(std::string_view(kPublicPrefix).size()), *stored, record);
}

}  // namespace keel::server::consul
