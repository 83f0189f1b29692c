#pragma once

// Decides what an undo does with each object. keelctl and the console both use it.

#include <optional>
#include <string>

#include "absl/functional/function_ref.h"
#include "server/recipes/objects/model.h"

namespace keel::server::objects {

// Walks over the objects of a prefix at one revision in key order, and holds one page of them in memory.
class Cursor {
 public:
  // Reads the first page. A revision of zero means the present. Returns kOutOfRange if the revision is compacted.
  static absl::StatusOr<Cursor> Open(Lister list, const std::string& prefix, int64_t revision);

  int64_t revision() const { return request_.revision(); }
  int64_t count() const { return count_; }
  // Returns the current object, or null at the end.
  absl::StatusOr<const api::Object*> Peek();
  // Returns the object that Peek() has found, and moves on.
  api::Object Take() { return std::move(*page_.mutable_objects(next_++)); }

 private:
  absl::Status Fetch();

  Lister list_;
  api::ObjectListRequest request_;
  api::ObjectListResponse page_;
  int next_ = 0;
  int64_t count_ = 0;
};

// Visits a step for each object of either cursor, in key order. `keys` is asked only about leases.
absl::Status PlanUndo(Keyspace& keys, const Selection& selection, Cursor past, Cursor now, const api::UndoRules& rules,
                      absl::FunctionRef<absl::Status(const api::UndoStep&)> visit);

// Returns nullopt if the step changes nothing.
std::optional<api::ObjectChange> ChangeOf(const api::UndoStep& step);
// Changes must be written in the order of their ranks.
inline int RankOf(const api::ObjectChange& change) { return change.object().depth() * (change.deletes() ? -1 : 1); }
inline const std::string& NameOf(const api::Object& object) {
  return object.name().empty() ? object.key() : object.name();
}

}  // namespace keel::server::objects
