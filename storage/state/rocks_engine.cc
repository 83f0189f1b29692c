#include "storage/state/rocks_engine.h"

#include <algorithm>
#include <atomic>
#include <cstdarg>
#include <cstdio>
#include <limits>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "base/log.h"
#include "base/status_macros.h"
#include "base/string_view.h"
#include "rocksdb/cache.h"
#include "rocksdb/db.h"
#include "rocksdb/env.h"
#include "rocksdb/experimental.h"
#include "rocksdb/filter_policy.h"
#include "rocksdb/listener.h"
#include "rocksdb/sst_file_manager.h"
#include "rocksdb/table.h"
#include "rocksdb/utilities/checkpoint.h"
#include "rocksdb/utilities/table_properties_collectors.h"
#include "rocksdb/write_batch.h"
#include "storage/state/encrypted_files.h"
#include "storage/state/manifest_tail.h"
#include "storage/state/rocks_open.h"
#include "storage/state/rocks_scrub.h"
#include "storage/state/state_files.h"

namespace keel::storage {
namespace {

constexpr char kHistName[] = "hist";
// What an iterator reads at once: that much too much at its end, and what fits into the processor's caches is cheaper
// to look at.
constexpr size_t kShortReadahead = 64u << 10;
constexpr size_t kLongReadahead = 256u << 10;
// Every release reads it, because each block names its compression.
constexpr rocksdb::CompressionType kHistCompression = rocksdb::kLZ4Compression;
// A file in which half of so many consecutive entries are removals is compacted at once.
constexpr size_t kRemovalWindow = 256;
// Reclaiming is deferred only while the disk has so much free space, and twice the size of the state beside it.
constexpr uint64_t kAmpleFreeBytes = 1u << 30;
constexpr uint64_t kTableBytes = 32u << 20;
// Of files that are made one. Looking for them costs RocksDB their number times that of all, with its mutex held.
constexpr size_t kMergedFilesMin = 8;
constexpr size_t kMergedFilesMax = 64;
// Of the disk, or half of what is free: a file that goes beyond the limit, a flush, and a segment of the log.
constexpr uint64_t kLeftByCompactions = 4 * kTableBytes;
// Beside what waits to be flushed: what comes to it meanwhile, and the log's next segment where there is little room.
constexpr uint64_t kLeftBesideFlush = 12u << 20;

rocksdb::Slice ToSlice(std::string_view s) { return {s.data(), s.size()}; }
std::string_view FromSlice(const rocksdb::Slice& s) { return {s.data(), s.size()}; }

// No write waits for compactions: one that finds no room on the disk would hold it up for good.
void NeverWait(rocksdb::ColumnFamilyOptions* cf) {
  cf->level0_slowdown_writes_trigger = cf->level0_stop_writes_trigger = std::numeric_limits<int>::max();
}

// Snapshots and backups hold table files, which members with RocksDB 7.8 must be able to read.
rocksdb::BlockBasedTableOptions PortableTableOptions() {
  rocksdb::BlockBasedTableOptions table;
  table.format_version = 5;
  table.checksum = rocksdb::kXXH3;
  return table;
}

rocksdb::ColumnFamilyOptions HistOptions(const StateOptions& options) {
  rocksdb::ColumnFamilyOptions cf;
  cf.write_buffer_size = options.write_buffer_bytes;
  cf.max_write_buffer_number = 3;
  cf.min_write_buffer_number_to_merge = 1;  // Atomic flush needs it; 7.8 does not enforce it.
  cf.level_compaction_dynamic_level_bytes = true;
  cf.target_file_size_base = kTableBytes;
  // Removals wait in level 0 while reclaiming is deferred.
  cf.level0_file_num_compaction_trigger = 12;
  NeverWait(&cf);
  // All levels have the same compression, because only then do files move down without being written again.
  cf.compression = kHistCompression;
  // A block holds one large value or a few small ones, so what values share is found only through a dictionary. Each
  // file samples its own from its first blocks. LZ4 then packs as tightly as zstd alone, with half the CPU.
  cf.compression_opts.max_dict_bytes = 8u << 10;
  cf.compression_opts.max_dict_buffer_bytes = 1u << 20;
  cf.force_consistency_checks = true;
  rocksdb::BlockBasedTableOptions table = PortableTableOptions();
  // A record that is read again comes from the value cache. Its block holds a dozen others, which nobody asked for, and
  // to look for it and to keep it costs nearly as much as to read it from the system's page cache.
  table.no_block_cache = true;
  // A cold read copies and checks a whole block, so small ones; an index of twice as many of them stays as small as it
  // was because each of its keys but every sixteenth is stored as what it adds to the one before.
  table.block_size = 4u << 10;
  table.index_block_restart_interval = 16;
  table.cache_index_and_filter_blocks = false;
  // A file with removals spans the older files. Its filter keeps the reads of their records out of it.
  table.filter_policy.reset(rocksdb::NewBloomFilterPolicy(10));
  cf.optimize_filters_for_hits = true;
  cf.table_factory.reset(rocksdb::NewBlockBasedTableFactory(table));
  return cf;
}

rocksdb::ColumnFamilyOptions MetaOptions() {
  rocksdb::ColumnFamilyOptions cf;
  cf.write_buffer_size = 4u << 20;
  NeverWait(&cf);
  cf.min_write_buffer_number_to_merge = 1;
  cf.compression = rocksdb::kNoCompression;
  cf.force_consistency_checks = true;
  rocksdb::BlockBasedTableOptions table = PortableTableOptions();
  table.block_cache = rocksdb::NewLRUCache(1u << 20);
  table.filter_policy.reset(rocksdb::NewBloomFilterPolicy(10));
  cf.table_factory.reset(rocksdb::NewBlockBasedTableFactory(table));
  return cf;
}

// RocksDB keeps no log file of its own: Debian's build ends the process with an assertion when it logs after a line
// that found no room on the disk. What matters the listener hears.
class WarningsToOurLog : public rocksdb::Logger {
 public:
  WarningsToOurLog() : Logger(rocksdb::WARN_LEVEL) {}
  using Logger::Logv;
  void Logv(rocksdb::InfoLogLevel level, const char* format, va_list arguments) override {
    if (level < rocksdb::WARN_LEVEL || level >= rocksdb::HEADER_LEVEL) return;
    char text[512];
    std::vsnprintf(text, sizeof(text), format, arguments);
    KEEL_LOG_DEBUG("a word from RocksDB", {{"text", std::string_view(text)}});
  }
};

rocksdb::DBOptions DatabaseOptions() {
  rocksdb::DBOptions db;
  db.env = EncryptedEnv();
  db.create_if_missing = true;
  db.create_missing_column_families = true;
  db.atomic_flush = true;
  db.max_background_jobs = 2;
  db.max_open_files = -1;
  db.allow_concurrent_memtable_write = false;
  db.enable_write_thread_adaptive_yield = false;
  db.avoid_flush_during_shutdown = false;
  db.bytes_per_sync = 1u << 20;
  db.stats_dump_period_sec = 0;
  db.stats_persist_period_sec = 0;
  db.skip_stats_update_on_db_open = true;
  db.manual_wal_flush = true;
  db.max_manifest_file_size = 16u << 20;
  db.paranoid_checks = true;
  db.max_bgerror_resume_count = 0;  // A background error is final: the process ends and replays its log.
  db.info_log = std::make_shared<WarningsToOurLog>();
  return db;
}

// Neighbours among the files of a level that are worth being one: none is more than half of them together. So a record
// is written again a dozen times at the most, and never out of a file that is large already. Together they have at most
// `bytes_max`, which is what the one file may take before they go.
std::vector<std::string> SmallNeighbours(const std::vector<rocksdb::SstFileMetaData>& files, uint64_t bytes_max) {
  for (size_t first = 0; first < files.size(); ++first) {
    std::vector<std::string> names;
    uint64_t bytes = 0;
    uint64_t largest = 0;
    for (size_t i = first; i < files.size() && names.size() < kMergedFilesMax; ++i) {
      names.push_back(files[i].name);
      bytes += files[i].size;
      largest = std::max<uint64_t>(largest, files[i].size);
      if (bytes > std::min(kTableBytes, bytes_max)) break;
      if (names.size() >= kMergedFilesMin && largest <= bytes / 2) return names;
    }
  }
  return {};
}

}  // namespace

absl::Status FromRocks(const rocksdb::Status& status, std::string_view what) {
  if (status.ok()) return absl::OkStatus();
  std::string text = absl::StrCat("state: ", ToAbsl(what), ": ", status.ToString());
  if (status.IsNotFound()) return absl::NotFoundError(text);
  if (status.IsCorruption()) return absl::DataLossError(text);
  if (status.IsNoSpace()) return absl::ResourceExhaustedError(text);
  if (status.IsIOError() && (text.find("lock hold by current process") != std::string::npos ||
                             text.find("While lock file") != std::string::npos)) {
    return absl::FailedPreconditionError(absl::StrCat(text, " (in use by another process)"));
  }
  if (status.IsInvalidArgument() || status.IsNotSupported()) return absl::FailedPreconditionError(text);
  return absl::InternalError(text);
}

namespace {

// How much of `free` bytes on the disk a compaction may take. The next flush must fit beside it, which writes
// `unflushed` bytes: one that finds no room takes the member's reserve.
uint64_t RoomToCompact(uint64_t free, uint64_t unflushed) {
  const uint64_t left = std::max(std::min(free / 2, kLeftByCompactions), unflushed + kLeftBesideFlush);
  return free - std::min(free, left);
}

uint64_t Unflushed(rocksdb::DB* db) {
  uint64_t bytes = 0;
  (void)db->GetAggregatedIntProperty(rocksdb::DB::Properties::kCurSizeAllMemTables, &bytes);
  return bytes;
}

// Whether this thread has RocksDB merge small files, which is a compaction that began without a word.
thread_local bool merges_files = false;

// Runs on RocksDB's threads, so it only leaves notes, and limits.
//
// A compaction must not fill the disk: what it wrote stays there for a second after it has failed, and a flush or the
// log that finds no room then takes the member's reserve. How much it will write nobody knows before; it ends with the
// file that reaches its limit. Then only those begin that surely fit, until a flush, which may have made it smaller.
class Listener : public rocksdb::EventListener {
 public:
  Listener(std::shared_ptr<FlushSignal> signal, std::shared_ptr<StateFiles> fs,
           std::shared_ptr<rocksdb::SstFileManager> files)
      : signal_(std::move(signal)), fs_(std::move(fs)), files_(std::move(files)) {}

