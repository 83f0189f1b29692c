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
// A file counts once PROGRESS has a higher sequence number, so a crash between the two leaves neither. Owned by one
// thread; the uploader removes the files that it has stored.
class Spool {
 public:
  struct Recovered {
    Progress progress;
    std::vector<Moment> moments;
    std::vector<FileHeader> files;  // In order.
  };

  Spool(storage::Disk* disk, std::string dir);

  // Creates the directory when missing and removes what is unfinished. Where something is damaged, or is not of the
  // data directory with this id, the progress asks for a new base.
  absl::StatusOr<Recovered> Recover(uint64_t directory_id);

  absl::Status Save(const Progress& progress) { return Write(kProgressName, EncodeProgress(progress)); }
  // After an error the same entries are to be saved again, in a piece that takes the place of this one.
  absl::Status SavePiece(const FileName& name, std::string_view bytes, const Progress& progress);

  // A failure only makes times less precise after a crash, so none is reported.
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
  std::string unconfirmed_piece_;               // Whether PROGRESS counts it is not known.
  std::unique_ptr<storage::DiskFile> journal_;  // Null after a failure.
  uint64_t journal_bytes_ = 0;
};

}  // namespace keel::server::archive
