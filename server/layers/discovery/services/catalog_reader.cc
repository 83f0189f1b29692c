#include "server/layers/discovery/services/catalog_reader.h"

#include <utility>
#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "base/status_macros.h"

namespace keel::server {
namespace {

// These limits count the stored bytes of each record, and a fixed amount for it and for each of its tags.
constexpr size_t kServiceBytesMax = 16u << 20;
constexpr size_t kCatalogBytesKept = 64u << 20;
constexpr size_t kRecordOverheadBytes = 256;
constexpr size_t kTagOverheadBytes = 64;

}  // namespace

absl::StatusOr<CatalogReader::Instances> CatalogReader::Usable(const Caller& caller, const std::string& service) {
  const std::string prefix = records::CatalogPrefix(service);
  const std::string end = PrefixEnd(prefix);
  const Needs needs{.who = Needs::Who::kKeyUser, .kind = Needs::Kind::kRead, .keys = {{Access::kRead, prefix, end}}};
  absl::StatusOr<Instances> instances;
  bool has_ended = false;
  store_.Guard(
      caller, {.needs = needs, .call_class = CallClass::kLearnersToo, .uses_live_data = true},
      [&](const Caller& checked, Done done) {
        const absl::Status allowed = store_.Authorize(checked, needs);
        instances = allowed.ok() ? Read(prefix) : allowed;
        done(instances.status());
      },
      [&](const absl::Status& status) {
        if (!status.ok()) instances = status;
        has_ended = true;
      });
  KEEL_CHECK(has_ended) << "the store has made the caller of a port wait";
  return instances;
}

absl::StatusOr<CatalogReader::Instances> CatalogReader::Read(const std::string& prefix) {
  if (bytes_ > kCatalogBytesKept) {
    services_.clear();
    bytes_ = 0;
  }
  auto found = services_.find(prefix);
  if (found == services_.end() || found->second.revision != store_.facts().current_revision().value()) {
    Service old = found == services_.end() ? Service() : std::move(services_.extract(found).mapped());
    bytes_ -= old.bytes;
    KEEL_ASSIGN_OR_RETURN(Service fresh, Refreshed(std::move(old), store_.Look(prefix), prefix));
    if (fresh.records.empty()) return Instances();
    bytes_ += fresh.bytes;
    found = services_.emplace(prefix, std::move(fresh)).first;
  }
  if (found->second.bytes > kServiceBytesMax) {
    return absl::OutOfRangeError(absl::StrCat("the records below ", prefix, " take more than ", kServiceBytesMax >> 20,
                                              " MiB; split the service"));
  }
  Instances instances;
  for (const auto& [key, record] : found->second.records) {
    if (record.instance != nullptr) instances.push_back(record.instance.get());
  }
  return instances;
}

// Parses only the records that have changed.
absl::StatusOr<CatalogReader::Service> CatalogReader::Refreshed(Service old, const CheckedView& view,
                                                                const std::string& prefix) {
  Service fresh{.revision = view.revision().value()};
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
        record.bytes += kTagOverheadBytes * instance->metadata.size();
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
