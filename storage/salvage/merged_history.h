#pragma once

// Merges the histories of several states of one cluster. A record never changes, so any state may supply it. And if a
// state lacks a record at a place that it can read, compaction has removed that record, and all earlier ones of its
// key.

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "storage/salvage/damaged_state.h"

namespace keel::storage {

// Bit i stands for the source i.
using SourceSet = uint32_t;

struct HistorySource {
  std::string name;
  std::unique_ptr<DamagedState> state;
};

struct LastChange {
  ChangeId change;
  bool is_live = false;
  SourceSet holders = 0;
};

struct MergedKeys {
  absl::flat_hash_map<std::string, LastChange> keys;
  // No revision after this one is missing, and none lacks a record that it has replaced.
  Revision whole_after{1};
};

class MergedHistory {
 public:
  static constexpr size_t kSourcesMax = 16;

  // It ends with the revision `last`. The first source is the one to restore. The sources must outlive this object.
  MergedHistory(const std::vector<HistorySource>* sources, Revision last);

  // Returns kFailedPrecondition if a source has another history than the others.
  absl::StatusOr<MergedKeys> FindLastChanges() const;
  // Visits the records that `merged` has as live, in the order of the history.
  absl::Status ForEachLive(const MergedKeys& merged,
                           absl::FunctionRef<absl::Status(ChangeId, const KeyValueFields&)> visit) const;

  bool HasSameFounding(size_t source) const;
  // No source can read these places.
  std::vector<ChangeRange> LostChanges() const;
  bool IsLost(ChangeId change) const { return change.revision <= last_ && StretchOf(change).readers == 0; }
  // Returns true if only states that have compacted it away could show a later deletion of this key.
  bool MayBeDeleted(const LastChange& last) const;

 private:
  // All changes of a stretch have the same readers.
  struct Stretch {
    ChangeRange changes;
    SourceSet readers = 0;
    bool is_uncompacted = false;  // One of the readers still has all its records.
  };

  absl::Status Walk(absl::FunctionRef<absl::Status(const RecordCursor&, const KeyValueFields&, SourceSet)> visit) const;
  // Returns true if the lack of a record in this source means anything.
  bool IsWitness(size_t source) const;
  const Stretch& StretchOf(ChangeId change) const;
  absl::Status OtherHistory(SourceSet among, ChangeId change) const;

  const std::vector<HistorySource>& sources_;
  const Revision last_;
  std::vector<Stretch> stretches_;  // They are ascending, and leave nothing out.
};

}  // namespace keel::storage
