#pragma once

#include <memory>
#include <span>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "server/upkeep/archive/format.h"
#include "storage/disk.h"

namespace keel::server::archive {

// The archiver's directory in the member's data directory:
//
//   PROGRESS           what has been sealed; replaced as a whole
//   TIMES              the moments that are in no piece yet; appended to and never synced
//   *.piece, *.base    finished files that the archive does not have yet
//
// A file is committed once the next sequence number in PROGRESS exceeds its own. Recovery discards uncommitted files.
// One thread owns this object, but the uploader removes the files that it has archived.
class Spool {
 public:
  struct Recovered {
    Progress progress;
    std::vector<Moment> moments;
    std::vector<FileHeader> files;  // Sorted by sequence.
  };

  Spool(storage::Disk* disk, std::string dir);

  // Creates the directory if it is missing, and removes unfinished files. If anything is damaged or belongs to another
  // data directory, the returned progress asks for a new base.
  absl::StatusOr<Recovered> Recover(uint64_t directory_id);

  absl::StatusOr<Progress> ReadProgress() const;
  absl::Status Save(const Progress& progress) { return Write(kProgressName, EncodeProgress(progress)); }
  // Saves a piece and the progress. After an error the caller must save the same entries again, in a piece that
  // replaces this one.
  absl::Status SavePiece(const FileName& name, std::string_view bytes, const Progress& progress);

  // These write the TIMES file. They ignore errors, which only make times less precise after a crash.
  void AppendMoments(std::span<const Moment> moments);
  void ReplaceMoments(std::span<const Moment> moments);

 private:
  static constexpr char kProgressName[] = "PROGRESS";
  static constexpr char kJournalName[] = "TIMES";

  std::string PathOf(const std::string& name) const { return dir_ + "/" + name; }
  absl::Status Write(const std::string& name, std::string_view bytes);
  absl::Status RecoverFiles(bool has_progress, Recovered* recovered);

  storage::Disk& disk_;
  const std::string dir_;
  std::string unconfirmed_piece_;               // The file whose save failed. It may or may not be committed.
  std::unique_ptr<storage::DiskFile> journal_;  // Null after a failure.
  uint64_t journal_bytes_ = 0;
};

}  // namespace keel::server::archive
