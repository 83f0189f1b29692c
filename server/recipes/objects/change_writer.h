#pragma once

#include <functional>
#include <span>
#include <utility>
#include <vector>

#include "server/recipes/objects/model.h"

namespace keel::server::objects {

// Writes changes in batches that fit the members' limits. A change whose object is no longer as it was seen is left
// out. Owned by one thread.
class ChangeWriter {
 public:
  // Hears of a change that is left out, and whether the end of its lease is the reason.
  using OnConflict = std::function<void(const api::Object& object, bool has_lease_ended)>;

  ChangeWriter(Keyspace* keys, Lister list, Writer write, OnConflict on_conflict)
      : keys_(*keys), list_(std::move(list)), write_(std::move(write)), on_conflict_(std::move(on_conflict)) {}

  absl::Status Add(api::ObjectChange change);
  absl::Status Flush();

  int64_t written() const { return written_; }
  int64_t conflicts() const { return conflicts_; }
  // After an error, this returns the first object of the batch that failed.
  const api::Object& failed() const { return failed_; }

 private:
  using Batch = std::span<const api::ObjectChange>;

  absl::StatusOr<bool> Attempt(Batch changes);
  absl::Status WriteInHalves(Batch changes);
  absl::StatusOr<bool> IsInEffect(const api::ObjectChange& change);

  Keyspace& keys_;
  const Lister list_;
  const Writer write_;
  const OnConflict on_conflict_;
  std::vector<api::ObjectChange> plain_;
  std::vector<api::ObjectChange> whole_;
  size_t bytes_ = 0;
  int64_t written_ = 0;
  int64_t conflicts_ = 0;
  api::Object failed_;
};

}  // namespace keel::server::objects
