#include "storage/state/coalescing_engine.h"

#include <algorithm>
#include <atomic>
#include <limits>
#include <map>
#include <mutex>
#include <utility>

#include "absl/container/inlined_vector.h"
#include "base/status_macros.h"

namespace keel::storage {
namespace {

// Holds its changes while they are small, and moves them into a batch of the inner engine when they outgrow the buffer.
class CoalescingBatch final : public EngineBatch {
 public:
  using Changes = absl::InlinedVector<EngineChange, 4>;

  explicit CoalescingBatch(const Engine* inner) : inner_(*inner) {}

  EngineBatch* large() const { return large_.get(); }
  Changes& changes() { return changes_; }

 private:
  void Put(Family family, std::string_view key, std::string_view head, std::string_view tail) override {
    if (!tail.empty()) return Put(family, key, std::string(head).append(tail), {});
    const bool is_meta = family == Family::kMeta;
    if (Outgrows(key.size() + head.size())) return is_meta ? large_->PutMeta(key, head) : large_->PutStored(key, head);
    changes_.push_back({is_meta, std::string(key), std::string(head)});
  }

  void Delete(Family family, std::string_view key) override {
    EngineChange change{family == Family::kMeta, std::string(key), std::nullopt};
    if (Outgrows(key.size())) return large_->Add(change);
    changes_.push_back(std::move(change));
  }

  bool Outgrows(size_t more_bytes) {
    bytes_ += more_bytes;
    if (bytes_ >= kCoalescedBytes && large_ == nullptr) {
      large_ = inner_.NewBatch();
      for (const EngineChange& change : std::exchange(changes_, {})) large_->Add(change);
    }
    return large_ != nullptr;
  }

  const Engine& inner_;
  size_t bytes_ = 0;
  Changes changes_;
  std::unique_ptr<EngineBatch> large_;
};

class FailedIterator final : public EngineIterator {
 public:
  explicit FailedIterator(absl::Status error) : error_(std::move(error)) {}

  void SeekToFirst() override {}
  void Seek(std::string_view /*key*/) override {}
  void SeekForPrev(std::string_view /*key*/) override {}
  void Next() override {}
  bool Valid() const override { return false; }
  std::string_view key() const override { return {}; }
  std::string_view value() const override { return {}; }
  absl::Status status(std::string_view /*what*/) const override { return error_; }

 private:
  const absl::Status error_;
};

class CoalescingEngine final : public Engine {
 public:
  explicit CoalescingEngine(std::unique_ptr<Engine> inner) : inner_(std::move(inner)) {}
  // After an error the next start replays the lost batches from the Raft log, as after a crash.
  ~CoalescingEngine() override { Drain().IgnoreError(); }

  absl::StatusOr<std::optional<std::string>> GetMeta(std::string_view key) const override {
    KEEL_RETURN_IF_ERROR(Drain());
    return inner_->GetMeta(key);
  }
  absl::StatusOr<std::optional<StatePoint>> DurablePoint() const override { return inner_->DurablePoint(); }
  absl::StatusOr<Record> GetRecord(ChangeId change) const override {
    KEEL_RETURN_IF_ERROR(DrainFor(change));
    return inner_->GetRecord(change);
  }
  absl::Status GetRecords(const std::vector<ChangeId>& changes, std::vector<Record>* records) const override {
    for (const ChangeId change : changes) KEEL_RETURN_IF_ERROR(DrainFor(change));
    return inner_->GetRecords(changes, records);
  }

  std::unique_ptr<EngineSnapshot> Snapshot() const override {
    Drain().IgnoreError();  // HistIteratorAt() reports the error.
    return inner_->Snapshot();
  }
  std::unique_ptr<EngineIterator> MetaIterator() const override {
    const absl::Status drained = Drain();
    return drained.ok() ? inner_->MetaIterator() : std::make_unique<FailedIterator>(drained);
  }
  std::unique_ptr<EngineIterator> HistIterator() const override {
    const absl::Status drained = Drain();
    return drained.ok() ? inner_->HistIterator() : std::make_unique<FailedIterator>(drained);
  }
  std::unique_ptr<EngineIterator> HistIteratorBelow(ChangeId end) const override {
    const absl::Status drained = DrainFor(end);
    return drained.ok() ? inner_->HistIteratorBelow(end) : std::make_unique<FailedIterator>(drained);
  }
  std::unique_ptr<EngineIterator> HistIteratorAt(const EngineSnapshot& snapshot) const override {
    const std::lock_guard<std::mutex> lock(mu_);
    return error_.ok() ? inner_->HistIteratorAt(snapshot) : std::make_unique<FailedIterator>(error_);
  }

