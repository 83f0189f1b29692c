#include "tools/keelctl/namespaces/top_namespaces.h"

#include <algorithm>
#include <map>
#include <utility>

namespace keel::ctl {
namespace {

using ByNamespace = std::map<std::string, double>;

// Returns the samples of metric `name` by namespace prefix. If `limit` is given, only samples with that label count.
ByNamespace SamplesByNamespace(const MetricsPage& page, const std::string& name, const char* limit = nullptr) {
  ByNamespace values;
  for (const MetricsPage::Sample& sample : page.samples(name)) {
    const auto prefix = sample.labels.find("prefix");
    const auto of_limit = sample.labels.find("limit");
    const bool is_wanted = limit == nullptr || (of_limit != sample.labels.end() && of_limit->second == limit);
    if (prefix != sample.labels.end() && is_wanted) values[prefix->second] += sample.value;
  }
  return values;
}

// Returns one member's per-second rate of counter `name` for each namespace. Namespaces not in `before` are omitted.
ByNamespace RatesByNamespace(const MemberSample& before, const MemberSample& now, const std::string& name,
                             const char* limit = nullptr) {
  const double seconds = absl::ToDoubleSeconds(now.taken - before.taken);
  if (!before.metrics.ok() || !now.metrics.ok() || seconds <= 0) return {};
  ByNamespace rates = SamplesByNamespace(*before.metrics, name, limit);
  ByNamespace later = SamplesByNamespace(*now.metrics, name, limit);
  for (auto& [prefix, value] : rates) value = std::max(later[prefix] - value, 0.0) / seconds;
  return rates;
}

void AddMemberToRows(const MemberSample& before, const MemberSample& now, std::map<std::string, NamespaceRow>* rows) {
  if (!now.metrics.ok()) return;
  for (size_t i = 0; i < NamespaceRow::kLimits.size(); ++i) {
    const std::string name = std::string("keel_namespace_") + NamespaceRow::kLimits[i];
    const bool is_rate = i >= NamespaceRow::kRequests;
    ByNamespace used =
        is_rate ? RatesByNamespace(before, now, name + "_total") : SamplesByNamespace(*now.metrics, name);
    ByNamespace limits = SamplesByNamespace(*now.metrics, "keel_namespace_limit", NamespaceRow::kLimits[i]);
    ByNamespace refused = RatesByNamespace(before, now, "keel_namespace_refused_total", NamespaceRow::kLimits[i]);
    for (const auto& [prefix, keys] : SamplesByNamespace(*now.metrics, "keel_namespace_keys")) {
      NamespaceRow& row = (*rows)[prefix];
      row.prefix = prefix;
      row.uses[i].used = std::max(row.uses[i].used, used[prefix] + (is_rate ? refused[prefix] : 0));
      row.uses[i].limit = std::max(row.uses[i].limit, limits[prefix]);
      row.refused_per_second += refused[prefix];
    }
  }
}

double NamespaceSortKey(const NamespaceRow& row, std::string_view order) {
  for (size_t i = 0; i < NamespaceRow::kLimits.size(); ++i) {
    if (order == NamespaceRow::kLimits[i]) return row.uses[i].used;
  }
  return order == "refused" ? row.refused_per_second : row.fullest();
}

}  // namespace

double NamespaceRow::fullest() const {
  double share = 0;
  for (const Use& use : uses) {
    if (use.limit > 0) share = std::max(share, use.used / use.limit);
  }
  return share;
}

bool IsNamespaceOrder(std::string_view order) {
  return order == "limit" || order == "refused" ||
         std::ranges::find(NamespaceRow::kLimits, order) != NamespaceRow::kLimits.end();
}

std::vector<NamespaceRow> NamespaceRows(const std::vector<MemberSample>& before, const std::vector<MemberSample>& now,
                                        std::string_view order) {
  std::map<std::string, NamespaceRow> by_prefix;
  for (size_t i = 0; i < now.size(); ++i) AddMemberToRows(i < before.size() ? before[i] : now[i], now[i], &by_prefix);
  std::vector<NamespaceRow> rows;
  rows.reserve(by_prefix.size());
  for (auto& [prefix, row] : by_prefix) rows.push_back(std::move(row));
  std::ranges::stable_sort(rows, [order](const NamespaceRow& a, const NamespaceRow& b) {
    return NamespaceSortKey(a, order) > NamespaceSortKey(b, order);
  });
  return rows;
}

}  // namespace keel::ctl
