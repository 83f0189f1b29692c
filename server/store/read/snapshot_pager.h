#pragma once

// A member's state in pieces: what Maintenance/Snapshot sends (docs/protocol.md, "Maintenance"). The bytes are a
// checkpoint in one of two formats, then, in a piece of its own, their SHA-256.

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "base/sha256.h"
#include "proto/etcdserver_maintenance.pb.h"
#include "server/store/handlers.h"
#include "server/store/store_parts.h"
#include "storage/snapshot/snapshot_stream.h"

namespace keel::storage {
class EtcdDatabase;
}  // namespace keel::storage

namespace keel::server {

// Counts what is running. Thread-safe.
struct SnapshotSlots {
  std::atomic<int> running{0};
  std::atomic<uint64_t> made{0};  // Names the checkpoints.
};

// Owned by one call. Holds one piece in memory. The checkpoint is hard links in the member's scratch directory, made
// with the first piece and removed with this object; until then the files it names take space even after compaction.
class SnapshotPager : public std::enable_shared_from_this<SnapshotPager> {
 public:
  static constexpr size_t kPieceBytes = 32 << 10;
  static constexpr int kRunningMax = 4;  // On one member.

  // `parts` outlives it. kResourceExhausted: kRunningMax are running; kFailedPrecondition: the member has no place for
  // a checkpoint.
  static absl::StatusOr<std::shared_ptr<SnapshotPager>> Create(const StoreParts* parts, Caller caller,
                                                               SnapshotFormat format,
                                                               std::shared_ptr<SnapshotSlots> slots);
  ~SnapshotPager();
  SnapshotPager(const SnapshotPager&) = delete;
  SnapshotPager& operator=(const SnapshotPager&) = delete;

  // Fills the next piece on the snapshot thread; `done` gets whether it is the last one. At most one at a time; not
  // after the last or an error. `response` lives until then.
  using PieceDone = absl::AnyInvocable<void(absl::StatusOr<bool>)>;
  void Next(etcdserverpb::SnapshotResponse* response, PieceDone done);

 private:
  SnapshotPager(const StoreParts* parts, Caller caller, SnapshotFormat format, std::shared_ptr<SnapshotSlots> slots,
                std::string dir)
      : parts_(parts), caller_(std::move(caller)), format_(format), slots_(std::move(slots)), dir_(std::move(dir)) {}

  void FillLater(etcdserverpb::SnapshotResponse* response, PieceDone done);
  void FillAndTell(etcdserverpb::SnapshotResponse* response, PieceDone done);
  // One step of what comes before the first piece. True: more to do.
  absl::StatusOr<bool> Prepare();
  absl::Status Begin();
  absl::Status OpenReader();
  absl::StatusOr<bool> Fill(etcdserverpb::SnapshotResponse* piece);

  const StoreParts* const parts_;
  const Caller caller_;
  const SnapshotFormat format_;
  const std::shared_ptr<SnapshotSlots> slots_;
  const std::string dir_;

  std::unique_ptr<storage::SnapshotReader> reader_;  // Null before the first piece.
  storage::EtcdDatabase* measuring_ = nullptr;       // The reader, until its length is known.
  uint64_t sent_ = 0;
  Sha256 digest_;
};

}  // namespace keel::server
