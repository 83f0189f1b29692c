#pragma once

// Lists the files of an archive, groups them by cluster lineage, and finds the windows that they can restore.

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "server/upkeep/archive/format.h"
#include "server/upkeep/archive/location.h"
#include "server/upkeep/archive/loss_notes.h"

namespace keel::server::archive {

// A day of pieces is thousands of round trips to a bucket, so this many are under way at once.
inline constexpr size_t kBucketReadsMax = 64;

// How much of a file has been read and checked.
enum class Checked { kName, kHeader, kContents };

struct ArchiveFile {
  FileName name;
  Checked checked = Checked::kName;
  // kDataLoss if the file is damaged, and kUnimplemented if a newer version wrote it. A file is forbidden if it lacks
  // rights, or if no identity fits. An object in a bucket may also be cold.
  absl::Status problem;
  FileHeader header;  // Valid only if is_usable().

  bool is_usable() const { return checked != Checked::kName && problem.ok(); }
  bool is_cold() const { return absl::IsAborted(problem); }
  bool is_forbidden() const { return absl::IsPermissionDenied(problem); }
  bool is_base() const { return name.kind == FileKind::kBase; }
};

// What a history has left behind when it went on from an earlier state (branches.h).
struct Branch {
  uint64_t id = 0;
  // The files that neither the history nor a later branch has cover these times.
  absl::Time from = absl::InfiniteFuture();
  absl::Time until = absl::InfinitePast();
  bool is_rival = false;    // It contests the history (contest.h).
  bool is_rewound = false;  // Its writer was set back with its memory, and has gone on.
  // This is set if it is rewound, or has a client's write that no recovery has given up. A contested history has none.
  std::optional<LossNote> loss = std::nullopt;

  bool awaits_consent(const std::vector<LossNote>& notes) const {
    return loss.has_value() && !IsAccepted(notes, *loss);
  }
};

// The files that one cluster has written since its founding or restore. Two members share a history if a file of one
// names the other's data directory. Cluster ids are not enough, because a restored cluster may reuse its id.
struct History {
  uint64_t id = 0;  // The directory id of the member that wrote the oldest file.
  uint64_t cluster_id = 0;
  std::vector<ArchiveFile> files;     // Sorted by last index, then by sequence. Never empty.
  bool is_abandoned = false;          // See branches.h. The id of such a history is no directory's.
  bool is_caught_up_with = false;     // It is abandoned, but the cluster has its entries (contest.h).
  uint64_t contested_id = 0;          // The --history that selects this side of a contest (contest.h), or zero.
  std::vector<Branch> branches = {};  // The oldest is first. Those that it has caught up with are left out.

  bool is_contested() const { return contested_id != 0; }
  // Returns the id of the last branch that contests this history, or else of the last branch, or zero.
  uint64_t abandoned_id() const;
  // Returns whether all files are in cold storage. Such a history counts as older than the others.
  bool is_cold() const;
};

struct Catalog {
  std::string dir;
  std::vector<History> histories;  // Oldest first.
  std::vector<LossNote> losses = {};
  size_t other_files = 0;       // The number of files whose names do not belong to an archive.
  bool has_identities = false;  // Encrypted contents that were checked were also authenticated.
};

// Reads each file as far as `depth` says, and notes damage in the file's entry. An error means that the directory or a
// file cannot be read at all.
absl::StatusOr<Catalog> ScanArchive(const Location& dir, absl::FunctionRef<Checked(const FileName&)> depth);
// Does the same with the result of Location::List().
absl::StatusOr<Catalog> ScanFiles(const Location& dir, const std::vector<std::string>& names,
                                  absl::FunctionRef<Checked(const FileName&)> depth);

// Checks `file` up to `depth`. Returns kNotFound if it is gone, and otherwise the errors of ScanArchive().
absl::Status CheckFile(const Location& dir, Checked depth, ArchiveFile* file);
// Checks many files, several at a time in a bucket, and reports the progress. A file that is gone gets the problem
// kNotFound.
absl::Status CheckFiles(const Location& dir, Checked depth, const std::vector<ArchiveFile*>& files);

// A span of the log in which every position can be restored.
struct Window {
  Moment from;  // The position and time of the base snapshot that starts the window.
  Moment to;
};

struct Coverage {
  std::vector<Window> windows;  // The windows are sorted, and neither overlap nor touch.
  // The archive has or had entries after the last window, but a gap or damage makes them unreachable.
  bool has_unreachable_end = false;
};
Coverage CoverageOf(const History& history);

// Returns the usable files of one kind, sorted by first index and then by time. The pointers point into `history`.
std::vector<const ArchiveFile*> UsableFiles(const History& history, FileKind kind);

Moment LastMomentOf(const History& history);
int64_t HighestRevisionOf(const History& history);
// Returns the FileHeader::founding_flag of the last file of each of its last members.
std::set<uint32_t> FoundingFlagsOf(const History& history);
// Returns the cluster that has written last. One that was founded later may have been given up for it again.
// REQUIRES: the catalog has a history.
const History& LastInUse(const Catalog& catalog);

// Returns the names of the members that wrote `history`, ascending.
std::vector<std::string> MemberNames(const History& history);

// Returns a text such as "revision 17 (2026-03-01T12:00:04.250113Z)".
std::string MomentText(const Moment& moment);

}  // namespace keel::server::archive
