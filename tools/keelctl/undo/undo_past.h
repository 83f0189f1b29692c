#pragma once

// Finds the moment that an undo returns to, and reads a prefix as of then: from the cluster's history, or from the
// archive if the history does not reach back that far.

#include <cstdint>
#include <optional>
#include <ostream>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "keel/client.h"
#include "server/recipes/objects/undo_planner.h"
#include "tools/keelctl/cluster_objects.h"

namespace keel::ctl {

// With neither `revision` nor `time`, the target is the revision before the last deletion under the prefix.
struct UndoTarget {
  std::string prefix;
  int64_t revision = 0;
  std::optional<absl::Time> time;
  std::string archive;                      // Empty if there is none.
  std::string history;                      // Selects one of the archive's histories. By default the cluster's id does.
  std::vector<std::string> identity_files;  // They decrypt the archive.
};

// Says how an undo sees the cluster.
struct UndoView {
  objects::Model model;
  objects::Selection selection;
  objects::Lister list;
  bool writes_only_keys = false;  // The server is etcd or an older member, which knows no objects.
};

struct UndoPast {
  bool is_from_archive = false;
  std::string warning;  // Set if the user may have meant another revision.
  objects::Cursor cursor;
};

// `now` is the header of a linearizable read. Progress is shown on `terminal`.
absl::StatusOr<UndoPast> OpenUndoPast(Client& client, const UndoView& view, const ResponseHeader& now,
                                      UndoTarget target, std::ostream& terminal);

}  // namespace keel::ctl