  void OnFlushBegin(rocksdb::DB*, const rocksdb::FlushJobInfo&) override { is_flushing_.store(true); }

  void OnFlushCompleted(rocksdb::DB*, const rocksdb::FlushJobInfo&) override {
    flushed_.store(true);
    AllowCompactions();
    signal_->Notify();
    is_flushing_.store(false);
  }

  void OnTableFileCreationStarted(const rocksdb::TableFileCreationBriefInfo& info) override {
    if (info.reason == rocksdb::TableFileCreationReason::kCompaction) fs_->ExpectCompacted(info.file_path);
  }

  void OnCompactionBegin(rocksdb::DB* db, const rocksdb::CompactionJobInfo&) override {
    uint64_t free = 0;
    if (!db->GetEnv()->GetFreeSpace(db->GetName(), &free).ok()) return;
    files_->SetMaxAllowedSpaceUsage(files_->GetTotalSize() + RoomToCompact(free, Unflushed(db)));
  }

  void OnCompactionCompleted(rocksdb::DB*, const rocksdb::CompactionJobInfo& info) override {
    if (merges_files) return;  // Another one may be at work, and the limit is its.
    no_room_.store(info.status.IsNoSpace() || info.status.subcode() == rocksdb::Status::kSpaceLimit);
    if (no_room_) {
      KEEL_LOG_WARN("no room on the disk to compact", {{"error", info.status.ToString()}});
    } else {
      files_->SetMaxAllowedSpaceUsage(0);
    }
  }

