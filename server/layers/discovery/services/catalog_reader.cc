#include "server/layers/discovery/services/catalog_reader.h"

#include <nlohmann/json.hpp>
#include <utility>
#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "base/status_macros.h"
#include "base/url.h"
#include "server/layers/discovery/model/layout.h"
#include "server/layers/discovery/model/registrations.h"

namespace keel::server {
namespace {

// These limits count the stored bytes of each record, and a fixed amount for it and for each of its tags.
constexpr size_t kServiceBytesMax = 16u << 20;
constexpr size_t kCatalogBytesKept = 64u << 20;
constexpr size_t kRecordOverheadBytes = 256;
constexpr size_t kTagOverheadBytes = 64;
constexpr size_t kSpellingsKept = 4096;

// A node's tagged address is a text, and an instance's is an object.
std::string SecondHostOf(const consulpb::Registration& record, const std::string& host) {
  const char* const tag = host.find(':') == std::string::npos ? "lan_ipv6" : "lan_ipv4";
  if (record.tagged_addresses().find(tag) == std::string::npos) return "";
  const auto tagged = nlohmann::json::parse(record.tagged_addresses(), nullptr, /*allow_exceptions=*/false);
  if (!tagged.contains(tag)) return "";
  const nlohmann::json& address = tagged[tag].contains("Address") ? tagged[tag]["Address"] : tagged[tag];
  return address.is_string() ? address.get<std::string>() : "";
}

std::vector<std::pair<std::string, CatalogNode>> ReadCatalogNodes(Overlay& keys) {
  std::vector<std::pair<std::string, CatalogNode>> nodes;
  std::vector<std::pair<std::string, CatalogNode>> imported;
  for (const std::string& name : keys.Below(consul::kNodePrefix)) {
    if (consul::IsLeaseKey(name)) continue;
    const consulpb::Registration stored = consul::ReadNode(keys, consul::Unescape(name));
    CatalogNode node{absl::AsciiStrToLower(stored.node()), consul::HostOf(stored, stored)};
    nodes.emplace_back(stored.node(), node).second.id = stored.node_uuid();
    node.name = absl::AsciiStrToLower(stored.imported_name());
    if (!node.name.empty()) imported.emplace_back(stored.node(), node);
  }
  nodes.insert(nodes.end(), imported.begin(), imported.end());
  return nodes;
}

// The catalog record merges tags and meta data, and has no weight of zero, so the registration counts.
CatalogInstance WithRegistration(CatalogInstance instance, const consul::Listing& listing) {
  const consulpb::Registration& given = listing.instance;
  instance.host = consul::HostOf(given, listing.node);
  instance.port = static_cast<uint16_t>(given.port());
  instance.weight = consul::WorstCheck(given, listing.node).health() == consulpb::WARNING ? given.warning_weight()
                                                                                          : given.passing_weight();
  instance.is_registered = true;
  instance.tags.assign(given.tags().begin(), given.tags().end());
  if (given.address().empty()) instance.node = given.node();
  instance.second_host = SecondHostOf(given, instance.host);
  if (given.address().empty() && instance.second_host.empty())
    instance.second_host = SecondHostOf(listing.node, instance.host);
  return instance;
}

}  // namespace

absl::Status CatalogReader::Guarded(const Caller& caller, const std::string& prefix,
                                    absl::FunctionRef<absl::Status(const Caller&)> work) {
  Needs needs = NeedsOfPrefix(Access::kRead, prefix);
  needs.is_checked_later = true;
  absl::Status outcome;
  bool has_ended = false;
  store_.Guard(
      caller, {.needs = needs, .call_class = CallClass::kLearnersToo, .uses_live_data = true},
      [&](const Caller& checked, Done done) {
        const absl::Status allowed = store_.Authorize(checked, needs);
        done(allowed.ok() ? work(checked) : allowed);
      },
      [&](const absl::Status& status) {
        outcome = status;
        has_ended = true;
      });
  KEEL_CHECK(has_ended) << "the store has made the caller of a port wait";
  return outcome;
}

absl::StatusOr<CatalogReader::Instances> CatalogReader::Usable(const Caller& caller, const std::string& service) {
  if (bytes_ > kCatalogBytesKept) {
    services_.clear();
    bytes_ = 0;
  }
  Instances instances;
  const auto read = [&](const Caller& checked) -> absl::Status {
    KEEL_ASSIGN_OR_RETURN(const std::vector<std::string> prefixes, Spellings(service));
    absl::Status allowed;
    bool has_read = false;
    for (const std::string& prefix : prefixes) {
      allowed = store_.Authorize(checked, NeedsOfPrefix(Access::kRead, prefix));
      if (allowed.ok()) KEEL_RETURN_IF_ERROR(Read(prefix, &instances));
      has_read |= allowed.ok();
    }
    return has_read ? absl::OkStatus() : allowed;
  };
  KEEL_RETURN_IF_ERROR(Guarded(caller, records::CatalogPrefix(service), read));
  if (service != consul::kServersService) return instances;
  servers_.clear();
  for (const consul::Listing& server : list_servers_()) {
    if (server.instance.checks().empty()) servers_.push_back(WithRegistration({}, server));
  }
  for (const CatalogInstance& server : servers_) instances.push_back(&server);
  return instances;
}

absl::StatusOr<std::vector<std::string>> CatalogReader::Spellings(const std::string& service) {
  const storage::Revision now = store_.facts().current_revision();
  if (std::exchange(spelled_at_, now) != now || spellings_.size() >= kSpellingsKept) spellings_.clear();
  if (const auto known = spellings_.find(service); known != spellings_.end()) return known->second;
  const CheckedView view = store_.Look(consul::kPublicPrefix);
  Overlay keys(&view);
  std::vector<std::string> prefixes = consul::SpelledPrefixes(keys, service);
  KEEL_RETURN_IF_ERROR(keys.status());
  return spellings_[service] = std::move(prefixes);
}

bool CatalogReader::MaySeeNode(const Caller& caller, Overlay& keys, const std::string& node) const {
  bool is_visible = store_.Authorize(caller, NeedsOfKey(Access::kRead, consul::kNodeRightsPrefix + node)).ok();
  if (is_visible) return true;
  keys.ForEach(consul::InstancePrefix(node), [&](std::string_view name) {
    if (consul::IsLeaseKey(name)) return true;
    const auto instance = keys.Load<consulpb::Registration>(consul::InstancePrefix(node) + std::string(name));
    is_visible = instance.has_value() && store_.Authorize(caller, consul::NeedsOf(Access::kRead, *instance)).ok();
    return !is_visible;
  });
  return is_visible;
}

absl::StatusOr<std::optional<CatalogNode>> CatalogReader::Node(const Caller& caller,
                                                               absl::FunctionRef<bool(const CatalogNode&)> wanted) {
  std::optional<CatalogNode> found;
  const auto read = [&](const Caller& checked) -> absl::Status {
    const CheckedView view = store_.Look(consul::kRegistrationPrefix);
    Overlay keys(&view);
    if (const auto changed = view.UnchangedSince(consul::kNodePrefix, PrefixEnd(consul::kNodePrefix));
        changed != nodes_at_) {
      nodes_ = ReadCatalogNodes(keys);
      KEEL_RETURN_IF_ERROR(keys.status());
      nodes_at_ = changed;
    }
    for (const auto& [name, node] : nodes_) {
      if (!wanted(node) || !MaySeeNode(checked, keys, name)) continue;
      found = node;
      const consulpb::Registration stored = consul::ReadNode(keys, name);
      for (const consulpb::Pair& pair : stored.meta()) found->metadata.emplace_back(pair.name(), pair.value());
      found->second_host = SecondHostOf(stored, node.host);
      break;
    }
    return keys.status();
  };
  KEEL_RETURN_IF_ERROR(Guarded(caller, consul::kNodeRightsPrefix, read));
  return found;
}

absl::StatusOr<std::string> CatalogReader::ServiceAt(const Caller& caller, const std::string& host) {
  std::string slot = "/" + Url{.host = host, .port = 1}.Target();
  slot.pop_back();
  std::string service;
  const auto read = [&](const Caller& checked) {
    const CheckedView view = store_.Look(consul::kPublicPrefix);
    Overlay keys(&view);
    keys.ForEach(consul::kPublicPrefix, [&](std::string_view name) {
      const size_t slash = std::min(name.find('/'), name.size());
      if (name.substr(slash).starts_with(slot) &&
          store_.Authorize(checked, NeedsOfKey(Access::kRead, consul::kPublicPrefix + std::string(name))).ok())
        service = name.substr(0, slash);
      return service.empty();
    });
    return keys.status();
  };
  KEEL_RETURN_IF_ERROR(Guarded(caller, consul::kNodeRightsPrefix, read));
  return service;
}

absl::Status CatalogReader::Read(const std::string& prefix, Instances* instances) {
  auto found = services_.find(prefix);
  if (found == services_.end() || found->second.revision != store_.facts().current_revision().value()) {
    Service old = found == services_.end() ? Service() : std::move(services_.extract(found).mapped());
    bytes_ -= old.bytes;
    KEEL_ASSIGN_OR_RETURN(Service fresh, Refreshed(std::move(old), store_.Look(prefix), prefix));
    if (fresh.records.empty()) return absl::OkStatus();
    bytes_ += fresh.bytes;
    found = services_.emplace(prefix, std::move(fresh)).first;
  }
  if (found->second.bytes > kServiceBytesMax) {
    return absl::OutOfRangeError(absl::StrCat("the records below ", prefix, " take more than ", kServiceBytesMax >> 20,
                                              " MiB; split the service"));
  }
  for (const auto& [key, record] : found->second.records) {
    if (record.instance != nullptr) instances->push_back(record.instance.get());
  }
  return absl::OkStatus();
}

// Parses only the records that have changed.
absl::StatusOr<CatalogReader::Service> CatalogReader::Refreshed(Service old, CheckedView view,
                                                                const std::string& prefix) {
  Service fresh{.revision = view.revision().value()};
  view.Allow(consul::kRegistrationPrefix);
  Overlay keys(&view);
  absl::Status read;
  const auto add = [&](std::string_view key, const storage::KeyFacts& facts) {
    const int64_t mod_revision = facts.mod.revision.value();
    if (const auto known = old.records.find(key);
        known != old.records.end() && known->second.mod_revision == mod_revision) {
      fresh.bytes += known->second.bytes;
      fresh.records.insert(fresh.records.end(), old.records.extract(known));
    } else if (const absl::StatusOr<std::string> value = view.Value(key); value.ok()) {
      Record record{.mod_revision = mod_revision, .bytes = kRecordOverheadBytes + key.size() + value->size()};
      if (std::optional<CatalogInstance> instance = ParseUsableInstance(key.substr(prefix.size()), *value)) {
        const std::optional<consul::Listing> listing = consul::ReadListing(keys, std::string(key));
        if (listing.has_value() && !listing->instance.slot().empty()) instance = WithRegistration(*instance, *listing);
        read = keys.status();
        record.bytes +=
            kTagOverheadBytes * (instance->metadata.size() + instance->tags.size()) + instance->second_host.size();
        record.instance = std::make_unique<CatalogInstance>(*std::move(instance));
      }
      fresh.bytes += record.bytes;
      fresh.records.emplace_hint(fresh.records.end(), key, std::move(record));
    } else {
      read = value.status();
    }
    return read.ok() && fresh.bytes <= kServiceBytesMax;
  };
  KEEL_RETURN_IF_ERROR(view.ForEach(prefix, PrefixEnd(prefix), add));
  KEEL_RETURN_IF_ERROR(read);
  return fresh;
}

}  // namespace keel::server
