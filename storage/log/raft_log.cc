#include "storage/log/raft_log.h"

#include <algorithm>
#include <mutex>
#include <utility>

#include "absl/functional/function_ref.h"
#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/status_macros.h"
#include "raft/mutant.h"
#include "storage/disk.h"
#include "storage/filler.h"
#include "storage/log/diagnosis.h"
#include "storage/log/record.h"
#include "storage/log/recovery.h"
#include "storage/log/segment.h"
#include "storage/log/spare_pool.h"
#include "storage/log/vote_file.h"

namespace keel::storage {
namespace {

// One read from a file, at most, unless a single entry is larger.
constexpr uint64_t kReadBytesMax = 1u << 20;
// Kept between appends; a rare larger write gives its memory back.
constexpr size_t kBufferBytesKept = 4u << 20;
// So much filler follows even the last write of a segment, so that a file that was cut there is known as damaged.
constexpr uint64_t kSegmentEndBytes = kRecordHeaderBytes;
// An encrypted segment ends with a copy of its wrapped key, so that one bad block cannot cost all its entries. A write
// may turn the 4096 bytes behind it into filler, and must stay that far away.
constexpr uint64_t kKeyCopyRoomBytes = 4096 + kWrappedKeyBytes;

absl::Status SetAside(Disk& disk, const std::string& dir, const std::vector<std::string>& paths) {
  for (const std::string& path : paths) {
    KEEL_RETURN_IF_ERROR(disk.Rename(path, absl::StrCat(dir, "/", kSetAsidePrefix, path.substr(dir.size() + 1))));
  }
  return disk.SyncDir(dir);
}

// An older copy of a segment has filler in the place of a later record. Only the header is compared, because a client's
// value may look like filler.
absl::Status CheckHasRecordAt(const Segment& segment, uint64_t offset) {
  std::string header(kRecordHeaderBytes, '\0');
  KEEL_ASSIGN_OR_RETURN(const size_t got, segment.file->stored()->Read(segment.file->content_offset() + offset,
                                                                       header.size(), header.data()));
  if (got == header.size() && !IsAllFiller(header)) return absl::OkStatus();
  return absl::DataLossError(absl::StrCat(segment.path, " has been cut, or overwritten with an older copy"));
}

class RaftLogImpl final : public RaftLog {
 public:
  RaftLogImpl(const RaftLogOptions& options, Disk* disk, RecoveredLog recovered)
      : options_(options),
        disk_(*disk),
        recovered_(std::move(recovered.facts)),
        hard_state_(recovered_.hard_state),
        next_sequence_(recovered.next_sequence),
        vote_file_(disk, options.vote_path),
        spares_(disk, options.dir, options.segment_bytes, options.spare_segments, options.spare_work,
                std::move(recovered.spares)),
        segments_(std::move(recovered.segments)) {
    if (!recovered.obsolete.empty()) spares_.Recycle(recovered.obsolete);
    if (!segments_.empty()) segments_.active().file->Expect(DiskFile::Writes::kAtItsEnd);
  }

  // A log that is new gets its first segment. `last_write` is that of any other log.
  absl::Status Begin(std::string_view last_write) {
    if (segments_.empty()) {
      KEEL_RETURN_IF_ERROR(AddSegment({}, /*resets=*/false, 0, 0));
      return WriteVoteFile();
    }
    // If the process that made the last write ended because its sync failed, the page cache holds what the disk does
    // not, and says it is clean. Writing it again makes it count.
    KEEL_RETURN_IF_ERROR(WriteAndSync(active().file.get(), active().end - last_write.size(), last_write));
    // It may also have ended between beginning a segment and closing the one before.
    if (segments_.all().size() > 1) KEEL_RETURN_IF_ERROR(Close(**(segments_.all().end() - 2)));
    // A write that a crash took back may have used the key stream behind the end, so only a new data key is safe.
    if (active().file->is_encrypted()) active().ends_in_filler = false;
    if (active().file->is_outdated()) KEEL_RETURN_IF_ERROR(AddSegment(last(), /*resets=*/false, active().chain, 0));
    KEEL_RETURN_IF_ERROR(WriteVoteFile());
    return RewriteClosedSegments();
  }

