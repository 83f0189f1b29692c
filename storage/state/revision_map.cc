#include "storage/state/revision_map.h"

#include <cstdint>
#include <iterator>

#include "base/check.h"
#include "storage/state/varint.h"

namespace keel::storage {

void RevisionMap::Raise(const KeyInterval& keys, Revision revision) {
  KEEL_CHECK(!keys.single);
  if (keys.empty()) return;
  const auto last = keys.unbounded ? steps_.end() : steps_.emplace(keys.end, At(keys.end)).first;
  const auto first = steps_.emplace(keys.first, At(keys.first)).first;
  for (auto step = first; step != last; ++step) step->second = std::max(step->second, revision);
  Merge(first, last == steps_.end() ? last : std::next(last));
}

void RevisionMap::ForgetUpTo(Revision revision) {
  for (auto& [key, own] : steps_) {
    if (own <= revision) own = Revision(0);
  }
  Merge(steps_.begin(), steps_.end());
}

void RevisionMap::Merge(Steps::iterator first, Steps::iterator last) {
  while (first != last) {
    const Revision before = first == steps_.begin() ? Revision(0) : std::prev(first)->second;
    first = first->second == before ? steps_.erase(first) : std::next(first);
  }
}

Revision RevisionMap::At(std::string_view key) const {
  const auto next = steps_.upper_bound(key);
  return next == steps_.begin() ? Revision(0) : std::prev(next)->second;
}

Revision RevisionMap::Highest(const KeyInterval& keys) const {
  Revision highest = At(keys.first);
  for (auto step = steps_.upper_bound(keys.first); step != steps_.end() && keys.Contains(step->first); ++step) {
    highest = std::max(highest, step->second);
  }
  return highest;
}

Revision RevisionMap::Lowest(const KeyInterval& keys) const {
  Revision lowest = At(keys.first);
  for (auto step = steps_.upper_bound(keys.first); step != steps_.end() && keys.Contains(step->first); ++step) {
    lowest = std::min(lowest, step->second);
  }
  return lowest;
}

std::vector<RevisionMap::Range> RevisionMap::Ranges() const {
  std::vector<Range> ranges;
  for (auto step = steps_.begin(); step != steps_.end(); ++step) {
    if (step->second.value() == 0) continue;
    const auto next = std::next(step);
    KeyInterval keys{.first = step->first, .end = {}, .unbounded = next == steps_.end()};
    if (!keys.unbounded) keys.end = next->first;
    ranges.push_back({.keys = keys, .revision = step->second});
  }
  return ranges;
}

std::string RevisionMap::Encode() const {
  std::string bytes;
  for (const auto& [key, revision] : steps_) {
    AppendVarint(key.size(), &bytes);
    bytes.append(key);
    AppendVarint(static_cast<uint64_t>(revision.value()), &bytes);
  }
  return bytes;
}

std::optional<RevisionMap> RevisionMap::Decode(std::string_view bytes) {
  RevisionMap map;
  while (!bytes.empty()) {
    uint64_t size = 0;
    uint64_t revision = 0;
    if (!TakeVarint(&bytes, &size) || size > bytes.size()) return std::nullopt;
    const std::string_view key = bytes.substr(0, size);
    bytes.remove_prefix(size);
    if (!TakeVarint(&bytes, &revision) || revision > INT64_MAX) return std::nullopt;
    if (!map.empty() && key <= map.steps_.rbegin()->first) return std::nullopt;
    map.steps_.emplace(key, Revision(static_cast<int64_t>(revision)));
  }
  return map;
}

}  // namespace keel::storage
