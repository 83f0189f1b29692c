#include "server/recipes/services/service_records.h"

#include <google/protobuf/struct.pb.h>
#include <google/protobuf/util/json_util.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "base/url.h"

namespace keel::server {
namespace {

constexpr size_t kServiceKeysMax = 4;  // The most keys of one registration.
constexpr double kRetainSecondsMax = 86400;

const google::protobuf::Value& JsonMember(const google::protobuf::Struct& object, const char* name) {
  const auto it = object.fields().find(name);
  return it == object.fields().end() ? google::protobuf::Value::default_instance() : it->second;
}

std::optional<ServiceRecord::Key> ReadMarkedKey(const storage::ReadView& view, const std::string& key,
                                                storage::LeaseId lease, std::string_view mark) {
  const std::optional<storage::KeyFacts> facts = view.Find(key).value_or(std::nullopt);
  if (!facts.has_value() || facts->lease != lease) return std::nullopt;
  std::string value = view.Value(key).value_or("");
  if (key.size() + value.size() > kServiceKeyBytesMax || value.find(mark) == std::string::npos) return std::nullopt;
  return ServiceRecord::Key{.key = key, .value = std::move(value), .mod_revision = facts->mod.revision.value()};
}

std::optional<ServiceRecord> ReadServiceRecord(const storage::ReadView& view, const std::string& key, size_t path_at,
                                               storage::LeaseId lease, std::string_view mark) {
  const size_t service_end = key.find('/', path_at + kCatalogPath.size());
  if (service_end == std::string::npos) return std::nullopt;
  std::optional<ServiceRecord::Key> catalog = ReadMarkedKey(view, key, lease, mark);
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
    if (auto marked = ReadMarkedKey(view, other, lease, mark)) record.keys.push_back(*std::move(marked));
  }
  return record;
}

}  // namespace

std::optional<CatalogInstance> ParseUsableInstance(std::string_view address, const std::string& catalog_value) {
  if (address.size() + catalog_value.size() > kServiceKeyBytesMax) return std::nullopt;
  const absl::StatusOr<Url> url = ParseUrl("http://" + std::string(address.substr(0, address.find('#'))));
  google::protobuf::Struct json;
  if (!url.ok() || !google::protobuf::util::JsonStringToMessage(catalog_value, &json).ok()) return std::nullopt;
  const std::string& health = JsonMember(json, "health").string_value();
  if (health == "failing" || health == "leaving") return std::nullopt;
  const double weight = JsonMember(json, "weight").number_value();
  CatalogInstance instance{.host = url->host, .port = url->port, .weight = weight > 0 ? weight : 1};
  for (const auto& [name, value] : JsonMember(json, "metadata").struct_value().fields()) {
    if (value.has_string_value()) instance.metadata.emplace_back(name, value.string_value());
  }
  return instance;
}

std::optional<GuardRequest> ParseGuardRequest(const std::string& catalog_value) {
  google::protobuf::Struct json;
  if (!google::protobuf::util::JsonStringToMessage(catalog_value, &json).ok()) return std::nullopt;
  const google::protobuf::Struct& guard = JsonMember(json, "guard").struct_value();
  const double share = JsonMember(guard, "share").number_value();
  const double seconds = JsonMember(guard, "seconds").number_value();
  if (!(share >= 0 && share < 1 && seconds >= 1)) return std::nullopt;
  GuardRequest request{.share = share, .retain_seconds = static_cast<int64_t>(std::min(seconds, kRetainSecondsMax))};
  for (const google::protobuf::Value& name : JsonMember(json, "keys").list_value().values()) {
    request.keys.push_back(name.string_value());
  }
  return request;
}

std::vector<ServiceRecord> ReadServiceRecords(const storage::StateStore& store, storage::LeaseId lease,
                                              std::string_view mark, size_t max) {
  std::vector<ServiceRecord> records;
  for (const std::string& key : store.LeaseKeys(lease)) {
    const size_t path_at = key.find(kCatalogPath);
    if (path_at == std::string::npos) continue;
    if (max-- == 0) break;
    if (auto record = ReadServiceRecord(store.View(), key, path_at, lease, mark)) records.push_back(*std::move(record));
  }
  return records;
}

}  // namespace keel::server
