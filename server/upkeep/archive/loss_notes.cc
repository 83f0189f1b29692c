#include "server/upkeep/archive/loss_notes.h"

#include <algorithm>
#include <tuple>
#include <utility>
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "base/status_macros.h"
#include "base/string_view.h"
#include "server/upkeep/archive/format.h"
#include "storage/disk.h"

namespace keel::server::archive {
namespace {

constexpr char kLossNotePrefix[] = "lost-";

}  // namespace

std::optional<LossNote> LossNote::Parse(std::string_view name) {
  const std::vector<absl::string_view> parts = absl::StrSplit(ToAbsl(name), absl::ByAnyChar("-."));
  LossNote note;
  int64_t since = 0;
  int64_t archived_by = 0;
  if (parts.size() != 6 || !absl::SimpleHexAtoi(parts[1], &note.cluster_id) || !absl::SimpleAtoi(parts[2], &since) ||
      !absl::SimpleAtoi(parts[3], &archived_by) || !absl::SimpleAtoi(parts[4], &note.revision))
    return std::nullopt;
  note.since = absl::FromUnixMicros(since);
  note.archived_by = absl::FromUnixMicros(archived_by);
  note.is_accepted = parts[5] == "accepted";
  return note.ToString() == name && since < archived_by ? std::optional(note) : std::nullopt;
}

std::string LossNote::ToString() const {
  return absl::StrCat(kLossNotePrefix, IdText(cluster_id), "-", absl::ToUnixMicros(since), "-",
                      absl::ToUnixMicros(archived_by), "-", revision, is_accepted ? ".accepted" : ".found");
}

bool IsAccepted(const std::vector<LossNote>& notes, const LossNote& loss) {
  return std::ranges::any_of(notes, [&loss](const LossNote& note) {
    return note.is_accepted && note.cluster_id == loss.cluster_id && note.since < loss.archived_by &&
           loss.archived_by <= note.archived_by && loss.revision <= note.revision;
  });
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
  for (LossNote& note : open) {
    note.is_accepted = note.cluster_id == open.back().cluster_id && note.archived_by > open.back().since;
    if (note.is_accepted) KEEL_RETURN_IF_ERROR(WriteLossNote(dir, note));
  }
  return open;
}

}  // namespace keel::server::archive