  // Replaces this damaged log by a new one that abstains. It begins at the state's position and takes over the entries
  // that are still readable. They are all in its first write, so a crash leaves either the old log or the whole new one.
  absl::Status Rebuild(const std::vector<std::string>& damaged) {
    const raft::EntryId applied = *options_.applied;
    std::vector<raft::Entry> entries = options_.salvaged;
    if (recovered_.TermAt(applied.index) == applied.term && applied.index + entries.size() <= last_index()) {
      KEEL_ASSIGN_OR_RETURN(entries, Read(applied.index + 1, last_index(), SIZE_MAX));
    }
    // Only a member that has lost its vote file can have forgotten a term.
    if (!entries.empty() && entries.back().id.term > hard_state_.term) hard_state_ = {.term = entries.back().id.term};
    RecoveredLog empty{.next_sequence = next_sequence_};
    empty.facts.hard_state = {
        .term = hard_state_.term, .vote = hard_state_.vote, .commit = applied.index, .abstains = true};
    RaftLogOptions options = options_;
    options.spare_segments = 0;
    RaftLogImpl rebuilt(options, &disk_, std::move(empty));
    KEEL_RETURN_IF_ERROR(rebuilt.AddSegment(applied, /*resets=*/true, 0, 0, entries));
    return SetAside(disk_, options_.dir, damaged);
  }

  absl::Status Append(const raft::StableBatch& batch) override {
    KEEL_RETURN_IF_ERROR(failed_);
    return Final(Write(batch));
  }

  absl::StatusOr<std::vector<raft::Entry>> Read(raft::Index first, raft::Index last, size_t bytes_max) const override {
    std::vector<raft::Entry> entries;
    size_t bytes = 0;
    while (first <= last) {
      const absl::Status status = ReadSome(&first, last, bytes_max, &bytes, &entries);
      if (status.code() == absl::StatusCode::kOutOfRange) break;  // `bytes_max` reached.
      if (!status.ok()) return NoteIfDamage(status);
    }
    return entries;
  }

  absl::Status TruncatePrefix(raft::Index through) override {
    KEEL_RETURN_IF_ERROR(failed_);
    std::vector<std::string> paths;
    {
      std::lock_guard<std::mutex> lock(mu_);
      for (const auto& segment : segments_.DropThrough(through)) paths.push_back(segment->path);
    }
    if (!paths.empty()) spares_.Recycle(paths);
    return absl::OkStatus();
  }

  absl::Status ResetTo(raft::EntryId last) override {
    KEEL_RETURN_IF_ERROR(failed_);
    hard_state_.commit = last.index;
    KEEL_RETURN_IF_ERROR(Final(AddSegment(last, /*resets=*/true, 0, 0)));
    std::vector<std::string> paths;
    {
      std::lock_guard<std::mutex> lock(mu_);
      for (const auto& segment : segments_.DropBeforeLast()) paths.push_back(segment->path);
    }
    spares_.Recycle(paths);
    return Final(WriteVoteFile());
  }

  const Recovered& recovered() const override { return recovered_; }

  uint64_t BytesAfter(raft::Index index) const override {
    std::lock_guard<std::mutex> lock(mu_);
    return segments_.BytesAfter(std::max(index, segments_.start().index));
  }
  raft::Index first_index() const override {
    std::lock_guard<std::mutex> lock(mu_);
    return segments_.start().index + 1;
  }
  raft::Index last_index() const override {
    std::lock_guard<std::mutex> lock(mu_);
    return segments_.last().index;
  }

  absl::Status Scrub(const ScrubPace& pace) const override {
    return NoteIfDamage(
        CheckSegments([&](const Segment& segment, uint64_t end) { return ScrubSegment(disk_, segment, end, pace); }));
  }

  bool KeepsAppends() const override {
    const auto newest = [this] {
      std::lock_guard<std::mutex> lock(mu_);
      return std::pair(segments_.all().back(), segments_.all().back()->capacity);
    };
    const auto [segment, capacity] = newest();
    // A segment that has got a successor in the meantime may have been recycled.
    return !segment->file->IsGoneFrom(segment->path, capacity) || newest().first != segment;
  }

