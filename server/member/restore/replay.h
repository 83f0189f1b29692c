#pragma once

// Replays an archive plan through the member's own apply code, in a state store of its own.

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "raft/entry.h"
#include "server/upkeep/archive/plan.h"
#include "storage/state/state_store.h"

namespace keel::server {

struct ReplayOptions {
  archive::Location archive_dir;
  std::string work_dir;        // Must not exist; it is removed afterwards.
  std::string checkpoint_dir;  // If set, this directory gets a checkpoint of the resulting state.
  std::function<void(int64_t revision, std::string_view key, bool is_delete)> on_change;  // May be null.
  std::function<void(uint64_t entries_done, uint64_t entries)> progress;                  // May be null.
};

struct Replayed {
  archive::Moment reached;  // The position and time of the last replayed entry, or of the base snapshot if none.
};

// Replays `plan`. After the base and after each group of entries, compares the revision and the running hash with the
// archived values. Returns kDataLoss if they differ or a file is damaged.
absl::StatusOr<Replayed> ReplayArchive(const archive::Plan& plan, const ReplayOptions& options);

// Replays the pieces of `plan` on a store that has reached the first one. Returns nullopt, and changes nothing, if the
// archive has an entry of another term at the store's position.
absl::StatusOr<std::optional<Replayed>> ReplayOnward(const archive::Plan& plan, const ReplayOptions& options,
                                                     storage::StateStore* store);

// Applies `entries`, which follow the store's position, in the same way. Unless `refused_keys` is null, it
// gets the keys of the writes that fail with an error, which makes the replay slower.
absl::Status ReplayEntries(std::span<const raft::Entry> entries, storage::StateStore* store,
                           std::set<std::string>* refused_keys = nullptr);

}  // namespace keel::server
