#pragma once

// Encodes and decodes the names and contents of archive files, without I/O. README.md in this folder has the format.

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

// Only an encrypted file has version 2, so that release 0.2 can read all others.
inline constexpr uint32_t kPlainFormatVersion = 1;
inline constexpr uint32_t kFormatVersion = 2;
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

// The value of Moment::unconfirmed if the member has not heard from a quorum since it started.
inline constexpr absl::Duration kNeverConfirmed = absl::Hours(24 * 365 * 10);
// A member counts as up to date for this long after a read index has confirmed it.
inline constexpr absl::Duration kUpToDate = absl::Seconds(1);

// A timestamp for a log position. At wall-clock `time`, the member began to apply the entries between the previous
// Moment and `position`. If the position is unchanged, the member was idle until `time`.
struct Moment {
  Position position;
  absl::Time time;  // Whole microseconds.
  // An upper bound on the member's lag, in whole milliseconds. Entries committed more than this long before `time` had
  // already been applied.
  absl::Duration unconfirmed;
  // How far the wall clock jumped since the previous moment, in whole milliseconds. A forward jump is positive.
  absl::Duration clock_step;

  friend bool operator==(const Moment&, const Moment&) = default;
};

// Identifies the member that wrote a file.
struct Origin {
  uint64_t cluster_id = 0;
  // The id of the member's data directory. It is random, so a restored cluster never repeats one.
  uint64_t directory_id = 0;
  std::string member_name;
  std::vector<uint64_t> member_directories;  // The directory ids of all members when the file was written.

  friend bool operator==(const Origin&, const Origin&) = default;
};

enum class FileKind { kBase = 1, kPiece = 2 };

struct FileHeader {
  FileKind kind = FileKind::kPiece;
  Origin origin;
  uint64_t sequence = 0;  // Numbers the files that one member writes, in order.
  // A piece holds the entries after `first` up to and including `last`. For a base the two are equal.
  Moment first;
  Moment last;
  // The lowest and the highest wall-clock time between `first` and `last`, allowing for clock jumps.
  absl::Time earliest;
  absl::Time latest;
  absl::Duration running;  // The member's total uptime with archiving enabled, by its monotonic clock.
  uint64_t body_bytes = 0;
  uint32_t body_checksum = 0;
  bool is_encrypted = false;  // If set, the hashes in `first` and `last` are zero (body_codec.h).

  // Versions before 0.4 set none of these. If one is set, the writer must be the first of `member_directories`.
  uint64_t writer_process = 0;  // It is random for each start.
  // The process that has led the term of `last`, as in joining::Ancestry, or zero if that is unknown. It tells two
  // sides apart that have used the same term.
  uint64_t leader_process = 0;
  std::string past = {};   // An encoded joining::Past. A piece has it only if there is news.
  std::string marks = {};  // The encoded joining::Marks of `last`. They tell two sides of one leader apart.
  // An encoded joining::Ancestry with one entry of an earlier term than `last`. No later entry is a client's write. It
  // is empty if that is not known.
  std::string last_write = {};
  uint32_t founding_flag = 0;  // A hash of the writer's --restore-from or --form-empty, or zero without them.

  friend bool operator==(const FileHeader&, const FileHeader&) = default;
};

// The fields in a file's name. They are all that is known about a damaged file.
struct FileName {
  FileKind kind = FileKind::kPiece;
  uint64_t cluster_id = 0;
  uint64_t directory_id = 0;
  uint64_t sequence = 0;
  uint64_t last_index = 0;
  uint32_t checksum = 0;  // The header's checksum, so that different contents never share a name.

  static FileName Of(const FileHeader& header);
  // Returns nullopt if `name` is not that of an archive file.
  static std::optional<FileName> Parse(std::string_view name);
  // Returns the file name. One member's names sort by sequence number.
  std::string ToString() const;

  friend bool operator==(const FileName&, const FileName&) = default;
};

// Encodes a header. The length does not depend on `body_bytes` and `body_checksum`, so a writer may fill those in last.
std::string EncodeHeader(const FileHeader& header);
// Takes the header from the front of `bytes`. Returns kDataLoss for damage, and kUnimplemented for a newer version.
absl::StatusOr<FileHeader> TakeHeader(std::string_view* bytes);

// Builds a piece, which is an archive file of consecutive log entries and their apply times.
class PieceBuilder {
 public:
  explicit PieceBuilder(const Moment& first) : moments_{first} {}

  // REQUIRES: entries come in order, without holes, from the one after `first`.
  void AddEntry(const raft::Entry& entry);
  // REQUIRES: the entries through `moment` have been added, and no later one.
  void AddMoment(const Moment& moment);

  size_t bytes() const { return entries_.size(); }
  const Moment& last() const { return moments_.back(); }

  // Returns the encoded file, omitting entries added after the last AddMoment(). The caller sets `origin`, `sequence`
  // and `running` in `header`, and this fills in the rest.
  std::string Finish(FileHeader* header) const;

 private:
  std::vector<Moment> moments_;
  std::string entries_;
  size_t complete_bytes_ = 0;  // The size of `entries_` up to the last moment.
};

struct Piece {
  std::vector<Moment> moments;  // The moments from the header's `first` to its `last`. Their indexes do not decrease.
  std::vector<raft::Entry> entries;  // The entries after the first moment.
};
// Returns kDataLoss if `body` does not match the header.
absl::StatusOr<Piece> DecodePiece(const FileHeader& header, std::string_view body);

// The archiver's state that survives a restart.
struct Progress {
  uint64_t directory_id = 0;
  uint32_t destination = 0;  // A checksum of the archive's path or command and its recipients, to detect a change.
  uint64_t next_sequence = 1;
  // The position up to which entries have been written to files. If unset, archiving resumes at the next snapshot.
  std::optional<Moment> sealed;
  bool needs_base = true;  // The newest pieces have no base to be replayed from.
  absl::Duration running;  // The member's total uptime with archiving enabled.
  absl::Duration running_at_base;
  absl::Time base_taken;   // The time of the newest base, or the epoch if there is none.
  absl::Time base_stored;  // When the newest base that has reached the archive was taken.

  friend bool operator==(const Progress&, const Progress&) = default;
};
std::string EncodeProgress(const Progress& progress);
absl::StatusOr<Progress> DecodeProgress(std::string_view bytes);

// Encodes one block of the TIMES journal, which holds the apply times that are not in an archive file yet.
std::string EncodeJournalBlock(std::span<const Moment> moments);
// Returns the moments of all blocks before the first one that is cut off or damaged.
std::vector<Moment> DecodeJournal(std::string_view bytes);

// Returns a text such as "2026-03-01T12:00:04.250113Z", which --to-time accepts.
std::string TimeText(absl::Time time);
// Returns sixteen hexadecimal digits, as in the names of files.
std::string IdText(uint64_t id);

}  // namespace keel::server::archive