  bool IsErased() const override {
    const auto check = [](const Segment& segment, uint64_t end) {
      return segment.file->IsErased(end) ? absl::DataLossError(segment.path) : absl::OkStatus();
    };
    return !CheckSegments(check).ok();
  }

  absl::Status CheckFilesExist() const override {
    if (!KeepsAppends())
      return absl::DataLossError(absl::StrCat("the newest segment in ", options_.dir, " is missing, replaced or cut"));
    std::lock_guard<std::mutex> lock(check_mu_);
    auto newest = checked_;
    const absl::Status status = CheckSegments([&](const Segment& segment, uint64_t end) {
      const absl::Status opened = disk_.Open(segment.path).status();
      if (absl::IsNotFound(opened) || (!opened.ok() && segment.file->IsErased(end)))
        return absl::DataLossError(absl::StrCat(segment.path, " is missing"));
      KEEL_RETURN_IF_ERROR(opened);
      // Appends go on behind the hole that such a copy leaves.
      if (segment.header.sequence == checked_.first) KEEL_RETURN_IF_ERROR(CheckHasRecordAt(segment, checked_.second));
      newest = {segment.header.sequence, OffsetOfLastEntry(segment)};
      return CheckHasRecordAt(segment, newest.second);
    });
    if (status.ok()) checked_ = newest;
    return status;
  }

  absl::Status damage() const override {
    std::lock_guard<std::mutex> lock(mu_);
    return damage_;
  }

 private:
  absl::Status CheckSegments(absl::FunctionRef<absl::Status(const Segment&, uint64_t end)> check) const {
    // One segment at a time is held, since an open file keeps its disk space. Those begun meanwhile are left out.
    const uint64_t newest = [this] {
      std::lock_guard<std::mutex> lock(mu_);
      return segments_.active().header.sequence;
    }();
    for (uint64_t sequence = 0;; ++sequence) {
      std::unique_lock<std::mutex> lock(mu_);
      const auto oldest = [this] { return segments_.all().front()->header.sequence; };
      sequence = std::max(sequence, oldest());
      if (sequence > newest) return absl::OkStatus();
      const std::shared_ptr<const Segment> segment = segments_.all()[sequence - oldest()];
      const uint64_t end = segment->end;
      lock.unlock();
      const absl::Status status = check(*segment, end);
      lock.lock();
      const bool was_recycled = sequence < oldest();
      lock.unlock();
      if (!status.ok() && !was_recycled) return status;
    }
  }

  // Returns zero, where the segment's own header is, if it has no entry.
  uint64_t OffsetOfLastEntry(const Segment& segment) const {
    std::lock_guard<std::mutex> lock(mu_);
    return segment.offsets.empty() ? 0 : segment.OffsetOf(segment.first + (segment.offsets.size() - 1));
  }

  // Brings the segments under the current key. An idle log is never truncated, so they would otherwise stay for ever.
  // It also shrinks the nearly empty ones, of which every start of an encrypted log may leave one.
  absl::Status RewriteClosedSegments() {
    for (const std::shared_ptr<Segment>& segment : segments_.all()) {
      const bool is_nearly_empty =
          segment->file->is_encrypted() && segment->end + kEnvelopeBytes < segment->capacity / 16;
      if (segment.get() == &active() || (!segment->file->is_outdated() && !is_nearly_empty)) continue;
      if (const absl::Status rewritten = RewriteFile(disk_, segment->path); !rewritten.ok()) {
        KEEL_LOG_WARN("cannot rewrite a log segment; the next start tries again", {{"error", rewritten}});
      }
      KEEL_ASSIGN_OR_RETURN(segment->file, DataFile::Open(disk_, segment->path));
    }
    return absl::OkStatus();
  }

  absl::Status NoteIfDamage(absl::Status status) const {
    std::lock_guard<std::mutex> lock(mu_);
    if (absl::IsDataLoss(status) || IsDeviceError(status)) damage_.Update(status);
    return status;
  }

