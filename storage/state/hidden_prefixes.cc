#include "storage/state/hidden_prefixes.h"

#include <algorithm>

namespace keel::storage {

const HiddenPrefixes& HiddenPrefixes::None() {
  static const HiddenPrefixes& none = *new HiddenPrefixes();
  return none;
}

HiddenPrefixes::HiddenPrefixes(std::vector<std::string> prefixes) {
  std::ranges::sort(prefixes);
  for (const std::string& first : prefixes) {
    Prefix& prefix = prefixes_.emplace_back(Prefix{first, first, first.substr(0, first.size() - 1)});
    ++prefix.end.back();
    ++prefix.stem_end.back();
  }
}

bool HiddenPrefixes::Prefix::IsNamedBy(const KeyInterval& keys) const {
  if (!keys.first.starts_with(std::string_view(first).substr(0, stem_end.size()))) return false;
  return keys.first.starts_with(first) || (keys.Contains(first) && !keys.unbounded && keys.end <= stem_end);
}

bool HiddenPrefixes::Prefix::IsHiddenFrom(const KeyInterval& keys) const {
  return !keys.single && keys.Contains(first) && !IsNamedBy(keys);
}

const std::string* HiddenPrefixes::NamedBy(const KeyInterval& keys) const {
  for (const Prefix& prefix : prefixes_) {
    if (prefix.IsNamedBy(keys)) return &prefix.first;
  }
  return nullptr;
}

bool HiddenPrefixes::Hides(const KeyInterval& keys, std::string_view key) const {
  return std::ranges::any_of(
      prefixes_, [&](const Prefix& prefix) { return key.starts_with(prefix.first) && !prefix.IsNamedBy(keys); });
}

bool HiddenPrefixes::HidesPartOf(const KeyInterval& keys) const {
  return std::ranges::any_of(prefixes_, [&](const Prefix& prefix) { return prefix.IsHiddenFrom(keys); });
}

HiddenPrefixes::Intervals HiddenPrefixes::Visible(const KeyInterval& keys) const {
  Intervals parts;
  KeyInterval rest = keys;
  for (const Prefix& prefix : prefixes_) {
    if (!prefix.IsHiddenFrom(keys)) continue;
    parts.push_back({.first = rest.first, .end = prefix.first});
    rest.first = prefix.end;
  }
  if (parts.empty() || !rest.empty()) parts.push_back(rest);
  return parts;
}

Revision HiddenPrefixes::CompactRevisionOf(const KeyInterval& keys, const CompactRevisions& compacted) const {
  Revision highest = compacted.store;
  for (const KeyInterval& part : Visible(keys)) highest = std::max(highest, compacted.Of(part));
  return highest;
}

}  // namespace keel::storage
