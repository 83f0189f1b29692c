#include "server/recipes/objects/deletion_finder.h"

#include <functional>

#include "absl/strings/str_cat.h"

namespace keel::server::objects {
namespace {

constexpr size_t kOpenSubtreesMax = 200000;

Deletion Joined(const Deletion& a, const Deletion& b) {
  return {a.keys == 0 ? b.revision : std::min(a.revision, b.revision), a.keys + b.keys};
}

}  // namespace

std::string Deletions::CompactionWarning() const {
  if (compact_revision == 0) return "";
  return absl::StrCat("the history begins at revision ", compact_revision,
                      ", so this leaves out any node that was deleted before; keelctl's --archive looks further back");
}

void DeletionFinder::Note(int64_t revision, std::string_view key, bool is_delete) {
  if (!selection_.Contains(key)) return;
  if (revision != current_.revision) EndRevision();
  current_.revision = revision;
  if (is_delete) {
    ++current_.keys;
    has_root_ |= key == selection_.root;
    if (selection_.is_tree()) nodes_.emplace_back(key);
    return;
  }
  for (std::string node(key); !below_.empty() && !node.empty(); node = selection_.parent_of(node)) below_.erase(node);
}

void DeletionFinder::EndRevision() {
  Deletion whole = std::exchange(current_, {});
  const Deletion one{whole.revision, 1};
  if (whole.keys == 0) return;
  for (const std::string& node : nodes_) {
    if (const auto earlier = below_.find(node); earlier != below_.end()) whole = Joined(whole, earlier->second);
  }
  // Children have longer keys than their parents, and are counted first.
  std::ranges::sort(nodes_, std::greater(), [](const std::string& key) { return key.size(); });
  for (const std::string& node : std::exchange(nodes_, {})) {
    const auto earlier = below_.extract(node);
    // If the table is full, the deletion counts for an ancestor that is in it already.
    std::string above = selection_.parent_of(node);
    while (below_.size() >= kOpenSubtreesMax && !above.empty() && above != selection_.root && !below_.contains(above))
      above = selection_.parent_of(above);
    below_[above] = Joined(below_[above], earlier.empty() ? one : Joined(earlier.mapped(), one));
  }
  found_.last = whole;
  if (whole.keys >= found_.largest.keys) found_.largest = whole;
  if (std::exchange(has_root_, false)) found_.of_root = whole;
}

Deletions DeletionFinder::Finish() {
  EndRevision();
  return found_;
}

}  // namespace keel::server::objects
