#include "server/store/apply/overlay.h"

#include <utility>
#include "server/store/rights/needs.h"

namespace keel::server {

std::optional<storage::KeyFacts> Overlay::FindInBase(const std::string& key) {
  const absl::StatusOr<std::optional<storage::KeyFacts>> facts = base_.Find(key);
  status_.Update(facts.status());
  return facts.value_or(std::nullopt);
}

std::optional<Overlay::Stored> Overlay::Get(const std::string& key) {
  if (const auto changed = changes_.find(key); changed != changes_.end()) return changed->second;
  const std::optional<storage::KeyFacts> facts = FindInBase(key);
  if (!facts.has_value()) return std::nullopt;
  absl::StatusOr<std::string> value = base_.Value(key);
  status_.Update(value.status());
  if (!value.ok()) return std::nullopt;
  return Stored{*std::move(value), facts->create.value(), facts->mod.revision.value(), facts->lease.value()};
}

bool Overlay::Has(const std::string& key) {
  const auto changed = changes_.find(key);
  return changed != changes_.end() ? changed->second.has_value() : FindInBase(key).has_value();
}

void Overlay::ForEach(const std::string& prefix, absl::FunctionRef<bool(std::string_view)> visit,
                      const std::string& first) {
  const std::string begin = prefix + first;
  auto changed = changes_.lower_bound(begin);
  bool goes_on = true;
  const auto visit_changed = [&] {
    if (changed->second.has_value()) goes_on = visit(std::string_view(changed->first).substr(prefix.size()));
    ++changed;
  };
  status_.Update(base_.ForEach(begin, PrefixEnd(prefix), [&](std::string_view key, const storage::KeyFacts&) {
    while (goes_on && changed != changes_.end() && changed->first <= key) visit_changed();
    if (goes_on && !changes_.contains(key)) goes_on = visit(key.substr(prefix.size()));
    return goes_on;
  }));
  while (goes_on && changed != changes_.end() && changed->first.starts_with(prefix)) visit_changed();
}

std::vector<std::string> Overlay::Below(const std::string& prefix) {
  std::vector<std::string> names;
  ForEach(prefix, [&names](std::string_view name) {
    names.emplace_back(name);
    return true;
  });
  return names;
}

int64_t Overlay::Count(const std::string& prefix) {
  etcdserverpb::RangeRequest request;
  request.set_key(prefix);
  request.set_range_end(PrefixEnd(prefix));
  request.set_count_only(true);
  etcdserverpb::RangeResponse response;
  status_.Update(base_.Range(request, &response));
  int64_t count = response.count();
  for (auto each = changes_.lower_bound(prefix); each != changes_.end() && each->first.starts_with(prefix); ++each) {
    const std::optional<Stored>& stored = each->second;
    if (!stored.has_value()) --count;
    if (stored.has_value() && stored->create == revision()) ++count;
  }
  return count;
}

const Overlay::Stored& Overlay::Put(const std::string& key, std::string value, int64_t lease_seconds) {
  const std::optional<storage::KeyFacts> facts = FindInBase(key);
  return changes_[key].emplace(Stored{.value = std::move(value),
                                      .create = facts.has_value() ? facts->create.value() : revision(),
                                      .mod = revision(),
                                      .new_lease_seconds = lease_seconds});
}

void Overlay::Delete(const std::string& key) {
  changes_.erase(key);
  if (FindInBase(key).has_value()) changes_.emplace(key, std::nullopt);
}

void Overlay::DeleteWithLease(const std::string& key) {
  if (const auto facts = FindInBase(key); facts.has_value() && facts->lease.value() != 0) revoked_.insert(facts->lease);
  Delete(key);
}

void Overlay::DiscardChanges() {
  changes_.clear();
  revoked_.clear();
}

}  // namespace keel::server