  void OnBackgroundError(rocksdb::BackgroundErrorReason reason, rocksdb::Status* error) override {
    // A flush hears of the limit, too, and is done all the same.
    if (error->subcode() == rocksdb::Status::kSpaceLimit ||
        (reason == rocksdb::BackgroundErrorReason::kCompaction && error->IsNoSpace())) {
      // Nothing is lost. But an error that RocksDB keeps fails every flush.
      *error = rocksdb::Status::OK();
      return;
    }
    absl::MutexLock lock(&mu_);
    if (error_.ok()) error_ = FromRocks(*error, "background work failed");
    if (error->IsCorruption()) signal_->NoteIfDamage(error_).IgnoreError();
    failed_.store(true);
  }

  // Lifts the limit that a compaction without free space has left behind.
  void AllowCompactions() {
    if (no_room_.exchange(false)) files_->SetMaxAllowedSpaceUsage(0);
  }

  bool TakeFlushed() { return flushed_.exchange(false); }
  bool is_flushing() const { return is_flushing_.load(); }

  absl::Status error() const {
    if (!failed_.load()) return absl::OkStatus();
    absl::MutexLock lock(&mu_);
    return error_;
  }

 private:
  const std::shared_ptr<FlushSignal> signal_;
  const std::shared_ptr<StateFiles> fs_;
  const std::shared_ptr<rocksdb::SstFileManager> files_;
  std::atomic<bool> no_room_ = false;  // For the last compaction.
  std::atomic<bool> flushed_ = false;
  std::atomic<bool> is_flushing_ = false;  // RocksDB runs one flush at a time here.
  std::atomic<bool> failed_ = false;
  mutable absl::Mutex mu_;
  absl::Status error_ ABSL_GUARDED_BY(mu_);
};

class RocksBatch final : public EngineBatch {
 public:
  RocksBatch(rocksdb::ColumnFamilyHandle* meta, rocksdb::ColumnFamilyHandle* hist) : meta_(meta), hist_(hist) {}