  absl::Status WriteVoteFile() {
    const Segment& segment = active();
    return vote_file_.Write({.start = options_.starts + 1,
                             .term = hard_state_.term,
                             .vote = hard_state_.vote,
                             .synced = {.sequence = segment.header.sequence, .offset = segment.end},
                             .last = last().index});
  }

  // Zeroes take the place of the filler behind a segment that has a successor. Should that be lost, they read as damage.
  absl::Status Close(const Segment& segment) {
    // They are not encrypted, because a torn write may have used the key stream there.
    return WriteAndSync(segment.file->stored(), segment.file->content_offset() + segment.end,
                        std::string(kSegmentEndBytes, '\0'));
  }

  // After a failed write or sync nobody knows what the disk holds, and a later success would not tell (the system
  // reports lost pages once): the first failure stays.
  absl::Status Final(absl::Status status) {
    if (!status.ok()) failed_ = status;
    return status;
  }

  absl::Status Write(const raft::StableBatch& batch) {
    if (batch.entries.empty() && !batch.hard_state) return absl::OkStatus();
    const raft::EntryId last = this->last();
    uint64_t bytes = batch.hard_state ? EncodedRecordBytes(sizeof(uint64_t)) : 0;
    for (const raft::Entry& entry : batch.entries) bytes += EncodedRecordBytes(entry.payload.size());
    if (bytes > kSegmentBytesMax - 2 * kSegmentHeaderBytes - kRecordHeaderBytes - kSegmentEndBytes) {
      return absl::InvalidArgumentError(absl::StrCat("an append of ", bytes, " bytes is too large for the log"));
    }
    if (!active().ends_in_filler || active().end + bytes + kSegmentEndBytes > active().capacity) {
      const absl::Status added = AddSegment(last, /*resets=*/false, active().chain, bytes);
      KEEL_RETURN_IF_ERROR(absl::IsNotFound(added) && !KeepsAppends() ? Grow(bytes, added) : added);
    }
    if (batch.hard_state) {
      hard_state_ = *batch.hard_state;
      if (KEEL_MUTANT(kVoteNotWritten)) hard_state_.vote = raft::kNobody;
      // A leader may know more to be committed than it holds durably itself. What is stored is a promise about this
      // log, which recovery checks.
      const raft::Index stored = batch.entries.empty() ? last.index : batch.entries.back().id.index;
      hard_state_.commit = std::min(hard_state_.commit, stored);
    }

    Segment& segment = active();
    buffer_.clear();
    offsets_.clear();
    WriteEncoder encoder(segment.header.sequence, segment.end, segment.chain, &buffer_);
    if (batch.hard_state) encoder.AddHardState(hard_state_);
    for (const raft::Entry& entry : batch.entries) offsets_.push_back(encoder.AddEntry(entry));
    const uint32_t chain = encoder.Finish(/*before_filler=*/true);
    KEEL_RETURN_IF_ERROR(WriteAndSync(segment.file.get(), segment.end, buffer_));
    {
      std::lock_guard<std::mutex> lock(mu_);
      segment.end += buffer_.size();
      segment.chain = chain;
      for (size_t i = 0; i < offsets_.size(); ++i) segments_.AddEntry(batch.entries[i].id, offsets_[i]);
    }
    if (segment.end > segment.capacity / 2) spares_.Prepare();
    if (buffer_.capacity() > kBufferBytesKept) std::string().swap(buffer_);
    return WriteVoteFile();
  }

  // Makes room for `bytes` in a segment whose directory is gone, or returns `failure`. The member must not end then,
  // because only its process may still have the recent writes. An encrypted segment loses the copy of its key.
  absl::Status Grow(uint64_t bytes, const absl::Status& failure) {
    Segment& segment = active();
    const uint64_t capacity = segment.capacity + bytes + options_.hasty_segment_bytes + kKeyCopyRoomBytes;
    if (!segment.ends_in_filler || capacity > kSegmentBytesMax) return failure;
    const uint64_t offset = segment.file->content_offset();
    KEEL_RETURN_IF_ERROR(SparePool::WriteFiller(segment.file->stored(), offset + segment.capacity, offset + capacity));
    std::lock_guard<std::mutex> lock(mu_);
    segment.capacity = capacity;
    return absl::OkStatus();
  }

