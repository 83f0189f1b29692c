#pragma once

// Compares a prefix's past with its present.

#include <cstdint>
#include <ostream>

#include "tools/keelctl/undo/undo_past.h"
#include "tools/keelctl/undo/undo_plan.h"

namespace keel::ctl {

struct UndoPreviewOptions {
  bool overwrite = false;
  bool delete_new = false;
  bool drop_ended_leases = false;
  int64_t shown_keys = 10;  // How many keys of each kind are listed; 0 lists all.
};

// Prints the difference on `out`, and returns the writes that the rules allow. Progress is shown on `terminal`.
absl::StatusOr<UndoPlan> PreviewUndo(objects::Keyspace& keys, const objects::Selection& selection, objects::Cursor past,
                                     objects::Cursor now, const UndoPreviewOptions& options, std::ostream& out,
                                     std::ostream& terminal);

}  // namespace keel::ctl