  rocksdb::WriteBatch* writes() { return &writes_; }

 protected:
  void Put(Family family, std::string_view key, std::string_view head, std::string_view tail) override {
    rocksdb::Slice key_slice = ToSlice(key);
    rocksdb::Slice value_slices[2] = {ToSlice(head), ToSlice(tail)};
    KEEL_CHECK(
        writes_.Put(HandleOf(family), rocksdb::SliceParts(&key_slice, 1), rocksdb::SliceParts(value_slices, 2)).ok());
  }
  void Delete(Family family, std::string_view key) override {
    KEEL_CHECK(writes_.Delete(HandleOf(family), ToSlice(key)).ok());
  }

 private:
  rocksdb::ColumnFamilyHandle* HandleOf(Family family) const { return family == Family::kMeta ? meta_ : hist_; }

  rocksdb::ColumnFamilyHandle* const meta_;
  rocksdb::ColumnFamilyHandle* const hist_;
  // What some dozens of small changes take, so that they are not copied along as they grow.
  static constexpr size_t kUsualBytes = 24u << 10;
  rocksdb::WriteBatch writes_{kUsualBytes};
};

class RocksIterator final : public EngineIterator {
 public:
  RocksIterator(FlushSignal* signal, rocksdb::Iterator* it) : signal_(*signal), it_(it) {}
  // Of the records below `end`.
  RocksIterator(FlushSignal* signal, rocksdb::DB* db, rocksdb::ReadOptions options, rocksdb::ColumnFamilyHandle* family,
                ChangeId end)
      : signal_(*signal), end_(EncodeRecordKey(end)), end_slice_(end_) {
    options.iterate_upper_bound = &end_slice_;
    it_.reset(db->NewIterator(options, family));
  }

  void SeekToFirst() override { it_->SeekToFirst(); }
  void Seek(std::string_view key) override { it_->Seek(ToSlice(key)); }
  void SeekForPrev(std::string_view key) override { it_->SeekForPrev(ToSlice(key)); }
  void Next() override { it_->Next(); }
  bool Valid() const override { return it_->Valid(); }
  std::string_view key() const override { return FromSlice(it_->key()); }
  std::string_view value() const override { return FromSlice(it_->value()); }
  absl::Status status(std::string_view what) const override {
    return signal_.NoteIfDamage(FromRocks(it_->status(), what));
  }

 private:
  FlushSignal& signal_;
  const std::string end_;
  const rocksdb::Slice end_slice_;  // The iterator looks at it.
  std::unique_ptr<rocksdb::Iterator> it_;
};

class RocksSnapshot final : public EngineSnapshot {
 public:
  explicit RocksSnapshot(rocksdb::DB* db) : snapshot_(db) {}

  const rocksdb::Snapshot* get() const { return snapshot_.snapshot(); }

 private:
  mutable rocksdb::ManagedSnapshot snapshot_;
};

rocksdb::ReadOptions HistReadOptions() {
  rocksdb::ReadOptions options;
  options.ignore_range_deletions = true;  // There never is one.
  return options;
}

rocksdb::ReadOptions ScanOptions(size_t readahead_bytes) {
  rocksdb::ReadOptions options = HistReadOptions();
  options.readahead_size = readahead_bytes;
  return options;
}

class RocksEngine final : public Engine {
 public:
  static absl::StatusOr<std::unique_ptr<Engine>> Open(const std::string& dir, const StateOptions& options,
                                                      std::shared_ptr<FlushSignal> signal, Disk* disk);
  static absl::StatusOr<std::unique_ptr<const Engine>> OpenForReading(const std::string& dir);
  ~RocksEngine() override;

