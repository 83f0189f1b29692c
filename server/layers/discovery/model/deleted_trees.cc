#include "server/layers/discovery/model/deleted_trees.h"

#include "server/layers/discovery/model/entries.h"
#include "server/layers/discovery/model/layout.h"
#include "server/store/rights/needs.h"

namespace keel::server::consul {

void DeletedTrees::Add(const std::string& prefix) {
  for (std::set<std::string>* const names : {&prefixes_, &settled_}) {
    for (auto next = names->lower_bound(prefix); next != names->end() && next->starts_with(prefix);)
      next = names->erase(next);
  }
  if (TreeOf(prefix) == nullptr) prefixes_.insert(prefix);
}

void DeletedTrees::Settle(const std::string& key) {
  if (TreeOf(key) != nullptr && settled_.insert(key).second) DeleteEntry(keys_, key);
}

void DeletedTrees::ForEachRemaining(const std::string& prefix, absl::FunctionRef<bool(const std::string&)> visit) {
  for (std::string first = prefix; first.starts_with(prefix);) {
    std::string key;
    const std::string* tree = nullptr;
    const auto until_deleted = [&](std::string_view rest) {
      key = prefix + std::string(rest);
      tree = settled_.contains(key) ? nullptr : TreeOf(key);
      return tree == nullptr && visit(key);
    };
    keys_.ForEach(kKvPrefix + prefix, until_deleted, first.substr(prefix.size()));
    if (tree == nullptr) return;
    // The walk goes on at the tree's next key that may have been set again, or else behind the tree.
    const auto next = settled_.upper_bound(key);
    first = next != settled_.end() && next->starts_with(*tree) ? *next : PrefixEnd(*tree);
    if (first <= key) return;  // No key lies behind this tree.
  }
}

bool DeletedTrees::Finish(int64_t* work_left) {
  constexpr int64_t kWorkPerEntry = 350;
  for (const std::string& prefix : prefixes_) {
    // The second pass finds the side records of keys that were deleted through etcd's protocol.
    for (const char* root : {kKvPrefix, kSidePrefix}) {
      std::vector<std::string> found;
      bool is_complete = true;
      keys_.ForEach(root + prefix, [&](std::string_view rest) {
        is_complete = *work_left > 0;
        if (is_complete) *work_left -= kWorkPerEntry + std::ssize(found.emplace_back(prefix).append(rest));
        return is_complete;
      });
      for (const std::string& key : found) {
        if (!settled_.contains(key)) DeleteEntry(keys_, key);
      }
      if (!is_complete) return false;
    }
  }
  return true;
}

const std::string* DeletedTrees::TreeOf(const std::string& key) const {
  const auto behind = prefixes_.upper_bound(key);
  return behind != prefixes_.begin() && key.starts_with(*std::prev(behind)) ? &*std::prev(behind) : nullptr;
}

}  // namespace keel::server::consul