  // A full disk is no failure yet, if room can be made for the write: then all of it is written again. That is safe
  // even if the sync was what found no room: everything that was not durable before is in `bytes`.
  absl::Status WriteAndSync(DiskFile* file, uint64_t offset, std::string_view bytes) {
    const auto now = [this] { return options_.observer != nullptr ? Clock::Real().Now() : absl::Time(); };
    absl::Time begin;
    absl::Time written;
    const absl::Status durable = WithRoom(disk_, options_.dir, [&]() -> absl::Status {
      begin = now();
      KEEL_RETURN_IF_ERROR(file->Write(offset, bytes));
      written = now();
      const absl::Status synced = file->Sync();
      return KEEL_MUTANT(kSyncErrorIgnored) ? absl::OkStatus() : synced;
    });
    KEEL_RETURN_IF_ERROR(durable);
    if (options_.observer != nullptr) {
      options_.observer->OnSync(written - begin, now() - begin, bytes.size());
    }
    return absl::OkStatus();
  }

  // Begins a segment with room for `bytes`. It gets its name, by which recovery finds it, only when its header and hard
  // state are durable, so a crash leaves it whole or not there. The same holds for `entries`, which only the next
  // opening of the log finds.
  absl::Status AddSegment(raft::EntryId start, bool resets, uint32_t previous, uint64_t bytes,
                          const std::vector<raft::Entry>& entries = {}) {
    auto segment = std::make_shared<Segment>();
    segment->header = {.sequence = next_sequence_, .start = start, .previous = previous, .resets = resets};
    std::string begin = EncodeSegmentHeader(&segment->header);
    WriteEncoder encoder(next_sequence_, begin.size(), segment->header.crc, &begin);
    encoder.AddHardState(hard_state_);
    for (const raft::Entry& entry : entries) encoder.AddEntry(entry);
    segment->chain = encoder.Finish(/*before_filler=*/true);
    segment->end = begin.size();
    segment->ends_in_filler = true;

    std::optional<std::string> spare = spares_.Take();
    while (spare && absl::IsNotFound(disk_.Open(*spare).status())) spare = spares_.Take();  // Somebody has tidied up.
    const std::string made_of = spare.value_or(absl::StrCat(options_.dir, "/", kHastyName));
    KEEL_ASSIGN_OR_RETURN(
        std::unique_ptr<DiskFile> opened,
        spare ? disk_.Open(made_of) : WithRoom(disk_, options_.dir, [&] { return disk_.Create(made_of); }));
    std::string envelope;
    segment->file = DataFile::Reuse(std::move(opened), made_of, &envelope);
    DiskFile* const stored = segment->file->stored();
    stored->Expect(DiskFile::Writes::kAtItsEnd);
    KEEL_ASSIGN_OR_RETURN(const uint64_t filled, stored->Size());
    const uint64_t overhead = envelope.empty() ? 0 : envelope.size() + kKeyCopyRoomBytes;
    const uint64_t size = std::max({filled, std::min(options_.hasty_segment_bytes, options_.segment_bytes),
                                    overhead + begin.size() + bytes + kSegmentEndBytes});
    segment->capacity = size - overhead;
    KEEL_RETURN_IF_ERROR(WithRoom(disk_, options_.dir, [&] { return SparePool::WriteFiller(stored, filled, size); }));
    if (!envelope.empty()) {
      KEEL_RETURN_IF_ERROR(WriteAndSync(stored, 0, envelope));
      KEEL_RETURN_IF_ERROR(WriteAndSync(stored, size - kWrappedKeyBytes, WrappedKeyOf(envelope)));
    }
    KEEL_RETURN_IF_ERROR(WriteAndSync(segment->file.get(), 0, begin));
    segment->path = absl::StrCat(options_.dir, "/", SegmentName(next_sequence_));
    KEEL_RETURN_IF_ERROR(WithRoom(disk_, options_.dir, [&] { return disk_.Rename(made_of, segment->path); }));
    KEEL_RETURN_IF_ERROR(disk_.SyncDir(options_.dir));
    ++next_sequence_;
    if (!segments_.empty()) KEEL_RETURN_IF_ERROR(Close(active()));
    std::lock_guard<std::mutex> lock(mu_);
    if (!segments_.empty()) segments_.active().file->Expect(DiskFile::Writes::kAnywhere);  // It is only read now.
    segments_.Add(std::move(segment));
    return absl::OkStatus();
  }

