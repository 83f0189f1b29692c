#pragma once

// What an archive directory holds: files, grouped into histories, and the windows that they can restore.

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "server/upkeep/archive/format.h"

namespace keel::server::archive {

// How much of a file has been read and checked.
enum class Checked { kName, kHeader, kContents };

struct ArchiveFile {
  FileName name;
  Checked checked = Checked::kName;
  // kDataLoss: damaged, and why. kUnimplemented: of a newer version.
  absl::Status problem;
  FileHeader header;  // If is_usable().

  bool is_usable() const { return checked != Checked::kName && problem.ok(); }
  bool is_base() const { return name.kind == FileKind::kBase; }
};

// The files of one cluster from its founding, or its restore, on. Two members belong to the same history if a file of
// one names the data directory of the other; cluster ids do not suffice, because a restore may repeat one.
struct History {
  uint64_t id = 0;  // The data directory's id of the member that wrote the oldest file.
  uint64_t cluster_id = 0;
  std::vector<ArchiveFile> files;  // By last index, then by sequence. Never empty.
};

struct Catalog {
  std::string dir;
  std::vector<History> histories;  // Oldest first.
  size_t other_files = 0;          // Whose names are not those of archive files.
};

// Reads of each file as much as `depth` says. Damage is noted with the file; an error means that the directory, or a
// file in it, cannot be read at all.
absl::StatusOr<Catalog> ScanArchive(const std::string& dir, absl::FunctionRef<Checked(const FileName&)> depth);

// Checks more of `file`. kNotFound: it is gone. Other errors as of ScanArchive().
absl::Status CheckFile(const std::string& dir, Checked depth, ArchiveFile* file);

// Every position from one moment to the other can be restored.
struct Window {
  Moment from;  // A base.
  Moment to;
};

struct Coverage {
  std::vector<Window> windows;  // Ascending. Between two of them is a gap.
  // The archive has, or had, entries beyond the last window, which cannot be reached for a gap or damage.
  bool has_unreachable_end = false;
};
Coverage CoverageOf(const History& history);

// The usable files of one kind, by their first index, then by time. They live as long as `history`.
std::vector<const ArchiveFile*> UsableFiles(const History& history, FileKind kind);

// The names of the members that wrote `history`, ascending.
std::vector<std::string> MemberNames(const History& history);

// "revision 17 (2026-03-01T12:00:04.250113Z)"
std::string MomentText(const Moment& moment);

}  // namespace keel::server::archive
