#pragma once

// The log records a commit only with the next entry, so after a crash a member could take its last write for one that
// a leader may replace. The file APPLIED (storage/README.md) therefore has the newest term of the member's ancestry.
// It also has a recent running hash, with which a restore from the log can check its result.

#include <atomic>
#include <memory>
#include <optional>
#include "base/job.h"
#include "server/member/bootstrap.h"

namespace keel::server {

// Returns what the directory's last run has left in APPLIED. That is empty if the file is missing or damaged.
absl::StatusOr<joining::Ancestry> ReadAppliedFile(const std::string& data_dir, const storage::MemberIdentity& identity);

// Returns the running hash that APPLIED has from any run of the directory, or nullopt if it has none that can be read.
std::optional<storage::HashSample> ReadAppliedHash(const std::string& data_dir, uint64_t directory_id);

// Stores a running member's ancestry in the background, and repeats a write that fails. Thread-safe.
class AncestryKeeper {
 public:
  // `data` outlives it.
  explicit AncestryKeeper(const Bootstrapped* data) : data_(*data) { job_.Start(Job::kUntilWoken); }

  // As in LiveAncestry. It does not block.
  void NoteCommitted(raft::Index first, raft::EntryId last);
  void Stop();

 private:
  absl::Duration Step();
  absl::Status Write(const joining::Ancestry::Term& newest);
  absl::Status MakeDurable();

  const Bootstrapped& data_;
  std::atomic<bool> is_idle_{true};  // A commit must wake the job.

  // Only the job uses these.
  std::unique_ptr<storage::DiskFile> file_;
  raft::EntryId written_;
  raft::EntryId durable_;
  absl::Time next_sync_ = absl::InfinitePast();
  Job job_{"ancestry", [this] { return Step(); }};
};

}  // namespace keel::server
