#pragma once

// The keys that requests name by key and range end, for questions about many requests at once. Borrows their bytes.

#include <algorithm>
#include <compare>
#include <cstddef>
#include <iterator>
#include <map>
#include <string_view>
#include <utility>

namespace keel::server {

// A place between keys: before `key`, right behind it, or behind all there are.
struct KeyBound {
  bool behind_all = false;
  std::string_view key{};
  bool behind = false;

  auto operator<=>(const KeyBound&) const = default;
};

// What `key` and `range_end` mean (docs/protocol.md, "Range").
struct KeySpan {
  KeyBound begin;
  KeyBound end;

  static KeySpan Of(std::string_view key, std::string_view range_end) {
    KeySpan span{.begin = {.key = key}, .end = {.key = range_end}};
    if (range_end.empty()) span.end = {.key = key, .behind = true};
    if (range_end == std::string_view("\0", 1)) span.end = {.behind_all = true};
    return span;
  }

  bool empty() const { return end <= begin; }
};

// The keys in any of the spans added so far, as disjoint ones, so that a request of many overlapping deletes costs no
// more than a logarithm per put.
class CoveredKeys {
 public:
  void Add(KeySpan span) {
    if (span.empty()) return;
    auto it = ends_.upper_bound(span.begin);
    if (it != ends_.begin() && std::prev(it)->second >= span.begin) --it;
    while (it != ends_.end() && it->first <= span.end) {
      span.begin = std::min(span.begin, it->first);
      span.end = std::max(span.end, it->second);
      it = ends_.erase(it);
    }
    ends_.emplace(span.begin, span.end);
  }

  bool Covers(std::string_view key) const {
    const KeyBound at{.key = key};
    const auto it = ends_.upper_bound(at);
    return it != ends_.begin() && at < std::prev(it)->second;
  }

  void Merge(CoveredKeys&& other) {
    if (other.ends_.size() > ends_.size()) std::swap(ends_, other.ends_);
    for (const auto& [begin, end] : other.ends_) Add({.begin = begin, .end = end});
    other.ends_.clear();
  }

 private:
  std::map<KeyBound, KeyBound> ends_;  // Begin to end.
};

}  // namespace keel::server
