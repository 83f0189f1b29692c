#include "server/upkeep/archive/spool.h"

#include <algorithm>
#include <utility>

#include "base/log.h"
#include "base/status_macros.h"
#include "server/upkeep/archive/files.h"

namespace keel::server::archive {

Spool::Spool(storage::Disk* disk, std::string dir) : disk_(*disk), dir_(std::move(dir)) {}

absl::StatusOr<Spool::Recovered> Spool::Recover(uint64_t directory_id) {
  KEEL_RETURN_IF_ERROR(disk_.CreateDir(dir_));
  const absl::StatusOr<std::string> saved = ReadFileBytes(PathOf(kProgressName));
  if (!saved.ok() && !absl::IsNotFound(saved.status()) && !absl::IsDataLoss(saved.status())) return saved.status();
  const absl::StatusOr<Progress> progress = saved.ok() ? DecodeProgress(*saved) : saved.status();
  const bool has_progress = progress.ok() && progress->directory_id == directory_id;
  if (!has_progress && !absl::IsNotFound(progress.status())) {
    KEEL_LOG_WARN("the archiver's progress is damaged or another member's; archiving begins with a new base snapshot",
                  {{"file", PathOf(kProgressName)}, {"error", progress.status()}});
  }
  Recovered recovered{.progress = has_progress ? *progress : Progress{.directory_id = directory_id}};
  KEEL_RETURN_IF_ERROR(RecoverFiles(has_progress, &recovered));
  if (has_progress) recovered.moments = DecodeJournal(ReadFileBytes(PathOf(kJournalName)).value_or(""));
  return recovered;
}

absl::StatusOr<Progress> Spool::ReadProgress() const {
  KEEL_ASSIGN_OR_RETURN(const std::string saved, ReadFileBytes(PathOf(kProgressName)));
  return DecodeProgress(saved);
}

absl::Status Spool::RecoverFiles(bool has_progress, Recovered* recovered) {
  Progress& progress = recovered->progress;
  KEEL_ASSIGN_OR_RETURN(const std::vector<std::string> names, disk_.List(dir_));
  for (const std::string& text : names) {
    const std::optional<FileName> name = FileName::Parse(text);
    if (text.ends_with(".partial") ||
        (name.has_value() && has_progress && name->directory_id == progress.directory_id &&
         name->sequence >= progress.next_sequence)) {
      KEEL_RETURN_IF_ERROR(disk_.Remove(PathOf(text)));
      continue;
    }
    if (!name.has_value()) continue;
    absl::StatusOr<FileHeader> header = ReadHeader(dir_, *name);
    if (header.ok()) {
      if (!has_progress) progress.next_sequence = std::max(progress.next_sequence, name->sequence + 1);
      recovered->files.push_back(*std::move(header));
      continue;
    }
    if (!absl::IsDataLoss(header.status()) && !absl::IsUnimplemented(header.status())) return header.status();
    KEEL_LOG_ERROR("a file that waits for the archive cannot be read; a new base snapshot closes the gap",
                   {{"file", PathOf(text)}, {"error", header.status()}});
    progress.needs_base = true;
    KEEL_RETURN_IF_ERROR(Save(progress));
    KEEL_RETURN_IF_ERROR(disk_.Remove(PathOf(text)));
  }
  return absl::OkStatus();
}

absl::Status Spool::Write(const std::string& name, std::string_view bytes) {
  KEEL_RETURN_IF_ERROR(disk_.CreateDir(dir_));  // Recreates the directory if it was removed to free space.
  KEEL_ASSIGN_OR_RETURN(const auto file, PartialFile::Create(&disk_, dir_, "sealer"));
  KEEL_RETURN_IF_ERROR(file->Append(bytes));
  return file->Publish(name);
}

absl::Status Spool::SavePiece(const FileName& name, std::string_view bytes, const Progress& progress) {
  const std::string text = name.ToString();
  const absl::Status written = Write(text, bytes);
  const std::string obsolete = written.ok() ? std::exchange(unconfirmed_piece_, text) : text;
  if (!obsolete.empty() && obsolete != unconfirmed_piece_) disk_.Remove(PathOf(obsolete)).IgnoreError();
  KEEL_RETURN_IF_ERROR(written);
  KEEL_RETURN_IF_ERROR(Save(progress));
  unconfirmed_piece_.clear();
  return absl::OkStatus();
}

void Spool::AppendMoments(std::span<const Moment> moments) {
  if (journal_ == nullptr || moments.empty()) return;
  const std::string block = EncodeJournalBlock(moments);
  if (!journal_->Write(journal_bytes_, block).ok()) journal_.reset();
  journal_bytes_ += block.size();
}

void Spool::ReplaceMoments(std::span<const Moment> moments) {
  const std::string path = PathOf(".times.partial");
  disk_.Remove(path).IgnoreError();
  absl::StatusOr<std::unique_ptr<storage::DiskFile>> created = disk_.Create(path);
  journal_ = created.ok() ? *std::move(created) : nullptr;
  journal_bytes_ = 0;
  AppendMoments(moments);
  if (journal_ != nullptr && !disk_.Rename(path, PathOf(kJournalName)).ok()) journal_.reset();
}

}  // namespace keel::server::archive
