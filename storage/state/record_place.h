#pragma once

// Where the records of consecutive changes lie when they are stored as one run (record_run.h). A place counts from 1 in
// the run, and a run holds changes of which each follows from the one before: the first changes of consecutive
// revisions, or changes of one revision but its first. So a change and its place tell where the run begins.

#include <cstdint>

#include "storage/revision.h"

namespace keel::storage {

inline constexpr uint8_t kPlaceMax = 16;  // So many records are one run at most.
// What a place takes where it shares a number with something else.
inline constexpr int kPlaceBits = 5;
static_assert(kPlaceMax < 1 << kPlaceBits);

// Decoders refuse a larger sub-revision: a whole run, and the change after the run, must still fit into int32_t.
inline constexpr int32_t kSubMax = INT32_MAX - kPlaceMax;
inline bool IsValidSub(int32_t sub) { return sub >= 0 && sub <= kSubMax; }

// The first change of the run that holds `change`. REQUIRES: its place is known.
inline ChangeId RunOf(ChangeId change) {
  const int32_t before = change.place - 1;
  if (change.sub == 0) return {.revision = change.revision - before, .sub = 0, .place = 1};
  return {.revision = change.revision, .sub = change.sub - before, .place = 1};
}

// What is at `place` of the run that begins with `first`.
inline ChangeId ChangeAt(ChangeId first, int32_t place) {
  const int32_t after = place - 1;
  if (first.sub == 0) return {.revision = first.revision + after, .sub = 0, .place = place};
  return {.revision = first.revision, .sub = first.sub + after, .place = place};
}

// Whether there is a run in which `change` has that place.
inline bool CanHaveItsPlace(ChangeId change) {
  return change.place <= kPlaceMax && change.place <= (change.sub == 0 ? change.revision.value() : change.sub);
}

}  // namespace keel::storage
