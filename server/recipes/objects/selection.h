#pragma once

#include <algorithm>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "server/store/rights/needs.h"
#include "storage/state/key_interval.h"

namespace keel::server::objects {

// Names keys as a range request does.
struct Span {
  static Span OfPrefix(const std::string& prefix) { return {prefix, PrefixEnd(prefix)}; }
  storage::KeyInterval interval() const { return storage::IntervalOf(key, range_end); }

  std::string key;
  std::string range_end = {};
};

// The objects that a user means by a prefix.
struct Selection {
  static Selection OfPrefix(const std::string& prefix) {
    return {.common_prefix = prefix, .spans = {Span::OfPrefix(prefix)}};
  }
  bool Contains(std::string_view key) const {
    return std::ranges::any_of(spans, [key](const Span& span) { return span.interval().Contains(key); });
  }
  bool is_tree() const { return parent_of != nullptr; }

  std::string common_prefix = {};
  std::vector<Span> spans = {};  // They do not overlap.
  std::string warning = {};      // It says what lies below the prefix and is left out.

  // The following are set if the objects form a subtree.
  std::string root = {};
  std::set<std::string> ancestors = {};                    // An undo restores them if they are missing.
  std::string (*parent_of)(const std::string&) = nullptr;  // It returns an empty key for the top of the tree.
};

}  // namespace keel::server::objects
