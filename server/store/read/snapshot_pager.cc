#include "server/store/read/snapshot_pager.h"

#include <algorithm>
#include <filesystem>
#include <system_error>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/errors.h"
#include "base/log.h"
#include "base/status_macros.h"
#include "base/version.h"
#include "storage/export/etcd_database.h"
#include "storage/state/auth_book.h"
#include "storage/state/file_check.h"
#include "storage/state/namespace_book.h"

namespace keel::server {
namespace {

// A member knows no leader at most this many election timeouts after it has lost its quorum.
constexpr int kTimeoutsToLoseLeader = 3;

void AcceptLocalState(Done done) {
  KEEL_LOG_WARN("this member has no leader or its disk is full: its backup may lack the latest writes");
  done(absl::OkStatus());
}

// Waits for a read point, so that the backup holds every write that was answered before the call. A member that cannot
// follow a leader gives what it has instead, because that may be all that is left of the cluster.
void AwaitBackupPoint(const Member& member, const Caller& caller, Done done) {
  if (!member.HasCaughtUp()) return AwaitReadable(member, caller, std::move(done));
  const absl::Time now = member.clock->Now();
  const bool is_cut_off = member.node->leader() == raft::kNobody && member.node->outages().IsOngoing(now);
  if (is_cut_off || member.IsSpared()) return AcceptLocalState(std::move(done));
  Caller first_attempt = caller;
  first_attempt.deadline = std::min(caller.deadline, now + kTimeoutsToLoseLeader * member.limits.election_timeout);
  AwaitReadable(member, first_attempt, [&member, caller, done = std::move(done)](absl::Status status) mutable {
    if (status.ok()) return done(std::move(status));
    const raft::CoreStatus core = member.node->status().core;
    if (core.leader == raft::kNobody || core.room != raft::Room::kEnough) return AcceptLocalState(std::move(done));
    AwaitReadable(member, caller, std::move(done));
  });
}

}  // namespace

absl::StatusOr<std::shared_ptr<SnapshotPager>> SnapshotPager::Create(const StoreParts* parts, Caller caller,
                                                                     SnapshotFormat format,
                                                                     std::shared_ptr<SnapshotSlots> slots) {
  const std::string& scratch = parts->member->scratch_dir;
  if (scratch.empty()) return errors::kNoScratchDir();
  if (slots->running.fetch_add(1) >= kRunningMax) {
    slots->running.fetch_sub(1);
    return errors::kTooManyRequests();
  }
  std::string dir = absl::StrCat(scratch, "/backup-", slots->made.fetch_add(1));
  return std::shared_ptr<SnapshotPager>(
      new SnapshotPager(parts, std::move(caller), format, std::move(slots), std::move(dir)));
}

SnapshotPager::~SnapshotPager() {
  const bool begun = reader_ != nullptr;
  reader_.reset();
  slots_->running.fetch_sub(1);
  if (!begun) return;
  // Of files that compaction has dropped meanwhile this is the last link, and their blocks are freed here.
  parts_->snapshots->Run([dir = dir_] {
    std::error_code error;
    std::filesystem::remove_all(dir, error);
    if (error) KEEL_LOG_WARN("cannot remove a checkpoint", {{"dir", dir}, {"error", error.message()}});
  });
}

void SnapshotPager::Next(etcdserverpb::SnapshotResponse* response, PieceDone done) {
  if (sent_ > 0) return FillLater(response, std::move(done));
  AwaitBackupPoint(*parts_->member, caller_,
                   [self = shared_from_this(), response, done = std::move(done)](absl::Status status) mutable {
                     if (!status.ok()) return done(std::move(status));
                     self->FillLater(response, std::move(done));
                   });
}

void SnapshotPager::FillLater(etcdserverpb::SnapshotResponse* response, PieceDone done) {
  parts_->snapshots->Run([self = shared_from_this(), response, done = std::move(done)]() mutable {
    self->FillAndTell(response, std::move(done));
  });
}

void SnapshotPager::FillAndTell(etcdserverpb::SnapshotResponse* response, PieceDone done) {
  if (caller_.is_cancelled()) return done(absl::CancelledError("context canceled"));
  const absl::StatusOr<bool> preparing = Prepare();
  // Between two steps the thread serves other snapshots, and a cancellation is noticed.
  if (preparing.ok() && *preparing) return FillLater(response, std::move(done));
  absl::StatusOr<bool> last = preparing.ok() ? Fill(response) : preparing;
  if (!last.ok() && !absl::IsCancelled(last.status())) {
    KEEL_LOG_WARN("a snapshot for a client failed", {{"dir", dir_}, {"error", last.status()}});
    parts_->member->state->NoteIfDamage(last.status()).IgnoreError();
  }
  done(std::move(last));
}

absl::StatusOr<bool> SnapshotPager::Prepare() {
  if (sent_ > 0) return false;
  if (reader_ == nullptr) KEEL_RETURN_IF_ERROR(Begin());
  if (measuring_ != nullptr) {
    KEEL_ASSIGN_OR_RETURN(const bool more, measuring_->MeasureStep());
    if (more) return true;
    measuring_ = nullptr;
  }
  KEEL_LOG_INFO("sending a snapshot to a client",
                {{"bytes", reader_->total_bytes()}, {"format", format_ == SnapshotFormat::kEtcd ? "etcd" : "keel"}});
  return false;
}

absl::Status SnapshotPager::Begin() {
  absl::Status begun = parts_->member->state->Checkpoint(dir_).status();
  if (begun.ok()) begun = OpenReader();
  if (begun.ok()) return begun;
  std::error_code ignored;
  std::filesystem::remove_all(dir_, ignored);
  return begun;
}

absl::Status SnapshotPager::OpenReader() {
  if (format_ == SnapshotFormat::kKeel) {
    KEEL_ASSIGN_OR_RETURN(reader_, storage::SnapshotReader::Open(dir_, storage::CheckStateFile));
    return absl::OkStatus();
  }
  KEEL_ASSIGN_OR_RETURN(std::unique_ptr<storage::EtcdDatabase> database,
                        storage::EtcdDatabase::Open(dir_, parts_->member->families->private_prefixes()));
  const int tokens = parts_->member->state->auth()->settings().static_tokens_size();
  const size_t namespaces = parts_->member->state->namespaces()->all().size();
  if (tokens > 0 || namespaces > 0) {
    KEEL_LOG_WARN("a backup in etcd's format leaves out static tokens and namespaces; `keelctl snapshot save` keeps them", {{"tokens", tokens}, {"namespaces", namespaces}});
  }
  measuring_ = database.get();
  reader_ = std::move(database);
  return absl::OkStatus();
}

absl::StatusOr<bool> SnapshotPager::Fill(etcdserverpb::SnapshotResponse* piece) {
  piece->Clear();
  piece->set_version(kProtocolVersion);
  KEEL_ASSIGN_OR_RETURN(std::string bytes, reader_->Next(kPieceBytes));
  if (bytes.empty()) {
    piece->set_blob(digest_.Finish());
    return true;
  }
  digest_.Update(bytes);
  sent_ += bytes.size();
  piece->set_remaining_bytes(reader_->total_bytes() - sent_);
  piece->set_blob(std::move(bytes));
  return false;
}

}  // namespace keel::server
