#include "server/upkeep/archive/sealer.h"

#include <algorithm>
#include <filesystem>
#include <limits>
#include <system_error>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "base/crc32c.h"
#include "base/log.h"
#include "base/status_macros.h"
#include "server/cluster/joining/layout.h"
#include "server/cluster/peer/ancestry.h"
#include "server/cluster/peer/marks.h"
#include "server/upkeep/archive/body_codec.h"
#include "server/upkeep/archive/catalog.h"
#include "server/upkeep/archive/known_log.h"
#include "storage/state/auth_book.h"
#include "storage/state/medium.h"

namespace keel::server::archive {
namespace {

constexpr uint64_t kNothingHeld = std::numeric_limits<uint64_t>::max();
constexpr size_t kLogReadBytes = 1u << 20;
// This many stamps take 10 MB. Beyond that, which happens only while the archive is down, neighbouring stamps are
// merged.
constexpr size_t kPendingStampsMax = 1u << 17;
constexpr int64_t kRevisionSkipMin = 100'000;
constexpr absl::Duration kLeaderProcessWait = absl::Seconds(3);

// These two apply with ArchiverOptions::is_quiet_when_idle.
constexpr absl::Duration kIdlePieceInterval = absl::Hours(1);
constexpr int kIdleBaseIntervals = 7;

absl::Duration RetentionPeriod(const ArchiverOptions& options) {
  constexpr absl::Duration kLongest = absl::Minutes(10);
  return options.retention > absl::ZeroDuration() ? std::min(options.retention / 10, kLongest) : kLongest;
}

// The recipients count, so that a new one gets a base that it can decrypt.
uint32_t DestinationOf(const ArchiverOptions& options) {
  uint32_t checksum = Crc32c(absl::StrCat(options.dir, "\n", options.command));
  for (const age::Recipient& recipient : options.recipients) checksum = ExtendCrc32c(checksum, recipient.public_key);
  return checksum;
}

}  // namespace

Sealer::Sealer(ArchiverOptions options, const Parts& parts)
    : options_(std::move(options)),
      parts_(parts),
      spool_(options_.disk, options_.spool_dir()),
      seal_retry_("seal a piece", absl::Seconds(5)),
      base_retry_("write a base snapshot", absl::Minutes(1)),
      retention_retry_("remove expired files", RetentionPeriod(options_)),
      held_bytes_max_(options_.log_hold_bytes),
      without_base_since_(options_.clock->Now()) {}

raft::Index Sealer::truncatable() const {
  const uint64_t held = held_after_;
  const bool holds = held != kNothingHeld && parts_.log->BytesAfter(raft::Index(held)) <= held_bytes_max_;
  return raft::Index(holds ? held : kNothingHeld);
}

absl::Time Sealer::without_base_since() const {
  absl::MutexLock lock(&mu_);
  return without_base_since_;
}

absl::Time Sealer::last_base_time() const {
  absl::MutexLock lock(&mu_);
  return last_base_time_;
}

uint64_t Sealer::failures() const {
  return seal_retry_.failures() + base_retry_.failures() + retention_retry_.failures() + gaps_;
}

void Sealer::Prepare() {
  seal_retry_.Record(Open(), options_.clock->Now());
  if (!is_open_) return;
  // Skips the checkpoint on a full disk, where it could block until space is free.
  if (progress_.needs_base && options_.disk_room() > 0) TakeCheckpointIfPossible();
  Publish();
}

void Sealer::Poll() {
  if (!is_open_ && seal_retry_.IsDue(options_.clock->Now())) seal_retry_.Record(Open(), options_.clock->Now());
  if (!is_open_) return;
  TakeStamps();
  if (IsAnnounced() && !AwaitsLeaderProcess()) {
    if (CollectJob()) StartJob();
    Seal(/*everything=*/false);
  }
  Publish();
}

void Sealer::Finish() {
  if (!is_open_ || !IsAnnounced()) return;
  if (CollectJob() && checkpoint_.has_value()) StartJob();
  Seal(/*everything=*/true);
  if (const absl::Status saved = spool_.Save(Current()); !saved.ok()) {
    KEEL_LOG_WARN("cannot save the archiver's progress", {{"error", saved}});
  }
  Publish();
}

absl::Status Sealer::Open() {
  KEEL_ASSIGN_OR_RETURN(const Spool::Recovered recovered, spool_.Recover(options_.directory_id));
  const absl::Time now = options_.clock->Now();
  const absl::Time time_of_day = options_.time_of_day();
  const auto monotonic = [&](absl::Time time) { return now - std::max(time_of_day - time, absl::ZeroDuration()); };
  progress_ = recovered.progress;
  running_since_ = now - progress_.running;
  if (progress_.destination != DestinationOf(options_) || options_.base_at_start) progress_.needs_base = true;
  progress_.destination = DestinationOf(options_);
  for (const FileHeader& file : recovered.files) {
    const bool has_changes = file.kind == FileKind::kBase || file.last.position.index > file.first.position.index;
    parts_.uploader->Add({.name = FileName::Of(file),
                          .bytes = file.body_bytes,
                          .oldest_change = has_changes ? monotonic(file.first.time) : absl::InfiniteFuture()});
  }
  if (progress_.sealed.has_value() && progress_.sealed->position.index > options_.kept_index) {
    progress_.sealed.reset();
    progress_.needs_base = true;
  }
  if (progress_.sealed.has_value()) {
    uint64_t known = progress_.sealed->position.index;
    for (const Moment& moment : recovered.moments) {
      if (moment.position.index <= known || moment.position.index > options_.kept_index) continue;
      known = moment.position.index;
      pending_.push_back({.moment = moment, .at = monotonic(moment.time)});
    }
  }
  spool_.ReplaceMoments(PendingMoments());
  is_open_ = true;
  return absl::OkStatus();
}

Progress Sealer::Current() const {
  Progress progress = progress_;
  progress.running = absl::Trunc(options_.clock->Now() - running_since_, absl::Milliseconds(1));
  return progress;
}

void Sealer::Publish() {
  held_after_ = progress_.sealed.has_value() ? progress_.sealed->position.index : kNothingHeld;
  // Less of the log is held on a nearly full disk, because the member needs the space.
  held_bytes_max_ = std::clamp(options_.disk_room(), options_.log_hold_bytes / 8, options_.log_hold_bytes);
  if (!parts_.uploader->backlog().has_base) progress_.base_stored = progress_.base_taken;
  {
    absl::MutexLock lock(&mu_);
    without_base_since_ =
        progress_.needs_base ? std::min(without_base_since_, options_.clock->Now()) : absl::InfiniteFuture();
    last_base_time_ = std::max(progress_.base_stored, base_confirmed_);
  }
  const auto change = std::find_if(pending_.begin(), pending_.end(), [](const Stamp& stamp) { return !stamp.is_idle; });
  parts_.timeline->SetOldestTaken(change == pending_.end() ? absl::InfiniteFuture() : change->at);
}

bool Sealer::IsAnnounced() {
  if (is_announced_) return true;
  for (const storage::MemberRecord& member : parts_.store->members()) {
    is_announced_ = is_announced_ || (member.directory.id == options_.directory_id && member.directory.starts > 0);
  }
  return is_announced_;
}

bool Sealer::AwaitsLeaderProcess() {
  const absl::Time now = options_.clock->Now();
  const uint64_t term = parts_.store->applied().term;
  if (std::exchange(awaited_term_, term) != term && now >= awaited_until_) awaited_until_ = now + kLeaderProcessWait;
  if (now >= awaited_until_) return false;
  const joining::Ancestry ancestry = options_.ancestry();
  if (ancestry.terms().empty() || LeaderOf(ancestry, term) != 0) awaited_until_ = now;
  return now < awaited_until_;
}

Origin Sealer::OwnOrigin() const {
  Origin origin{.cluster_id = options_.cluster_id,
                .directory_id = options_.directory_id,
                .member_name = options_.member_name,
                .member_directories = {options_.directory_id}};
  for (const storage::MemberRecord& member : parts_.store->members()) {
    const uint64_t id = member.directory.id;
    if (id != 0 && id != options_.directory_id) origin.member_directories.push_back(id);
  }
  return origin;
}

joining::Past Sealer::OwnPast() const {
  return PastOf(options_.ancestry(), LayoutOf(*parts_.store), !parts_.store->auth()->empty());
}

// Adds what the header says about its writer.
void Sealer::Sign(const joining::Past& past, FileHeader* header) const {
  header->origin = OwnOrigin();
  header->writer_process = options_.process;
  header->founding_flag = options_.founding_flag;
  header->leader_process = LeaderOf(past.ancestry(), header->last.position.term);
  header->marks = MarksOfEnd(header->last.position.index, past.ancestry().marks()).SerializeAsString();
  if (options_.last_write)
    header->last_write = DescribeLastWrite(options_.last_write(), past.ancestry(), header->last.position);
  if (header->kind == FileKind::kBase || HasNews(sealed_past_, past)) header->past = past.SerializeAsString();
}

void Sealer::TakeStamps() {
  std::vector<Moment> added;
  for (const Stamp& stamp : parts_.timeline->Take()) {
    const uint64_t sealed = progress_.sealed.has_value() ? progress_.sealed->position.index : 0;
    const uint64_t known = pending_.empty() ? sealed : pending_.back().moment.position.index;
    // Skips the stamps of entries that are replayed after a restart, because their original times are already known.
    const uint64_t index = stamp.moment.position.index;
    if (stamp.is_idle ? index != known : index <= known) continue;
    pending_.push_back(stamp);
    added.push_back(stamp.moment);
  }
  if (pending_.size() <= kPendingStampsMax) return spool_.AppendMoments(added);
  size_t kept = 0;
  for (size_t i = 0; i < pending_.size(); i += 2) {
    pending_[kept++] = i + 1 < pending_.size() ? MergeStamps(pending_[i], pending_[i + 1]) : pending_[i];
  }
  pending_.resize(kept);
  spool_.ReplaceMoments(PendingMoments());
}

std::vector<Moment> Sealer::PendingMoments() const {
  std::vector<Moment> moments;
  moments.reserve(pending_.size());
  for (const Stamp& stamp : pending_) moments.push_back(stamp.moment);
  return moments;
}

bool Sealer::HasPendingChanges() const {
  return std::any_of(pending_.begin(), pending_.end(), [](const Stamp& stamp) { return !stamp.is_idle; });
}

void Sealer::Seal(bool everything) {
  const absl::Time now = options_.clock->Now();
  if (!progress_.sealed.has_value() || (!everything && !seal_retry_.IsDue(now))) return;
  const bool is_quiet = options_.is_quiet_when_idle && !HasPendingChanges();
  const absl::Duration interval = is_quiet ? std::max(options_.interval, kIdlePieceInterval) : options_.interval;
  // Seals after 90% of the interval, so that the piece reaches the archive before the interval ends.
  everything = everything || now - sealed_at_ >= interval * 0.9;
  // Readers see a recovery's skip only in a header, and need it to tell the branches apart (branches.h).
  everything = everything ||
               (!pending_.empty() &&
                pending_.back().moment.position.revision - progress_.sealed->position.revision >= kRevisionSkipMin);
  // They also follow the branch that has served last, which a piece from a time without a quorum does not show.
  everything = everything || (progress_.sealed->unconfirmed > kUpToDate && parts_.timeline->is_up_to_date());
  // Records the current time even without writes, to show that the archive is up to date. Skips that if it would add a
  // file without entries to an upload backlog.
  if (everything && HasRoomForPiece() && (HasPendingChanges() || parts_.uploader->backlog().files == 0)) {
    parts_.timeline->MarkIdle();
  }
  TakeStamps();
  while (progress_.sealed.has_value() && !pending_.empty()) {
    const raft::Index sealed(progress_.sealed->position.index);
    if (sealed + 1 < parts_.log->first_index()) return BreakChain(absl::NotFoundError("the log has been truncated"));
    if (!HasRoomForPiece() || (!everything && parts_.log->BytesAfter(sealed) < options_.piece_bytes)) return;
    const absl::Status status = SealPiece();
    seal_retry_.Record(status, options_.clock->Now());
    if (!status.ok()) return;
    sealed_at_ = now;
  }
}

// Returns true if the spool may take another piece. The spool may use up to half of the disk's free space, and can
// always hold one piece.
bool Sealer::HasRoomForPiece() const {
  const uint64_t waiting = parts_.uploader->backlog().piece_bytes;
  return waiting == 0 || waiting < std::min(options_.backlog_bytes, options_.disk_room());
}

absl::Status Sealer::FillPiece(PieceBuilder* piece, size_t* stamps) const {
  raft::EntryId reached{raft::Term(piece->last().position.term), raft::Index(piece->last().position.index)};
  const raft::Index last(pending_.back().moment.position.index);
  std::vector<raft::Entry> read;
  size_t used = 0;
  for (const Stamp& stamp : pending_) {
    const Position& position = stamp.moment.position;
    if (piece->bytes() >= options_.piece_bytes && !stamp.is_idle) break;
    // A piece ends before a skip of revisions, so that the headers show which writes a recovery has left behind.
    if (*stamps > 0 && position.revision - piece->last().position.revision >= kRevisionSkipMin) break;
    while (reached.index.value() < position.index) {
      if (used == read.size()) {
        if (piece->bytes() > options_.piece_bytes + options_.log_hold_bytes) {
          return absl::ResourceExhaustedError("too much was applied while the member did not archive");
        }
        KEEL_ASSIGN_OR_RETURN(read, parts_.log->Read(reached.index + 1, last, kLogReadBytes));
        used = 0;
      }
      piece->AddEntry(read[used]);
      reached = read[used++].id;
    }
    // A different term means that the entries just read were never committed. A snapshot has superseded them, but the
    // log has not been reset yet.
    if (reached.term.value() != position.term) return absl::NotFoundError("a snapshot has replaced the log");
    piece->AddMoment(stamp.moment);
    ++*stamps;
  }
  return absl::OkStatus();
}

absl::Status Sealer::SealPiece() {
  Progress next = Current();
  if (!next.sealed.has_value()) return absl::OkStatus();
  PieceBuilder piece(*next.sealed);
  size_t stamps = 0;
  const absl::Status filled = FillPiece(&piece, &stamps);
  if (stamps == 0) {
    BreakChain(filled);
    return absl::OkStatus();
  }
  FileHeader header{.sequence = next.next_sequence++, .last = piece.last(), .running = next.running};
  joining::Past past = OwnPast();
  Sign(past, &header);
  std::string bytes = piece.Finish(&header);
  next.sealed = header.last;
  if (!options_.recipients.empty()) KEEL_RETURN_IF_ERROR(EncryptFile(options_.recipients, &header, &bytes));
  Uploader::File file{.name = FileName::Of(header), .bytes = bytes.size()};
  KEEL_RETURN_IF_ERROR(spool_.SavePiece(file.name, bytes, next));
  progress_ = next;
  sealed_past_ = std::move(past);
  for (size_t i = 0; i < stamps; ++i) {
    if (!pending_[i].is_idle) file.oldest_change = std::min(file.oldest_change, pending_[i].at);
  }
  parts_.uploader->Add(file);
  pending_.erase(pending_.begin(), pending_.begin() + static_cast<std::ptrdiff_t>(stamps));
  spool_.ReplaceMoments(PendingMoments());
  Publish();
  return absl::OkStatus();
}

void Sealer::BreakChain(const absl::Status& why) {
  KEEL_LOG_ERROR("the archive has a gap: entries are no longer in the log; a new base snapshot closes the gap",
                 {{"after", MomentText(progress_.sealed.value_or(Moment()))}, {"reason", std::string(why.message())}});
  ++gaps_;
  progress_.sealed.reset();
  progress_.needs_base = true;
  if (pending_.empty()) return;
  absl::MutexLock lock(&mu_);
  without_base_since_ = std::min(without_base_since_, pending_.front().at);
}

bool Sealer::IsBaseDue() {
  if (progress_.needs_base) return true;
  const absl::Time time_of_day = options_.time_of_day();
  const absl::Duration age =
      std::max(Current().running - progress_.running_at_base, time_of_day - progress_.base_taken);
  // An older copy would repeat a base of the branch that its cluster has left, which would then seem to serve again.
  if (age < options_.base_interval || !parts_.timeline->was_confirmed()) return false;
  const bool is_quiet = options_.is_quiet_when_idle && base_index_ == parts_.store->applied().index;
  // Even an unchanged state gets a new base at last, because retention removes only what is before a base.
  if (!is_quiet || age >= kIdleBaseIntervals * options_.base_interval) return true;
  base_confirmed_ = time_of_day;
  return false;
}

void Sealer::StartJob() {
  if (parts_.uploader->TakeLoss()) {
    ++gaps_;
    progress_.needs_base = true;
  }
  const absl::Time now = options_.clock->Now();
  const absl::Time time_of_day = options_.time_of_day();
  const absl::Duration running = Current().running;
  if (IsBaseDue()) TakeCheckpointIfPossible();
  BaseWriter::Job job{.base = std::exchange(checkpoint_, std::nullopt)};
  if (job.base.has_value()) {
    Sign(OwnPast(), &job.base->header);
    Seal(/*everything=*/true);  // Seals the entries before the base, or the archive would seem to have a gap.
  }
  // Schedules retention even if nothing expires, because it also detects a directory that has lost files.
  if (parts_.uploader->TakeDoubt()) pruned_at_ = absl::InfinitePast();
  const bool expires = options_.retention > absl::ZeroDuration();
  const bool is_due = retention_retry_.is_failing() || now - pruned_at_ >= RetentionPeriod(options_);
  // In an outage a new base would make a bare mount point pass for the archive, which may have later writes.
  if (!options_.dir.empty() && is_due && retention_retry_.IsDue(now) && parts_.timeline->was_confirmed()) {
    pruned_at_ = now;
    job.retention = {.origin = OwnOrigin(),
                     .taken_by = expires ? time_of_day - options_.retention : absl::InfinitePast(),
                     .running_by = running - options_.retention,
                     .now = time_of_day,
                     .last_base = job.base.has_value() ? job.base->header.first.time : progress_.base_taken};
    job.retention->stored_base = std::min(job.retention->last_base, progress_.base_taken);
    job.retention->past = OwnPast();
    if (options_.guard_retention) job.retention->may_remove = options_.guard_retention();
  }
  has_job_ = job.base.has_value() || job.retention.has_value();
  if (has_job_) parts_.base_writer->Enqueue(std::move(job));
}

void Sealer::TakeCheckpointIfPossible() {
  if (checkpoint_.has_value() || parts_.uploader->backlog().has_base) return;
  if (!base_retry_.IsDue(options_.clock->Now())) return;
  // Waits until all entries already written to archive files are applied. After a crash the state may be older, and a
  // snapshot of it would depend on entries that the archive may lack.
  const uint64_t least = progress_.sealed.has_value() ? progress_.sealed->position.index : 1;
  if (parts_.store->applied().index < least) return;
  absl::StatusOr<BaseWriter::Base> base = TakeCheckpoint();
  if (!base.ok()) return base_retry_.Record(base.status(), options_.clock->Now());
  if (!options_.command.empty()) parts_.uploader->PauseAfter(base->header.sequence);
  checkpoint_ = *std::move(base);
}

absl::StatusOr<BaseWriter::Base> Sealer::TakeCheckpoint() {
  const std::string dir = absl::StrCat(options_.scratch_dir, "/archive-base");
  KEEL_RETURN_IF_ERROR(storage::Disk::Real().CreateDir(options_.scratch_dir));  // A state that is gone must stay so.
  std::error_code ignored;
  std::filesystem::remove_all(dir, ignored);
  absl::Cleanup remove_checkpoint = [&] { std::filesystem::remove_all(dir, ignored); };
  if (!progress_.sealed.has_value()) held_after_ = parts_.store->applied().index;
  Moment taken{.time = absl::FromUnixMicros(absl::ToUnixMicros(options_.time_of_day()))};
  KEEL_RETURN_IF_ERROR(parts_.store->Checkpoint(dir).status());
  KEEL_ASSIGN_OR_RETURN(const storage::StatePoint point, storage::FileMedium()->ReadPoint(dir));
  taken.position = {point.applied.index, point.applied.term, point.current.value(), point.hash};
  TakeStamps();
  const auto later = std::find_if(pending_.begin(), pending_.end(), [&](const Stamp& stamp) {
    return stamp.moment.position.index > taken.position.index;
  });
  // Clamps the snapshot's time between the apply times before and after its index, because the checkpoint may include
  // entries applied after it was requested.
  if (later != pending_.begin()) taken.time = std::max(taken.time, (later - 1)->moment.time);
  if (later != pending_.end()) taken.time = std::min(taken.time, later->moment.time);

  Progress next = Current();
  const FileHeader header{.kind = FileKind::kBase,
                          .sequence = next.next_sequence++,
                          .first = taken,
                          .last = taken,
                          .earliest = taken.time,
                          .latest = taken.time,
                          .running = next.running};
  const bool begins_chain = !next.sealed.has_value();
  if (begins_chain) next.sealed = taken;
  KEEL_RETURN_IF_ERROR(spool_.Save(next));
  progress_ = next;
  if (begins_chain) pending_.erase(pending_.begin(), later);
  std::move(remove_checkpoint).Cancel();
  return BaseWriter::Base{.checkpoint_dir = dir, .header = header, .disk_room = options_.disk_room()};
}

bool Sealer::CollectJob() {
  if (const std::optional<BaseWriter::Outcome> ended = parts_.base_writer->TakeOutcome()) {
    has_job_ = false;
    JobEnded(*ended);
  }
  return !has_job_;
}

void Sealer::JobEnded(const BaseWriter::Outcome& outcome) {
  const absl::Time now = options_.clock->Now();
  if (outcome.base.has_value()) {
    base_retry_.Record(outcome.base->status(), now);
    if (absl::IsDataLoss(outcome.base->status())) parts_.store->NoteIfDamage(outcome.base->status()).IgnoreError();
    if (outcome.base->ok()) BaseWritten(**outcome.base);
    parts_.uploader->ResumeAll();
  }
  if (!outcome.retention.has_value()) return;
  const absl::StatusOr<Pruned>& pruned = *outcome.retention;
  retention_retry_.Record(pruned.status(), now);
  if (!pruned.ok()) return;
  first_base_micros_ = absl::ToUnixMicros(pruned->first_base);
  if (pruned->files > 0) KEEL_LOG_INFO("removed expired files from the archive", {{"files", pruned->files}});
  if (!is_contested_.exchange(pruned->is_contested) && pruned->is_contested)
    KEEL_LOG_WARN("two sides of this cluster have written into the archive; see `keelctl archive status`");
  if (pruned->is_paused)
    KEEL_LOG_WARN("keeping expired files because of an abandoned or contested branch; see `keelctl archive status`");
  if (!pruned->has_base() && !progress_.needs_base) {
    KEEL_LOG_WARN("the archive has lost this member's base snapshots; a new one is taken", {{"dir", options_.dir}});
    progress_.needs_base = true;
  }
  if (pruned->has_gap && !IsBaseDue()) {
    KEEL_LOG_ERROR("the archive has lost files of this member; a new base snapshot closes the gap",
                   {{"dir", options_.dir}});
    ++gaps_;
    progress_.needs_base = true;
  }
}

void Sealer::BaseWritten(const FileHeader& header) {
  const FileName name = FileName::Of(header);
  KEEL_LOG_INFO(
      "wrote a base snapshot for the archive",
      {{"file", name.ToString()}, {"revision", header.first.position.revision}, {"bytes", header.body_bytes}});
  if (!options_.command.empty()) {
    parts_.uploader->Add({.name = name, .bytes = header.body_bytes, .oldest_change = without_base_since()});
  }
  // Another base snapshot is needed if log entries were lost to the archive while this one was being written.
  progress_.needs_base = !progress_.sealed.has_value();
  progress_.running_at_base = header.running;
  progress_.base_taken = header.first.time;
  base_index_ = header.first.position.index;
  Publish();
  spool_.Save(Current()).IgnoreError();  // If this fails, the next piece saves the progress and reports any error.
}

}  // namespace keel::server::archive
