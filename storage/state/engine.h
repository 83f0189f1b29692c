#pragma once

// The database of one generation of the state: two ordered families of byte strings (`hist` for the history, `meta` for
// the rest), written in atomic batches without a log of their own. A crash comes back to exactly some earlier batch; a
// flush says which batch at least. RocksDB is one (rocks_engine.h), memory is the other (memory_medium.h).

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/synchronization/mutex.h"
#include "storage/disk.h"
#include "storage/state/meta_codec.h"
#include "storage/state/record.h"
#include "storage/state/record_run.h"

namespace keel::storage {

// What an engine's own threads have to tell. Shared by the generations of a store; takes no lock that anyone holds
// around a write. Thread-safe.
class FlushSignal {
 public:
  void SetListener(std::function<void()> listener);
  void Notify();

  // Returns `status`, and keeps the first one that shows damaged or unreadable files.
  absl::Status NoteIfDamage(absl::Status status);
  absl::Status damage() const;

 private:
  absl::Mutex mu_;
  std::function<void()> listener_ ABSL_GUARDED_BY(mu_);
  mutable absl::Mutex damage_mu_;
  absl::Status damage_ ABSL_GUARDED_BY(damage_mu_);
};

// One change of a batch, for engines that hold changes in memory.
struct EngineChange {
  bool is_meta = false;
  std::string key;
  std::optional<std::string> value;  // nullopt: a deletion.

  size_t bytes() const { return key.size() + (value.has_value() ? value->size() : 0); }
};

// Changes that are written together. Of two changes of one key the later counts. Owned by one thread.
class EngineBatch {
 public:
  virtual ~EngineBatch() = default;

  // REQUIRES: ascending. Returns the change with its place.
  ChangeId AddRecord(ChangeId change, const Record& record);
  // Removes a record that takes `stored_bytes` (StoredBytes()). True: it is only marked, since it shares a run with
  // others, and leaves its bytes to the next sweep. REQUIRES: its place is known, or it lies by itself.
  bool DeleteRecord(ChangeId change, uint32_t stored_bytes);
  // For the sweep: what is stored under a key of `hist`.
  void PutStored(std::string_view key, std::string_view value) { Put(Family::kHist, key, value, {}); }
  void DeleteStored(std::string_view key) { Delete(Family::kHist, key); }
  void PutMeta(std::string_view key, std::string_view value) { Put(Family::kMeta, key, value, {}); }
  void DeleteMeta(std::string_view key) { Delete(Family::kMeta, key); }
  void Add(const EngineChange& change);

  // For the engine, before it takes what was collected.
  void FinishRun();

 protected:
  enum class Family { kMeta, kHist };

  // The value is `head` and then `tail`.
  virtual void Put(Family family, std::string_view key, std::string_view head, std::string_view tail) = 0;
  virtual void Delete(Family family, std::string_view key) = 0;

 private:
  RunBuilder run_;  // What was added last.
};

// In key order, over one moment of the database, which it pins: keep it short. Starts nowhere; Seek() first. Owned by
// one thread; the engine outlives it.
class EngineIterator {
 public:
  virtual ~EngineIterator() = default;

  virtual void SeekToFirst() = 0;
  virtual void Seek(std::string_view key) = 0;
  // To the last key that is not behind `key`.
  virtual void SeekForPrev(std::string_view key) = 0;
  // REQUIRES: Valid(), as all below but status().
  virtual void Next() = 0;
  virtual bool Valid() const = 0;
  // Both valid until the next move.
  virtual std::string_view key() const = 0;
  virtual std::string_view value() const = 0;
  // Why it ended, when not at the end. `what` says what was being done.
  virtual absl::Status status(std::string_view what) const = 0;
};

// A moment of the database; keeps what it shows. The engine outlives it.
class EngineSnapshot {
 public:
  virtual ~EngineSnapshot() = default;
};

// Thread-safe. Errors: kNotFound; kDataLoss for damage; kResourceExhausted for a full disk; kInternal else.
class Engine {
 public:
  virtual ~Engine() = default;

