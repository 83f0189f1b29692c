#pragma once

#include <set>
#include <string>
#include "server/store/apply/overlay.h"

namespace keel::server::consul {

// The trees that one transaction has deleted. Their entries leave the overlay only when an operation names them, or at
// Finish(). So a transaction that fails walks no deleted tree, and one that succeeds walks each once. Keys and prefixes
// are as the client names them.
class DeletedTrees {
 public:
  explicit DeletedTrees(Overlay* keys) : keys_(*keys) {}

  void Add(const std::string& prefix);
  // Makes the overlay right about this entry until the next Add(). Call it before reading or writing the entry.
  void Settle(const std::string& key);
  // Visits the keys below `prefix` that are not deleted, in order, until `visit` returns false. It must not write.
  // REQUIRES: `prefix` is not empty.
  void ForEachRemaining(const std::string& prefix, absl::FunctionRef<bool(const std::string&)> visit);
  // Returns false if `work_left` (CommandContext) has run out before all entries were deleted.
  bool Finish(int64_t* work_left);

 private:
  // Returns the deleted prefix that `key` begins with, or null.
  const std::string* TreeOf(const std::string& key) const;

  Overlay& keys_;
  std::set<std::string> prefixes_;  // None begins with another.
  std::set<std::string> settled_;   // These keys have been deleted from the overlay, and may have been set again.
};

}  // namespace keel::server::consul
