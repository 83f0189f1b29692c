#pragma once

// Finds out in an outage what a restore from the archive would give.

#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include "storage/log/log_runs.h"

namespace keel::server {

struct ArchiveReach {
  uint64_t index = 0;              // The last entry of the asking member's log that can be restored.
  bool has_later_history = false;  // As Standing.archive_has_later_history.
  bool has_idle_recovery = false;  // As Standing.archive_has_idle_recovery.
  std::shared_ptr<const storage::LogRun> wanted = nullptr;  // The first of the wanted entries. It may be null.
  bool has_files = true;
  bool has_base = true;  // It has any, and the one that this host has noted. Otherwise it may be another volume.
  uint64_t term = 0;     // As Standing.archived_term.
  int64_t revision = 0;  // The highest one of the branch that wrote last. It is set if the question has no directories.
  bool is_contested = false;  // As Standing.archive_is_contested.
  uint64_t write_index = 0;   // No entry after this one changes a key. It may be zero if the question's log is as long.
  std::set<uint32_t> founding_flags = {};  // The archive::FoundingFlagsOf() the branch of `revision`.
};

struct ArchiveQuestion {
  std::string place;
  uint64_t own_directory = 0;
  std::set<uint64_t> directories;  // Those of all members. It is empty if no member has data.
  uint64_t held_index = 0;         // A member can go on from this entry, so a lower index need not be exact.
  uint64_t held_term = 0;          // The term of `held_index`. An archive with a later term is read in full.
  raft::Index wanted_after = {};   // These are as in LogSalvage.
  raft::Index wanted_through = {};
};

// Returns the last entry of the pieces that wait in this data directory for their upload, or zero.
uint64_t FindSpooledIndex(const std::string& data_dir);

// Returns nullopt if the archive cannot be listed. It may block for long.
std::optional<ArchiveReach> FindArchiveReach(const ArchiveQuestion& question);

}  // namespace keel::server
