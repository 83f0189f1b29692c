#pragma once

// A member that finds lost writes (pause.h) leaves a note in the archive, so that nobody removes files before the
// operator has accepted that loss. A note is an empty file: its name says everything (README.md).

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "server/upkeep/archive/format.h"
#include "server/upkeep/archive/location.h"

namespace keel::server::archive {

struct LossNote {
  uint64_t cluster_id = 0;  // This cluster lacks the writes.
  absl::Time since;         // They were archived after this time, and by the next one.
  absl::Time archived_by;
  int64_t revision = 0;  // The last one that is known.
  // This FileHeader::writer_process has the last one. A consent holds for its files alone. A process that was set back
  // with its memory has several branches, so the id of the lost one stands here instead.
  uint64_t process = 0;
  bool is_accepted = false;  // This note is the operator's consent.

  // Returns nullopt if `name` is not that of a note.
  static std::optional<LossNote> Parse(std::string_view name);
  std::string ToString() const;

  friend bool operator==(const LossNote&, const LossNote&) = default;
};

// Returns true if one of the `notes` accepts the process and the revision of `loss`, and the time by which it was
// archived. A note with exactly that time may name another process.
bool IsAccepted(const std::vector<LossNote>& notes, const LossNote& loss);
// Does the same for a file whose last entry this cluster has lost.
bool IsAccepted(const std::vector<LossNote>& notes, uint64_t cluster_id, const FileHeader& file);
// Returns the notes that await the operator, oldest first. Of those that differ only in `since`, it returns the widest.
std::vector<LossNote> OpenLosses(const std::vector<LossNote>& notes);
bool HasOpenLoss(const std::vector<LossNote>& notes, uint64_t cluster_id);
// Returns a text such as "cluster ID lacks writes at revision 17, archived by 2026-03-01T12:00:04Z".
std::string LossText(const LossNote& note);

// A bucket lists nothing else for this.
absl::StatusOr<std::vector<LossNote>> ListLossNotes(const Location& dir);
// A note that exists already is no error.
absl::Status WriteLossNote(const Location& dir, const LossNote& note);
// Accepts the last open loss, which is the one that the members report. Returns the notes that were open before, with
// those of that loss marked as accepted.
absl::StatusOr<std::vector<LossNote>> AcceptLastLoss(const Location& dir);

}  // namespace keel::server::archive