  // Reads from `*first` on what lies close together in one segment and moves `*first` behind it. kOutOfRange: the next
  // entry would exceed `bytes_max`.
  absl::Status ReadSome(raft::Index* first, raft::Index last, size_t bytes_max, size_t* bytes,
                        std::vector<raft::Entry>* entries) const {
    std::shared_ptr<Segment> segment;
    std::vector<uint64_t> offsets;  // Of the entries to read, then where the last of them ends at the latest.
    {
      std::lock_guard<std::mutex> lock(mu_);
      if (*first <= segments_.start().index) return Truncated(*first);
      if (last > segments_.last().index) {
        return absl::NotFoundError(
            absl::StrCat("log: entry ", last.value(), " is beyond the last one, ", segments_.last().index.value()));
      }
      const SegmentList::Place place = segments_.Find(*first);
      segment = place.segment;
      const uint64_t budget = std::min<uint64_t>(kReadBytesMax, bytes_max > *bytes ? bytes_max - *bytes : 0);
      const raft::Index segment_end = segment->first + segment->offsets.size();
      raft::Index next = *first;
      do {
        offsets.push_back(segment->OffsetOf(next));
        ++next;
      } while (next <= last && next < segment_end && segment->OffsetOf(next) - place.offset < budget);
      offsets.push_back(next < segment_end ? segment->OffsetOf(next) : segment->end);
    }

    std::string content(offsets.back() - offsets.front(), '\0');
    KEEL_ASSIGN_OR_RETURN(const size_t got, segment->file->Read(offsets.front(), content.size(), content.data()));
    content.resize(got);
    const uint32_t seed = RecordSeed(segment->header.sequence);
    for (size_t i = 0; i + 1 < offsets.size(); ++i) {
      const size_t at = offsets[i] - offsets.front();
      const std::optional<LogRecord> record =
          at < content.size() ? DecodeRecord(seed, std::string_view(content).substr(at)) : std::nullopt;
      if (!record || record->type != RecordType::kEntry || record->id.index != *first) {
        return Unreadable(*segment, *first, offsets[i]);
      }
      const size_t weight = record->payload.size() + raft::Entry::kOverheadBytes;
      if (!entries->empty() && *bytes + weight > bytes_max) return absl::OutOfRangeError("bytes_max");
      *bytes += weight;
      entries->push_back(
          {.id = record->id, .type = record->entry_type, .payload = raft::Payload(std::string(record->payload))});
      ++*first;
    }
    return absl::OkStatus();
  }

  // A record that does not verify: damage, unless its segment has been recycled under our hands.
  absl::Status Unreadable(const Segment& segment, raft::Index index, uint64_t offset) const {
    {
      std::lock_guard<std::mutex> lock(mu_);
      if (index <= segments_.start().index) return Truncated(index);
    }
    return absl::DataLossError(absl::StrCat(segment.path, ": the record of entry ", index.value(),
                                            " is damaged at offset ", offset));
  }

  static absl::Status Truncated(raft::Index index) {
    return absl::NotFoundError(absl::StrCat("log: entry ", index.value(), " has been truncated away"));
  }

  // For the appending thread, which alone changes them.
  Segment& active() const {
    std::lock_guard<std::mutex> lock(mu_);
    return segments_.active();
  }
  raft::EntryId last() const {
    std::lock_guard<std::mutex> lock(mu_);
    return segments_.last();
  }

  const RaftLogOptions options_;
  Disk& disk_;
  const Recovered recovered_;

  // The appending thread's.
  absl::Status failed_;
  raft::HardState hard_state_;
  uint64_t next_sequence_;
  VoteFile vote_file_;
  std::string buffer_;
  std::vector<uint64_t> offsets_;

  SparePool spares_;