  std::unique_ptr<EngineBatch> NewBatch() const override { return std::make_unique<CoalescingBatch>(inner_.get()); }

  absl::Status Write(EngineBatch* batch) override {
    KEEL_RETURN_IF_ERROR(BackgroundError());
    auto& own = static_cast<CoalescingBatch&>(*batch);
    own.FinishRun();
    if (own.large() != nullptr) {
      KEEL_RETURN_IF_ERROR(Drain());
      return inner_->Write(own.large());
    }
    const std::lock_guard<std::mutex> lock(mu_);
    KEEL_RETURN_IF_ERROR(error_);
    for (EngineChange& change : own.changes()) Buffer(std::move(change));
    return bytes_ < kCoalescedBytes ? absl::OkStatus() : WriteBuffer();
  }
  absl::Status BackgroundError() const override { return inner_->BackgroundError(); }
  bool IsFlushing() const override { return inner_->IsFlushing(); }

  absl::Status Flush() override {
    KEEL_RETURN_IF_ERROR(Drain());
    return inner_->Flush();
  }
  absl::Status Checkpoint(const std::string& dir) override {
    KEEL_RETURN_IF_ERROR(Drain());
    return inner_->Checkpoint(dir);
  }
  absl::Status Scrub(const ScrubPace& pace) const override { return inner_->Scrub(pace); }
  void Abandon() override { inner_->Abandon(); }

  int64_t AllocatedBytes() const override { return inner_->AllocatedBytes() + static_cast<int64_t>(bytes_); }
  bool TakeFlushed() override { return inner_->TakeFlushed(); }

 private:
  static constexpr int64_t kNoRevision = std::numeric_limits<int64_t>::max();

  // REQUIRES: mu_.
  void Buffer(EngineChange change) {
    bytes_ += change.bytes();
    if (change.is_meta) {
      const auto [slot, is_new] = meta_slots_.try_emplace(change.key, changes_.size());
      if (!is_new) {
        changes_[slot->second] = std::move(change);
        return;
      }
    } else {
      const std::optional<StoredKey> key = DecodeStoredKey(change.key);
      first_revision_ = std::min(first_revision_.load(), key.has_value() ? key->change.revision.value() : 0);
    }
    changes_.push_back(std::move(change));
  }

  // Reads of older records take no lock, and so never wait for a write.
  absl::Status DrainFor(ChangeId change) const {
    return change.revision.value() < first_revision_ ? absl::OkStatus() : Drain();
  }

  absl::Status Drain() const {
    const std::lock_guard<std::mutex> lock(mu_);
    return WriteBuffer();
  }

  // REQUIRES: mu_.
  absl::Status WriteBuffer() const {
    if (changes_.empty() || !error_.ok()) return error_;
    const std::unique_ptr<EngineBatch> batch = inner_->NewBatch();
    for (const EngineChange& change : changes_) batch->Add(change);
    error_ = inner_->Write(batch.get());
    KEEL_RETURN_IF_ERROR(error_);
    changes_.clear();
    meta_slots_.clear();
    bytes_ = 0;
    first_revision_ = kNoRevision;
    return absl::OkStatus();
  }

  const std::unique_ptr<Engine> inner_;

  mutable std::mutex mu_;  // Guards everything below; the atomics may be read without it.
  mutable std::vector<EngineChange> changes_;
  mutable std::map<std::string, size_t> meta_slots_;           // Where each meta key is in `changes_`.
  mutable std::atomic<size_t> bytes_ = 0;                      // Replaced changes included.
  mutable std::atomic<int64_t> first_revision_ = kNoRevision;  // The lowest among the buffered history keys.
  mutable absl::Status error_;
};

}  // namespace

std::unique_ptr<Engine> CoalesceWrites(std::unique_ptr<Engine> inner) {
  return std::make_unique<CoalescingEngine>(std::move(inner));
}

}  // namespace keel::storage
