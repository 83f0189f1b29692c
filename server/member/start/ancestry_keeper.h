#pragma once

// The log records a commit only with the next entry, so after a crash a member could take its last write for one that
// a leader may replace. The file APPLIED (storage/README.md) therefore has the newest term of the member's ancestry,
// and its marks.

#include <atomic>
#include <memory>
#include "base/job.h"
#include "server/member/bootstrap.h"
#include "server/member/start/hash_file.h"
#include "server/member/start/note_tip.h"

namespace keel::server {

// Returns what the directory's last run has left in APPLIED. That is empty if the file is missing or damaged.
absl::StatusOr<joining::Ancestry> ReadAppliedFile(const std::string& data_dir, const storage::MemberIdentity& identity);

// Stores a running member's ancestry, its running hash (hash_file.h) and its note's tip (note_tip.h) in the background,
// and repeats a write that fails. Thread-safe.
class AncestryKeeper {
 public:
  // `data` outlives it.
  AncestryKeeper(const Config& config, const Bootstrapped* data)
      : data_(*data), tip_(config, data->join_file->record().started_at()) {
    job_.Start(Job::kUntilWoken);
  }

  // As in LiveAncestry. It does not block.
  absl::Status NoteCommitted(raft::Index first, raft::EntryId last, std::span<const raft::Entry> entries);
  void Stop();

 private:
  // These three return the pause until the next step.
  absl::Duration Step();
  absl::Duration KeepHash();
  absl::Duration KeepAncestry();
  absl::Status Write(const joining::Ancestry::Term& newest);
  absl::Status MakeDurable();

  const Bootstrapped& data_;
  const NoteTipWriter tip_;
  std::atomic<bool> is_idle_{true};  // A commit must wake the job.

  // Only the job uses these.
  std::unique_ptr<storage::DiskFile> file_;
  raft::EntryId written_;
  raft::EntryId durable_;
  absl::Time next_sync_ = absl::InfinitePast();
  HashFileWriter hashes_{data_.data_dir->log_dir()};
  uint64_t hashed_index_ = 0;
  Job job_{"ancestry", [this] { return Step(); }};
};

}  // namespace keel::server
