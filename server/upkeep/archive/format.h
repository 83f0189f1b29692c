#pragma once

// The names and bytes of archive files. README.md in this folder has the grammar. Pure.

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "raft/entry.h"

namespace keel::server::archive {

inline constexpr uint32_t kFormatVersion = 1;
// No header is larger, in any version.
inline constexpr size_t kHeaderBytesMax = 64u << 10;

// The state after one log entry. Equal on all members of a cluster.
struct Position {
  uint64_t index = 0;
  uint64_t term = 0;
  int64_t revision = 0;
  uint64_t hash = 0;  // The running hash (storage/state/hash_trail.h).

  friend bool operator==(const Position&, const Position&) = default;
};

// For Moment::unconfirmed: the member had not heard from a quorum since its start.
inline constexpr absl::Duration kNeverConfirmed = absl::Hours(24 * 365 * 10);
// A member whose last confirmation is no older counts as up to date.
inline constexpr absl::Duration kUpToDate = absl::Seconds(1);

// At `time`, by its wall clock, a member began to apply the entries since the previous moment and reached `position`.
// A moment with the position of its predecessor says that nothing had changed by then.
struct Moment {
  Position position;
  absl::Time time;  // Whole microseconds.
  // Everything committed before `time - unconfirmed` belongs to earlier moments. Whole milliseconds.
  absl::Duration unconfirmed;
  // How far the wall clock was set since the previous moment; forward is positive. Whole milliseconds.
  absl::Duration clock_step;

  friend bool operator==(const Moment&, const Moment&) = default;
};

// Who wrote a file.
struct Origin {
  uint64_t cluster_id = 0;
  uint64_t directory_id = 0;  // Of the member's data directory; random, so a restored cluster never repeats one.
  std::string member_name;
  std::vector<uint64_t> member_directories;  // Those of all members at the time.

  friend bool operator==(const Origin&, const Origin&) = default;
};

enum class FileKind { kBase = 1, kPiece = 2 };

struct FileHeader {
  FileKind kind = FileKind::kPiece;
  Origin origin;
  uint64_t sequence = 0;  // Counts the files of one origin.
  // A piece holds the entries after `first` up to and including `last`. For a base the two are equal.
  Moment first;
  Moment last;
  // The member's wall clock stayed within these, both inclusive, from `first` to `last`.
  absl::Time earliest;
  absl::Time latest;
  absl::Duration running;  // How long the member had archived in total, by its monotonic clock.
  uint64_t body_bytes = 0;
  uint32_t body_checksum = 0;

  friend bool operator==(const FileHeader&, const FileHeader&) = default;
};

// What the name of a file says, which is all that is known of a damaged one.
struct FileName {
  FileKind kind = FileKind::kPiece;
  uint64_t cluster_id = 0;
  uint64_t directory_id = 0;
  uint64_t sequence = 0;
  uint64_t last_index = 0;
  uint32_t checksum = 0;  // Of the header, so that different contents never share a name.

  static FileName Of(const FileHeader& header);
  // nullopt: not the name of an archive file.
  static std::optional<FileName> Parse(std::string_view name);
  // The names of one origin sort by sequence.
  std::string ToString() const;

  friend bool operator==(const FileName&, const FileName&) = default;
};

// The length does not depend on `body_bytes` and `body_checksum`, so a writer may fill those in last.
std::string EncodeHeader(const FileHeader& header);
// Takes the header from the front of `bytes`. kDataLoss: damaged. kUnimplemented: of a newer version.
absl::StatusOr<FileHeader> TakeHeader(std::string_view* bytes);

// Builds one piece.
class PieceBuilder {
 public:
  explicit PieceBuilder(const Moment& first) : moments_{first} {}

  // REQUIRES: entries come in order, without holes, from the one after `first`.
  void AddEntry(const raft::Entry& entry);
  // REQUIRES: the entries through `moment` have been added, and no later one.
  void AddMoment(const Moment& moment);

  size_t bytes() const { return entries_.size(); }
  const Moment& last() const { return moments_.back(); }

  // The file, which ends with the last moment; entries after that are left out. Completes `header`, of which origin,
  // sequence and running are the caller's.
  std::string Finish(FileHeader* header) const;

 private:
  std::vector<Moment> moments_;
  std::string entries_;
  size_t complete_bytes_ = 0;  // Of `entries_`, through the last moment.
};

struct Piece {
  std::vector<Moment> moments;       // From the header's first to its last; indexes do not decrease.
  std::vector<raft::Entry> entries;  // Those after the first moment.
};
// kDataLoss: `body` is not that of a piece with this header.
absl::StatusOr<Piece> DecodePiece(const FileHeader& header, std::string_view body);

// What a member remembers of its archiving from one start to the next.
struct Progress {
  uint64_t directory_id = 0;
  uint32_t destination = 0;  // Checksum of the directory's path or the command.
  uint64_t next_sequence = 1;
  std::optional<Moment> sealed;  // Where the next piece begins; nullopt: with the next base.
  bool needs_base = true;        // No base lies before the newest pieces.
  absl::Duration running;        // As in FileHeader.
  absl::Duration running_at_base;
  absl::Time base_taken;   // Of the newest base; the epoch: none.
  absl::Time base_stored;  // When the newest base that has reached the archive was taken.

  friend bool operator==(const Progress&, const Progress&) = default;
};
std::string EncodeProgress(const Progress& progress);
absl::StatusOr<Progress> DecodeProgress(std::string_view bytes);

// A block of the journal of moments that are in no piece yet.
std::string EncodeJournalBlock(std::span<const Moment> moments);
// The moments of all blocks before the first one that is cut off or damaged.
std::vector<Moment> DecodeJournal(std::string_view bytes);

// "2026-03-01T12:00:04.250113Z", which --to-time accepts.
std::string TimeText(absl::Time time);
// Sixteen hexadecimal digits, as in the names of files.
std::string IdText(uint64_t id);

}  // namespace keel::server::archive