  // Held for memory only, never over a read or write of a file. The standard one, which the thread sanitizer can see
  // (it takes the packaged absl::Mutex, built without it, for no lock at all).
  mutable std::mutex mu_;
  SegmentList segments_;  // Guarded by mu_.
  mutable absl::Status damage_;  // Guarded by mu_.

  mutable std::mutex check_mu_;
  // The newest segment's sequence and last entry when CheckFilesExist() last passed. Guarded by check_mu_.
  mutable std::pair<uint64_t, uint64_t> checked_ = {UINT64_MAX, 0};

  static constexpr char kHastyName[] = "filling-segment";
};

}  // namespace

absl::StatusOr<std::unique_ptr<RaftLog>> RaftLog::Open(const RaftLogOptions& options) {
  Disk* const disk = options.disk != nullptr ? options.disk : &Disk::Real();
  KEEL_ASSIGN_OR_RETURN(LogDiagnosis found, DiagnoseLog(*disk, options));
  return OpenDiagnosedLog(options, std::move(found));
}

absl::StatusOr<std::unique_ptr<RaftLog>> OpenDiagnosedLog(const RaftLogOptions& options, LogDiagnosis found) {
  Disk* const disk = options.disk != nullptr ? options.disk : &Disk::Real();
  KEEL_RETURN_IF_ERROR(disk->CreateDir(options.dir));
  if (found.damage) {
    if (!options.on_damage) return absl::DataLossError(found.damage->what);
    KEEL_CHECK(options.applied.has_value());
    KEEL_RETURN_IF_ERROR(options.on_damage(*found.damage));
    if (found.damage->loss == LogDamage::Loss::kNothing) {
      KEEL_RETURN_IF_ERROR(SetAside(*disk, options.dir, found.to_set_aside));
    } else {
      KEEL_RETURN_IF_ERROR(RaftLogImpl(options, disk, std::move(found.log)).Rebuild(found.to_set_aside));
    }
    RaftLogOptions strict = options;
    strict.on_damage = nullptr;
    strict.salvaged.clear();
    return RaftLog::Open(strict);
  }
  // A crash may have kept Rebuild() from setting the damaged segments aside.
  if (found.log.facts.hard_state.abstains && !found.log.obsolete.empty())
    KEEL_RETURN_IF_ERROR(SetAside(*disk, options.dir, std::exchange(found.log.obsolete, {})));
  if (KeysFor(options.dir) != nullptr) {
    // These files may hold records that are plain or under an old key, and would keep them until they are reused.
    for (std::vector<std::string>* paths : {&found.log.obsolete, &found.log.spares}) {
      for (const std::string& path : std::exchange(*paths, {})) KEEL_RETURN_IF_ERROR(RemoveFile(*disk, path));
    }
  }
  const std::string last_write = std::move(found.log.last_write);
  auto log = std::make_unique<RaftLogImpl>(options, disk, std::move(found.log));
  KEEL_RETURN_IF_ERROR(log->Begin(last_write));
  return std::unique_ptr<RaftLog>(std::move(log));
}

std::optional<raft::Term> RaftLog::Recovered::TermAt(raft::Index index) const {
  if (index == start.index) return start.term;
  if (index < start.index || index > last) return std::nullopt;
  std::optional<raft::Term> term;
  for (const raft::TermRun& run : term_runs) {
    if (run.first <= index) term = run.term;
  }
  return term;
}

absl::Status RaftLog::Remove(const std::string& dir) {
  Disk& disk = Disk::Real();
  KEEL_ASSIGN_OR_RETURN(std::vector<std::string> names, disk.List(dir));
  std::reverse(names.begin(), names.end());  // The newest segments first. Their names sort before those of spares.
  for (const std::string& name : names) {
    const bool is_segment = SequenceOfName(name).has_value();
    if (!is_segment && !SparePool::IsSpare(name) && !SparePool::IsUnfinished(name)) continue;
    KEEL_RETURN_IF_ERROR(disk.Remove(absl::StrCat(dir, "/", name)));
    if (is_segment) KEEL_RETURN_IF_ERROR(disk.SyncDir(dir));
  }
  return disk.SyncDir(dir);
}

}  // namespace keel::storage
