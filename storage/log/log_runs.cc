#include "storage/log/log_runs.h"

#include <algorithm>
#include <utility>
#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "raft/membership.h"
#include "storage/log/segment.h"

namespace keel::storage {
namespace {

constexpr size_t kSalvageBlockBytes = 4096;

// Returns the first bytes of a segment, and leaves out the blocks that the device cannot read. A segment that has lost
// its data key, or has just been recycled, is empty.
absl::StatusOr<std::string> ReadAroundBadBlocks(Disk& disk, const std::string& path, uint64_t bytes_max) {
  absl::StatusOr<std::unique_ptr<DataFile>> opened = DataFile::Salvage(disk, path);
  if (absl::IsDataLoss(opened.status()) || absl::IsNotFound(opened.status()) || IsDeviceError(opened.status()))
    return "";
  KEEL_ASSIGN_OR_RETURN(const std::unique_ptr<DataFile> file, std::move(opened));
  KEEL_ASSIGN_OR_RETURN(const uint64_t size, file->Size());
  std::string content(std::min(size, bytes_max), '\0');
  if (file->Read(0, content.size(), content.data()).ok()) return content;
  for (size_t at = 0; at < content.size(); at += kSalvageBlockBytes) {
    const absl::Status read = file->Read(at, std::min(kSalvageBlockBytes, content.size() - at), &content[at]).status();
    if (!IsDeviceError(read)) KEEL_RETURN_IF_ERROR(read);
  }
  return content;
}

class RunCollector {
 public:
  RunCollector(raft::Index after, raft::Index through) : after_(after), through_(through) {}

  void AddSegment(uint64_t sequence, std::string_view content) {
    if (const absl::StatusOr<SegmentHeader> header = DecodeSegmentHeader(content); header.ok()) {
      if (header->previous != chain_ || !is_open_) Break(header->start);
      chain_ = header->crc;
    }
    const uint32_t seed = RecordSeed(sequence);
    for (uint64_t at = kSegmentHeaderBytes, write_begin = at; at < content.size();) {
      const std::optional<LogRecord> record = DecodeRecord(seed, content.substr(at));
      if (!record.has_value()) {
        at = NextIntactRecord(seed, content, at, write_begin);
        continue;
      }
      if (std::exchange(chain_, record->crc) != record->previous) Break(std::nullopt);
      if (record->type == RecordType::kEntry) AddEntry(*record);
      write_begin = record->write_begin;
      at += record->encoded_bytes();
    }
  }

  std::vector<LogRun> Finish() && {
    std::erase_if(runs_, [](const LogRun& run) { return run.entries.empty(); });
    return std::move(runs_);
  }

 private:
  void Break(std::optional<raft::EntryId> known_end) {
    is_open_ = false;
    end_ = known_end;
  }

  void AddEntry(const LogRecord& record) {
    const raft::Index index = record.id.index;
    if (index <= after_) return Break(record.id);
    if (index > through_) return;
    if (!is_open_ || index <= runs_.back().before || index > runs_.back().last() + 1) {
      runs_.push_back({.before = index - 1, .term_before = std::nullopt});
      if (end_.has_value() && end_->index == index - 1) runs_.back().term_before = end_->term;
    }
    LogRun& run = runs_.back();
    run.entries.resize(index - 1 - run.before);
    is_open_ = run.Append({record.id, record.entry_type, raft::Payload(std::string(record.payload))});
    end_.reset();
  }

  const raft::Index after_;
  const raft::Index through_;
  std::vector<LogRun> runs_;
  uint32_t chain_ = 0;
  bool is_open_ = false;              // No record is missing since the last run's end.
  std::optional<raft::EntryId> end_;  // This is the log's last entry, if that is known and in no run.
};

}  // namespace

std::optional<raft::Term> LogRun::TermAt(raft::Index index) const {
  if (index < before || index > last()) return std::nullopt;
  return index == before ? term_before : entries[index - before - 1].id.term;
}

bool LogRun::Append(raft::Entry entry) {
  if (entry.id.index != last() + 1 || entry.id.term < TermAt(last()) || entry.id.term > raft::Term(raft::kTermMax))
    return false;
  if (entry.type == raft::EntryType::kMembership && !raft::DecodeMembershipEntry(entry.payload.view()).ok())
    return false;
  entries.push_back(std::move(entry));
  return true;
}

absl::StatusOr<std::vector<LogRun>> ReadLogRuns(Disk& disk, const std::string& dir, raft::Index after,
                                                raft::Index through) {
  KEEL_ASSIGN_OR_RETURN(const std::vector<std::string> names, disk.List(dir));
  std::vector<std::pair<uint64_t, std::string>> segments;
  for (const std::string& name : names) {
    const std::optional<uint64_t> sequence = SequenceOfName(name);
    if (!sequence.has_value()) continue;
    std::string path = absl::StrCat(dir, "/", name);
    KEEL_ASSIGN_OR_RETURN(const std::string head, ReadAroundBadBlocks(disk, path, kSegmentHeaderBytes));
    const absl::StatusOr<SegmentHeader> header = DecodeSegmentHeader(head);
    if (header.ok() && header->sequence != *sequence) continue;
    if (header.ok() && (header->resets || header->start.index <= after)) segments.clear();
    segments.emplace_back(*sequence, std::move(path));
  }
  RunCollector runs(after, through);
  for (const auto& [sequence, path] : segments) {
    KEEL_ASSIGN_OR_RETURN(const std::string content, ReadAroundBadBlocks(disk, path, kSegmentBytesMax));
    runs.AddSegment(sequence, content);
  }
  return std::move(runs).Finish();
}

}  // namespace keel::storage