  absl::StatusOr<std::optional<std::string>> GetMeta(std::string_view key) const override;
  absl::StatusOr<std::optional<StatePoint>> DurablePoint() const override;
  absl::StatusOr<Record> GetRecord(ChangeId change) const override;
  absl::Status GetRecords(const std::vector<ChangeId>& changes, std::vector<Record>* records) const override;

  std::unique_ptr<EngineSnapshot> Snapshot() const override { return std::make_unique<RocksSnapshot>(db_.get()); }
  std::unique_ptr<EngineIterator> MetaIterator() const override {
    return std::make_unique<RocksIterator>(signal_.get(), db_->NewIterator(rocksdb::ReadOptions(), meta_));
  }
  std::unique_ptr<EngineIterator> HistIterator() const override {
    return std::make_unique<RocksIterator>(signal_.get(), db_->NewIterator(ScanOptions(kLongReadahead), hist_));
  }
  std::unique_ptr<EngineIterator> HistIteratorBelow(ChangeId end) const override {
    return std::make_unique<RocksIterator>(signal_.get(), db_.get(), ScanOptions(kShortReadahead), hist_, end);
  }
  std::unique_ptr<EngineIterator> HistIteratorAt(const EngineSnapshot& snapshot) const override {
    rocksdb::ReadOptions options = ScanOptions(kLongReadahead);
    options.snapshot = static_cast<const RocksSnapshot&>(snapshot).get();
    return std::make_unique<RocksIterator>(signal_.get(), db_->NewIterator(options, hist_));
  }

  std::unique_ptr<EngineBatch> NewBatch() const override { return std::make_unique<RocksBatch>(meta_, hist_); }
  absl::Status Write(EngineBatch* batch) override;
  absl::Status BackgroundError() const override { return listener_ == nullptr ? absl::OkStatus() : listener_->error(); }
  bool IsFlushing() const override { return listener_ != nullptr && listener_->is_flushing(); }

  absl::Status Flush() override;
  void DeferReclaiming(bool defers) override;
  // Reclaim() skips the lowest level that has files, so that must not be level 0.
  bool MayDeferReclaiming() const override { return HasFilesInLastLevel() && HasAmpleFreeSpace(); }
  bool OwesSpace() const override { return has_deferred_ && !HasAmpleFreeSpace(); }
  absl::Status Reclaim() override;
  absl::Status Checkpoint(const std::string& dir) override;
  absl::Status Scrub(const ScrubPace& pace) const override { return ScrubDatabase(db_.get(), pace); }
  absl::Status CheckFilesExist() const override { return storage::CheckFilesExist(db_.get()); }
  absl::Status RewriteTable(const std::string& path) override;
  void Abandon() override;

  int64_t AllocatedBytes() const override;
  bool TakeFlushed() override { return listener_->TakeFlushed(); }

 private:
  RocksEngine() = default;

  // Every flush leaves a file of the history, however little was written, and RocksDB merges only files that overlap.
  // Each one takes a file descriptor.
  void MergeSmallFiles();
  bool HasFilesInLastLevel() const;
  bool HasAmpleFreeSpace() const;

