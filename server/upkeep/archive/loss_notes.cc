#include "server/upkeep/archive/loss_notes.h"

#include <algorithm>
#include <map>
#include <set>
#include <tuple>
#include <utility>
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "base/status_macros.h"
#include "base/string_view.h"
#include "server/upkeep/archive/lost_side.h"
#include "storage/disk.h"

namespace keel::server::archive {
namespace {

constexpr char kLossNotePrefix[] = "lost-";

// Returns the processes that have written only on the branch of the loss in its time.
std::set<uint64_t> FindProcessesOf(const Catalog& catalog, const LossNote& loss) {
  const std::optional<LostSide> side = FindSideOfLoss(catalog, loss);
  std::set<uint64_t> processes = {loss.process};
  // The note names a branch, whose writers have strayed by going back.
  if (side.has_value() && side->end->header.writer_process != loss.process) {
    for (const ArchiveFile* const file : side->files) {
      if (EndTime(file) > loss.since) processes.insert(file->header.writer_process);
    }
  }
  std::map<uint64_t, bool> strays;
  for (const History& history : catalog.histories) {
    for (const ArchiveFile* const file : UsableFilesOf(history)) {
      if (loss.since < EndTime(file) && EndTime(file) <= loss.archived_by)
        strays[file->header.writer_process] |= !side.has_value() || !side->files.contains(file);
    }
  }
  for (const auto& [process, has_strayed] : strays) {
    if (!has_strayed) processes.insert(process);
  }
  return processes;
}

}  // namespace

std::optional<LossNote> LossNote::Parse(std::string_view name) {
  const std::vector<absl::string_view> parts = absl::StrSplit(ToAbsl(name), absl::ByAnyChar("-."));
  LossNote note;
  int64_t since = 0;
  int64_t archived_by = 0;
  if (parts.size() != 7 || !absl::SimpleHexAtoi(parts[1], &note.cluster_id) || !absl::SimpleAtoi(parts[2], &since) ||
      !absl::SimpleAtoi(parts[3], &archived_by) || !absl::SimpleAtoi(parts[4], &note.revision) ||
      !absl::SimpleHexAtoi(parts[5], &note.process))
    return std::nullopt;
  note.since = absl::FromUnixMicros(since);
  note.archived_by = absl::FromUnixMicros(archived_by);
  note.is_accepted = parts[6] == "accepted";
  return note.ToString() == name && since < archived_by ? std::optional(note) : std::nullopt;
}

std::string LossNote::ToString() const {
  return absl::StrCat(kLossNotePrefix, IdText(cluster_id), "-", absl::ToUnixMicros(since), "-",
                      absl::ToUnixMicros(archived_by), "-", revision, "-", IdText(process),
                      is_accepted ? ".accepted" : ".found");
}

bool IsAccepted(const std::vector<LossNote>& notes, const LossNote& loss) {
  return std::ranges::any_of(notes, [&loss](const LossNote& note) {
    return note.is_accepted && note.cluster_id == loss.cluster_id &&
           (note.process == loss.process || note.archived_by == loss.archived_by) && note.since < loss.archived_by &&
           loss.archived_by <= note.archived_by && loss.revision <= note.revision;
  });
}

bool IsAccepted(const std::vector<LossNote>& notes, uint64_t cluster_id, const FileHeader& file) {
  return IsAccepted(notes, {.cluster_id = cluster_id,
                            .archived_by = file.last.time,
                            .revision = file.last.position.revision,
                            .process = file.writer_process});
}

std::vector<LossNote> OpenLosses(const std::vector<LossNote>& notes) {
  std::vector<LossNote> open = notes;
  std::erase_if(open, [&notes](const LossNote& note) { return note.is_accepted || IsAccepted(notes, note); });
  const auto loss = [](const LossNote& note) { return std::tuple(note.archived_by, note.cluster_id, note.revision); };
  std::ranges::sort(open, {}, [&loss](const LossNote& note) { return std::pair(loss(note), note.since); });
  const auto is_same = [&loss](const LossNote& a, const LossNote& b) { return loss(a) == loss(b); };
  open.erase(std::unique(open.begin(), open.end(), is_same), open.end());
  return open;
}

bool HasOpenLoss(const std::vector<LossNote>& notes, uint64_t cluster_id) {
  return std::ranges::count(OpenLosses(notes), cluster_id, &LossNote::cluster_id) > 0;
}

std::string LossText(const LossNote& note) {
  return absl::StrCat("cluster ", IdText(note.cluster_id), " lacks writes at revision ", note.revision,
                      ", archived by ", TimeText(note.archived_by));
}

absl::Status WriteLossNote(const Location& dir, const LossNote& note) {
  if (dir.is_bucket()) return dir.Upload(note.ToString(), [](ChunkSink) { return absl::OkStatus(); });
  const absl::Status created = storage::Disk::Real().Create(absl::StrCat(dir.name(), "/", note.ToString())).status();
  return created.ok() || absl::IsAlreadyExists(created) ? storage::Disk::Real().SyncDir(dir.name()) : created;
}

absl::StatusOr<std::vector<LossNote>> ListLossNotes(const Location& dir) {
  KEEL_ASSIGN_OR_RETURN(const std::vector<std::string> names, dir.List(kLossNotePrefix));
  std::vector<LossNote> notes;
  for (const std::string& name : names) {
    if (const std::optional<LossNote> note = LossNote::Parse(name)) notes.push_back(*note);
  }
  return notes;
}

absl::StatusOr<std::vector<LossNote>> AcceptLastLoss(const Location& dir) {
  KEEL_ASSIGN_OR_RETURN(const std::vector<LossNote> notes, ListLossNotes(dir));
  std::vector<LossNote> open = OpenLosses(notes);
  if (open.empty()) return open;
  KEEL_ASSIGN_OR_RETURN(const Catalog catalog, ScanArchive(dir, [](const FileName&) { return Checked::kHeader; }));
  const LossNote last = open.back();
  const std::set<uint64_t> processes = FindProcessesOf(catalog, last);
  LossNote consent = last;
  consent.is_accepted = true;
  // Each member has its own note of the loss.
  for (LossNote& note : open) {
    note.is_accepted =
        note.cluster_id == last.cluster_id && note.archived_by > last.since && processes.contains(note.process);
    if (!note.is_accepted) continue;
    consent.since = std::min(consent.since, note.since);
    consent.revision = std::max(consent.revision, note.revision);
  }
  for (const uint64_t process : processes) {
    consent.process = process;
    KEEL_RETURN_IF_ERROR(WriteLossNote(dir, consent));
  }
  return open;
}

}  // namespace keel::server::archive