  // nullopt when absent.
  virtual absl::StatusOr<std::optional<std::string>> GetMeta(std::string_view key) const = 0;
  // The point as a crash now would find it; nullopt when nothing was ever flushed.
  virtual absl::StatusOr<std::optional<StatePoint>> DurablePoint() const = 0;
  // Of a change whose place is known, or that lies by itself. kNotFound when compaction has swept it away, kDataLoss
  // when damaged.
  virtual absl::StatusOr<Record> GetRecord(ChangeId change) const = 0;
  // In the order of `changes`; kNotFound when any is missing.
  virtual absl::Status GetRecords(const std::vector<ChangeId>& changes, std::vector<Record>* records) const = 0;

  virtual std::unique_ptr<EngineSnapshot> Snapshot() const = 0;
  // As of now, or as of a snapshot of this engine, which outlives the iterator.
  virtual std::unique_ptr<EngineIterator> MetaIterator() const = 0;
  virtual std::unique_ptr<EngineIterator> HistIterator() const = 0;
  // For a short piece of it, which is read in smaller steps, and without a look at what is stored of later changes.
  // From `end` on it may show records or not.
  virtual std::unique_ptr<EngineIterator> HistIteratorBelow(ChangeId end) const = 0;
  virtual std::unique_ptr<EngineIterator> HistIteratorAt(const EngineSnapshot& snapshot) const = 0;

  virtual std::unique_ptr<EngineBatch> NewBatch() const = 0;
  // Atomic; the batch, which NewBatch() of this engine made, is spent. Not OK as well when background work has failed
  // since the start: what is written then may never become durable.
  virtual absl::Status Write(EngineBatch* batch) = 0;
  // The first failure of background work, or OK.
  virtual absl::Status BackgroundError() const { return absl::OkStatus(); }
  // While a flush runs, a write may have to wait for the disk.
  virtual bool IsFlushing() const { return false; }

  // Everything written before becomes durable, as one; blocks.
  virtual absl::Status Flush() = 0;
  // The space of removed records returns when the files that hold them are written anew. An engine does that after
  // each flush, unless it is told to defer it.
  virtual void DeferReclaiming(bool /*defers*/) {}
  // False while the disk may need that space.
  virtual bool MayDeferReclaiming() const { return false; }
  // True if the disk needs space that may have been deferred, also by an earlier process. Reclaim() ends that.
  virtual bool OwesSpace() const { return false; }
  // Reclaims in the background the space of all removals that have been flushed.
  virtual absl::Status Reclaim() { return absl::OkStatus(); }
  // `dir` must not exist. Includes everything written before the call.
  virtual absl::Status Checkpoint(const std::string& dir) = 0;
  // Reads the files from the device and checks them. An engine without files has nothing to do.
  virtual absl::Status Scrub(const ScrubPace& /*pace*/) const { return absl::OkStatus(); }
  virtual absl::Status CheckFilesExist() const { return absl::OkStatus(); }
  // See StateStore::RewriteTable().
  virtual absl::Status RewriteTable(const std::string& path) { return absl::NotFoundError(path); }
  // The database will be removed: what is not durable yet need not become so when it closes.
  virtual void Abandon() = 0;

  // Bytes on disk, and in memory on the way there.
  virtual int64_t AllocatedBytes() const = 0;
  // True once after each completed flush.
  virtual bool TakeFlushed() = 0;
};

Record ToRecord(const RecordView& view);
// For engines: the record of `change` in what is stored under EncodeStoredKey(change). Errors as GetRecord().
absl::StatusOr<Record> ParseRecord(ChangeId change, std::string_view stored);
// "read of change 7.0"
std::string ReadOf(ChangeId change);
// The point that is stored as `stored`. kDataLoss, which names `place`, when damaged.
absl::StatusOr<StatePoint> ParsePoint(std::string_view stored, std::string_view place);

}  // namespace keel::storage