  std::unique_ptr<rocksdb::Env> env_;  // Outlives the database.
  std::shared_ptr<FlushSignal> signal_ = std::make_shared<FlushSignal>();
  std::shared_ptr<Listener> listener_;
  const std::shared_ptr<rocksdb::CompactOnDeletionCollectorFactory> dense_removals_ =
      rocksdb::NewCompactOnDeletionCollectorFactory(kRemovalWindow, kRemovalWindow / 2);
  std::atomic<bool> has_deferred_ = false;
  std::unique_ptr<rocksdb::DB> db_;
  rocksdb::ColumnFamilyHandle* meta_ = nullptr;  // Owned by handles_.
  rocksdb::ColumnFamilyHandle* hist_ = nullptr;
  std::vector<rocksdb::ColumnFamilyHandle*> handles_;
  rocksdb::WriteOptions write_options_;
};

absl::StatusOr<std::unique_ptr<Engine>> RocksEngine::Open(const std::string& dir, const StateOptions& options,
                                                          std::shared_ptr<FlushSignal> signal, Disk* disk) {
  std::unique_ptr<RocksEngine> engine(new RocksEngine());
  rocksdb::DBOptions db_options = DatabaseOptions();
  const auto files = std::make_shared<StateFiles>(disk);
  engine->env_ = rocksdb::NewCompositeEnv(files);
  db_options.env = engine->env_.get();
  db_options.sst_file_manager.reset(rocksdb::NewSstFileManager(db_options.env, files));
  if (signal != nullptr) engine->signal_ = std::move(signal);
  engine->listener_ = std::make_shared<Listener>(engine->signal_, files, db_options.sst_file_manager);
  db_options.listeners.push_back(engine->listener_);
  std::unique_ptr<rocksdb::DB> db;
  KEEL_RETURN_IF_ERROR(CheckManifestExists(dir));
  KEEL_ASSIGN_OR_RETURN(const std::optional<ManifestTail> tail, ManifestTail::Cut(dir));
  rocksdb::ColumnFamilyOptions hist = HistOptions(options);
  hist.table_properties_collector_factories.push_back(engine->dense_removals_);
  rocksdb::Status status =
      OpenRocksDb(RocksAccess::kReadWrite, db_options, dir,
                  {{rocksdb::kDefaultColumnFamilyName, MetaOptions()}, {kHistName, hist}}, &engine->handles_, &db);
  if (tail.has_value()) {
    if (!status.ok()) KEEL_RETURN_IF_ERROR(tail->Restore());
    KEEL_LOG_INFO("cut an unfinished write off the database's manifest",
                  {{"path", tail->path()}, {"offset", tail->offset()}, {"bytes", tail->bytes()}});
  }
  if (!status.ok()) return FromOwnFiles(status, absl::StrCat("cannot open ", dir));
  engine->db_ = std::move(db);
  engine->meta_ = engine->handles_[0];
  engine->hist_ = engine->handles_[1];
  engine->write_options_.disableWAL = true;
  engine->has_deferred_ = engine->HasFilesInLastLevel();
  return engine;
}

absl::StatusOr<std::unique_ptr<const Engine>> RocksEngine::OpenForReading(const std::string& dir) {
  std::unique_ptr<RocksEngine> engine(new RocksEngine());
  rocksdb::DBOptions options = DatabaseOptions();
  options.create_if_missing = false;
  options.max_open_files = 32;  // Each open file has its index in memory.
  std::unique_ptr<rocksdb::DB> db;
  const rocksdb::Status status =
      OpenRocksDb(RocksAccess::kReadOnly, options, dir,
                  {{rocksdb::kDefaultColumnFamilyName, MetaOptions()}, {kHistName, HistOptions(StateOptions())}},
                  &engine->handles_, &db);
  if (!status.ok()) return FromRocks(status, absl::StrCat("cannot read ", dir));
  engine->db_ = std::move(db);
  engine->meta_ = engine->handles_[0];
  engine->hist_ = engine->handles_[1];
  return engine;
}

RocksEngine::~RocksEngine() {
  if (db_ == nullptr) return;
  for (rocksdb::ColumnFamilyHandle* handle : handles_) db_->DestroyColumnFamilyHandle(handle);
  db_->Close();
}

absl::StatusOr<std::optional<std::string>> RocksEngine::GetMeta(std::string_view key) const {
  std::string value;
  rocksdb::Status status = db_->Get(rocksdb::ReadOptions(), meta_, ToSlice(key), &value);
  if (status.IsNotFound()) return std::nullopt;
  if (!status.ok()) return signal_->NoteIfDamage(FromRocks(status, "read of meta"));
  return value;
}

absl::StatusOr<std::optional<StatePoint>> RocksEngine::DurablePoint() const {
  rocksdb::ReadOptions options;
  options.read_tier = rocksdb::kPersistedTier;
  std::string value;
  rocksdb::Status status = db_->Get(options, meta_, ToSlice(kPointKey), &value);
  if (status.IsNotFound()) return std::nullopt;
  if (!status.ok()) return signal_->NoteIfDamage(FromRocks(status, "read of the durable point"));
  KEEL_ASSIGN_OR_RETURN(StatePoint point, ParsePoint(value, "the durable point"));
  return point;
}

absl::StatusOr<Record> RocksEngine::GetRecord(ChangeId change) const {
  rocksdb::PinnableSlice stored;
  rocksdb::Status status = db_->Get(HistReadOptions(), hist_, EncodeStoredKey(change), &stored);
  if (!status.ok()) {
    return signal_->NoteIfDamage(FromRocks(status, ReadOf(change)));
  }
  return ParseRecord(change, FromSlice(stored));
}

absl::Status RocksEngine::GetRecords(const std::vector<ChangeId>& changes, std::vector<Record>* records) const {
  std::vector<std::string> keys;
  keys.reserve(changes.size());
  for (ChangeId change : changes) keys.push_back(EncodeStoredKey(change));
  std::vector<rocksdb::Slice> slices(keys.begin(), keys.end());
  std::vector<rocksdb::PinnableSlice> values(changes.size());
  std::vector<rocksdb::Status> statuses(changes.size());
  db_->MultiGet(HistReadOptions(), hist_, changes.size(), slices.data(), values.data(), statuses.data());
  records->clear();
  records->reserve(changes.size());
  for (size_t i = 0; i < changes.size(); ++i) {
    if (!statuses[i].ok()) {
      return signal_->NoteIfDamage(FromRocks(statuses[i], ReadOf(changes[i])));
    }
    KEEL_ASSIGN_OR_RETURN(Record record, ParseRecord(changes[i], FromSlice(values[i])));
    records->push_back(std::move(record));
  }
  return absl::OkStatus();
}

absl::Status RocksEngine::Write(EngineBatch* batch) {
  KEEL_RETURN_IF_ERROR(listener_->error());
  batch->FinishRun();
  return FromRocks(db_->Write(write_options_, static_cast<RocksBatch*>(batch)->writes()), "write");
}

absl::Status RocksEngine::Flush() {
  KEEL_RETURN_IF_ERROR(listener_->error());
  KEEL_RETURN_IF_ERROR(FromRocks(db_->Flush(rocksdb::FlushOptions(), handles_), "flush"));
  MergeSmallFiles();
  return absl::OkStatus();
}

bool RocksEngine::HasFilesInLastLevel() const {
  const std::string property =
      absl::StrCat(rocksdb::DB::Properties::kNumFilesAtLevelPrefix, db_->NumberLevels(hist_) - 1);
  std::string files;
  return db_->GetProperty(hist_, property, &files) && files != "0";
}

bool RocksEngine::HasAmpleFreeSpace() const {
  uint64_t free = 0;
  return env_->GetFreeSpace(db_->GetName(), &free).ok() &&
         free >= kAmpleFreeBytes + 2 * static_cast<uint64_t>(AllocatedBytes());
}

void RocksEngine::DeferReclaiming(bool defers) {
  dense_removals_->SetWindowSize(defers ? 0 : kRemovalWindow);
  if (defers) has_deferred_ = true;
}

absl::Status RocksEngine::Reclaim() {
  if (!has_deferred_.exchange(false)) return absl::OkStatus();
  return FromRocks(rocksdb::experimental::SuggestCompactRange(db_.get(), hist_, nullptr, nullptr),
                   "reclaiming of space");
}

void RocksEngine::MergeSmallFiles() {
  rocksdb::ColumnFamilyMetaData hist;
  db_->GetColumnFamilyMetaData(hist_, &hist);
  rocksdb::CompactionOptions options;
  options.compression = kHistCompression;
  for (const rocksdb::LevelMetaData& level : hist.levels) {
    if (level.level == 0) continue;  // They are on their way down.
    uint64_t free = 0;
    if (!env_->GetFreeSpace(db_->GetName(), &free).ok()) return;
    // The listener's limit is set when a compaction begins, which RocksDB says of its own only. Here it is known before
    // how much will be written.
    const std::vector<std::string> files = SmallNeighbours(level.files, RoomToCompact(free, Unflushed(db_.get())));
    if (files.empty()) continue;
    merges_files = true;
    // When it fails, as it does while RocksDB compacts the same files, the next flush tries again. What else is wrong
    // the listener hears.
    (void)db_->CompactFiles(options, hist_, files, level.level);
    merges_files = false;
  }
}

absl::Status RocksEngine::Checkpoint(const std::string& dir) {
  KEEL_RETURN_IF_ERROR(CheckFilesExist());  // A flush into a deleted directory would stop the database for good.
  MergeSmallFiles();  // It flushes by itself.
  rocksdb::Checkpoint* raw = nullptr;
  rocksdb::Status status = rocksdb::Checkpoint::Create(db_.get(), &raw);
  if (!status.ok()) return FromRocks(status, "checkpoint");
  std::unique_ptr<rocksdb::Checkpoint> checkpoint(raw);
  // 0: flush first, whatever the size of the log that we do not have.
  status = checkpoint->CreateCheckpoint(dir, 0);
  if (!status.ok()) KEEL_RETURN_IF_ERROR(CheckFilesExist());
  return FromRocks(status, absl::StrCat("checkpoint to ", dir));
}

absl::Status RocksEngine::RewriteTable(const std::string& path) {
  std::vector<rocksdb::LiveFileMetaData> tables;
  db_->GetLiveFilesMetaData(&tables);
  const auto table = std::ranges::find(tables, path, [this](const auto& file) { return db_->GetName() + file.name; });
  if (table == tables.end()) return absl::NotFoundError(absl::StrCat("state: ", path, " is not in use"));
  uint64_t free = 0;
  if (env_->GetFreeSpace(db_->GetName(), &free).ok() && RoomToCompact(free, Unflushed(db_.get())) < table->size) {
    return absl::ResourceExhaustedError(absl::StrCat("the disk has too little free space to rewrite ", path));
  }
  listener_->AllowCompactions();
  rocksdb::CompactRangeOptions options;
  options.exclusive_manual_compaction = false;
  options.bottommost_level_compaction = rocksdb::BottommostLevelCompaction::kForceOptimized;
  const rocksdb::Slice first(table->smallestkey);
  const rocksdb::Slice last(table->largestkey);
  return FromRocks(db_->CompactRange(options, table->column_family_name == kHistName ? hist_ : meta_, &first, &last),
                   absl::StrCat("rewrite of ", path));
}

void RocksEngine::Abandon() {
  // A database that refuses only closes more slowly.
  (void)db_->SetDBOptions({{"avoid_flush_during_shutdown", "true"}});
}

int64_t RocksEngine::AllocatedBytes() const {
  int64_t total = 0;
  for (rocksdb::ColumnFamilyHandle* handle : handles_) {
    uint64_t bytes = 0;
    if (db_->GetIntProperty(handle, rocksdb::DB::Properties::kTotalSstFilesSize, &bytes)) {
      total += static_cast<int64_t>(bytes);
    }
    if (db_->GetIntProperty(handle, rocksdb::DB::Properties::kCurSizeAllMemTables, &bytes)) {
      total += static_cast<int64_t>(bytes);
    }
  }
  return total;
}

}  // namespace

absl::StatusOr<std::unique_ptr<Engine>> OpenRocksEngine(const std::string& dir, const StateOptions& options,
                                                        std::shared_ptr<FlushSignal> signal, Disk* disk) {
  return RocksEngine::Open(dir, options, std::move(signal), disk);
}

absl::StatusOr<std::unique_ptr<const Engine>> OpenRocksEngineForReading(const std::string& dir) {
  return RocksEngine::OpenForReading(dir);
}

absl::StatusOr<std::optional<std::string>> ReadRocksMeta(const std::string& dir, std::string_view key) {
  rocksdb::DBOptions options = DatabaseOptions();
  options.create_if_missing = false;
  std::vector<rocksdb::ColumnFamilyHandle*> handles;
  std::unique_ptr<rocksdb::DB> db;
  rocksdb::Status status = OpenRocksDb(RocksAccess::kReadOnly, options, dir,
                                       {{rocksdb::kDefaultColumnFamilyName, MetaOptions()}}, &handles, &db);
  if (!status.ok()) return FromOwnFiles(status, absl::StrCat("cannot read ", dir));
  std::string value;
  status = db->Get(rocksdb::ReadOptions(), handles[0], ToSlice(key), &value);
  db->DestroyColumnFamilyHandle(handles[0]);
  if (status.IsNotFound()) return std::nullopt;
  if (!status.ok()) return FromRocks(status, absl::StrCat("read of '", ToAbsl(key), "' in ", dir));
  return value;
}

absl::StatusOr<StatePoint> ReadRocksPoint(const std::string& dir) {
  KEEL_ASSIGN_OR_RETURN(const std::optional<std::string> value, ReadRocksMeta(dir, kPointKey));
  if (!value.has_value()) return absl::NotFoundError(absl::StrCat("state: ", dir, " has no applied position"));
  return ParsePoint(*value, dir);
}

}  // namespace keel::storage
