#include "server/layers/discovery/services/service_records.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/url.h"

namespace keel::server {
namespace {

constexpr size_t kServiceKeysMax = 4;      // The most keys of one registration.
constexpr int64_t kKeyLookupBytes = 1024;  // Looking a key up takes about as long as parsing this much.
constexpr double kRetainSecondsMax = 86400;
// This path may occur anywhere in a key, because a client can prepend its own key prefix.
constexpr std::string_view kCatalogPath = records::kServiceCatalog;

std::optional<ServiceRecord::Key> ReadMarkedKey(const CheckedView& view, const std::string& key, storage::LeaseId lease,
                                                std::string_view mark, int64_t* room_bytes) {
  *room_bytes -= kKeyLookupBytes + std::ssize(key);
  const std::optional<storage::KeyFacts> facts = view.Find(key).value_or(std::nullopt);
  if (!facts.has_value() || facts->lease != lease) return std::nullopt;
  std::string value = view.Value(key).value_or("");
  *room_bytes -= std::ssize(value);
  if (key.size() + value.size() > records::kServiceRecordBytesMax || value.find(mark) == std::string::npos)
    return std::nullopt;
  return ServiceRecord::Key{.key = key, .value = std::move(value), .mod_revision = facts->mod.revision.value()};
}

std::optional<ServiceRecord> ReadServiceRecord(const CheckedView& view, const std::string& key, size_t path_at,
                                               storage::LeaseId lease, std::string_view mark, int64_t* room_bytes) {
  const size_t service_end = key.find('/', path_at + kCatalogPath.size());
  if (service_end == std::string::npos) return std::nullopt;
  std::optional<ServiceRecord::Key> catalog = ReadMarkedKey(view, key, lease, mark, room_bytes);
  if (!catalog.has_value()) return std::nullopt;
  const std::optional<GuardRequest> guard = ParseGuardRequest(catalog->value);
  if (!guard.has_value()) return std::nullopt;
  ServiceRecord record{.service = key.substr(0, service_end + 1),
                       .share = guard->share,
                       .retain_seconds = guard->retain_seconds,
                       .keys = {*std::move(catalog)}};
  for (const std::string& name : guard->keys) {
    const std::string other = key.substr(0, path_at) + name;
    if (record.keys.size() == kServiceKeysMax) break;
    if (std::ranges::find(record.keys, other, &ServiceRecord::Key::key) != record.keys.end()) continue;
    if (auto marked = ReadMarkedKey(view, other, lease, mark, room_bytes)) record.keys.push_back(*std::move(marked));
  }
  return record;
}

}  // namespace

std::optional<CatalogInstance> ParseUsableInstance(std::string_view address, const std::string& catalog_value) {
  if (address.size() + catalog_value.size() > records::kServiceRecordBytesMax) return std::nullopt;
  const absl::StatusOr<Url> url = ParseUrl("http://" + records::AddressInSlot(address));
  const std::optional<records::Instance> record = records::DecodeCatalogValue(catalog_value);
  if (!url.ok() || !record.has_value() || record->health != records::Health::kPassing) return std::nullopt;
  return CatalogInstance{url->host, url->port, record->weight, {record->metadata.begin(), record->metadata.end()}};
}

std::optional<GuardRequest> ParseGuardRequest(const std::string& catalog_value) {
  const records::Instance record = records::DecodeCatalogValue(catalog_value).value_or(records::Instance());
  if (!(record.guard_share >= 0 && record.guard_share < 1 && record.guard_seconds >= 1)) return std::nullopt;
  return GuardRequest{record.guard_share, static_cast<int64_t>(std::min(record.guard_seconds, kRetainSecondsMax)),
                      record.keys};
}

std::vector<ServiceRecord> ReadServiceRecords(const Store& store, storage::LeaseId lease, std::string_view mark,
                                              int64_t* room_bytes) {
  std::vector<ServiceRecord> records;
  for (const std::string& key : store.facts().LeaseKeys(lease)) {
    const size_t path_at = key.find(kCatalogPath);
    if (path_at == std::string::npos) continue;
    if (*room_bytes <= 0) break;
    if (auto record = ReadServiceRecord(store.Look(key.substr(0, path_at)), key, path_at, lease, mark, room_bytes))
      records.push_back(*std::move(record));
  }
  return records;
}

}  // namespace keel::server
