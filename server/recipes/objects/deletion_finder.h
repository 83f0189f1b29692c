#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/recipes/objects/selection.h"

namespace keel::server::objects {

struct Deletion {
  int64_t revision = 0;  // The revision with which it began.
  int64_t keys = 0;      // It is zero if there was no deletion.
};

struct Deletions {
  Deletion last;
  Deletion largest;              // The last deletion may be routine, such as the end of a lease, and hide this one.
  Deletion of_root;              // The last one that took the selection's root.
  int64_t compact_revision = 0;  // If it is not zero, the deletion of a subtree may have begun before the history does.

  // Returns what the user must know about that, or an empty string.
  std::string CompactionWarning() const;
};

// Finds deletions in a history. A deletion is one revision. But clients delete a subtree node by node, so the deletion
// of a node includes those of its descendants since the last write below it. Does no I/O.
class DeletionFinder {
 public:
  explicit DeletionFinder(Selection selection) : selection_(std::move(selection)) {}

  // Takes the changes of any keys, in the order of their revisions. Only a tree needs the puts.
  void Note(int64_t revision, std::string_view key, bool is_delete);
  // Says that the changes before `revision` are unknown.
  void NoteCompaction(int64_t revision) { found_.compact_revision = selection_.is_tree() ? revision : 0; }
  Deletions Finish();

 private:
  void EndRevision();

  Selection selection_;
  Deletions found_;
  Deletion current_;
  bool has_root_ = false;
  std::vector<std::string> nodes_;         // The nodes that the current revision has deleted.
  std::map<std::string, Deletion> below_;  // By the key of a node that still exists.
};

}  // namespace keel::server::objects
