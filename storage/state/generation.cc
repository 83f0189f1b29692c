#include "storage/state/generation.h"

#include <algorithm>
#include <future>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "base/log.h"
#include "base/status_macros.h"
#include "base/string_view.h"
#include "storage/state/history_replay.h"
#include "storage/state/record_cursor.h"
#include "storage/state/state_format.h"

namespace keel::storage {
namespace {

absl::Status Damaged(const std::string& dir, std::string_view what) {
  return absl::DataLossError(absl::StrCat("state: ", dir, ": ", ToAbsl(what)));
}

}  // namespace

Generation::Generation(std::string dir, std::shared_ptr<StateMedium> medium, const StateOptions& options)
    : dir_(std::move(dir)),
      medium_(std::move(medium)),
      sweep_(std::make_unique<RunSweep>(this, options.sweep_bytes)),
      cache_(options.value_cache_bytes) {}

absl::StatusOr<std::shared_ptr<Generation>> Generation::Open(const std::string& dir,
                                                             std::shared_ptr<StateMedium> medium,
                                                             const StateOptions& options,
                                                             std::shared_ptr<FlushSignal> signal,
                                                             std::shared_ptr<std::atomic<bool>> had_rules) {
  std::shared_ptr<Generation> generation(new Generation(dir, std::move(medium), options));
  generation->had_rules_ = std::move(had_rules);
  KEEL_ASSIGN_OR_RETURN(generation->engine_, generation->medium_->OpenEngine(dir, options, std::move(signal)));
  KEEL_RETURN_IF_ERROR(generation->ReadMeta());
  generation->index_checkpoint_ =
      std::make_unique<IndexCheckpoint>(generation.get(), generation->medium_->disk(),
                                        IndexCheckpoint::Options{.changes_min = options.index_checkpoint_changes,
                                                                 .step_bytes = options.index_checkpoint_step_bytes});
  KEEL_ASSIGN_OR_RETURN(const std::optional<Revision> loaded, generation->index_checkpoint_->Load());
  KEEL_RETURN_IF_ERROR(generation->ReadHistory(loaded));
  return generation;
}

Generation::~Generation() {
  if (obsolete_ && engine_ != nullptr) engine_->Abandon();
  engine_.reset();
  if (!obsolete_) return;
  if (const absl::Status removed = medium_->Remove(dir_); !removed.ok()) {
    KEEL_LOG_WARN("cannot remove an old state", {{"dir", dir_}, {"error", removed}});
  }
}

void Generation::MarkObsolete() { obsolete_ = true; }

absl::Status Generation::ReadMeta() {
  absl::MutexLock lock(&mu);
  KEEL_ASSIGN_OR_RETURN(std::optional<std::string> format, engine_->GetMeta(kFormatKey));
  if (!format.has_value()) {
    auto hist = engine_->HistIterator();
    hist->SeekToFirst();
    auto meta = engine_->MetaIterator();
    meta->SeekToFirst();
    if (hist->Valid() || meta->Valid()) return Damaged(dir_, "it has content but no format number");
    const std::unique_ptr<EngineBatch> batch = engine_->NewBatch();
    batch->PutMeta(kFormatKey, EncodeFormat(kFormat));
    batch->PutMeta(kPointKey, EncodePoint(StatePoint()));
    return engine_->Write(batch.get());
  }
  KEEL_RETURN_IF_ERROR(CheckFormat(dir_, *format));
  if (*format == EncodeFormat(kFormatWithoutRuns)) {
    // Before anything that an older version would take for damage.
    const std::unique_ptr<EngineBatch> batch = engine_->NewBatch();
    batch->PutMeta(kFormatKey, EncodeFormat(kFormat));
    KEEL_RETURN_IF_ERROR(engine_->Write(batch.get()));
  }

  auto auth_book = std::make_shared<AuthBook>();
  auto namespace_book = std::make_shared<NamespaceBook>();
  bool has_point = false;
  int64_t marked_bytes = 0;
  auto it = engine_->MetaIterator();
  for (it->SeekToFirst(); it->Valid(); it->Next()) {
    std::string_view key = it->key();
    std::string_view value = it->value();
    bool good = true;
    if (key == kPointKey) {
      std::optional<StatePoint> stored = DecodePoint(value);
      good = has_point = stored.has_value();
      if (good) published.point = *stored;
    } else if (key == kCompactionKey) {
      std::optional<CompactionProgress> progress = DecodeCompaction(value);
      good = progress.has_value();
      absl::MutexLock compaction_lock(&compaction_mu);
      if (good) compaction = *progress;
    } else if (key == kMarksKey) {
      const std::optional<uint64_t> number_of = DecodeNumber(value);
      good = number_of.has_value();
      if (good) marked_bytes = static_cast<int64_t>(*number_of);
    } else if (key == kMigrationKey) {
      published.migration = value;
    } else if (key == kAdvancedKey) {
      const std::optional<uint64_t> revision = DecodeNumber(value);
      good = revision.has_value();
      if (good) advanced_ = Revision(static_cast<int64_t>(*revision));
    } else if (const std::optional<bool> loaded = published.members.Load(key, value); loaded.has_value()) {
      good = *loaded;
    } else if (const std::optional<bool> taken = auth_book->Load(key, value); taken.has_value()) {
      good = *taken;
    } else if (const std::optional<bool> read = LoadNamespaceEntry(key, value, namespace_book.get())) {
      good = *read;
    } else if (key.starts_with(kAlarmPrefix)) {
      const std::optional<Alarm> alarm = DecodeAlarmKey(key);
      const std::optional<RaisedBy> by = DecodeRaisedBy(value);
      good = alarm.has_value() && by.has_value();
      if (good) published.alarms.emplace(*alarm, *by);
    } else if (key.starts_with(kLeasePrefix)) {
      std::optional<LeaseRecord> lease = DecodeLease(key, value);
      good = lease.has_value();
      if (good) published.leases.Put(*lease);
    }
    if (!good) return Damaged(dir_, absl::StrCat("the entry of ", ToAbsl(key.substr(0, 8)), "... is damaged"));
  }
  KEEL_RETURN_IF_ERROR(it->status("scan of meta"));
  if (!has_point) return Damaged(dir_, "its applied position is missing");
  if (!std::ranges::equal(namespace_book->all(), published.uses,
                          [](const auto& space, const auto& use) { return space.first == use.first; })) {
    return Damaged(dir_, "its namespaces and their counts do not match");
  }
  PublishAuth(std::move(auth_book));
  PublishNamespaces(std::move(namespace_book));
  sweep_->SetMarked(marked_bytes);
  absl::MutexLock durable_lock(&durable_mu_);
  durable_ = published.point.applied;
  trail_.Extend({}, {.index = published.point.applied.index, .hash = published.point.hash});
  return absl::OkStatus();
}

std::optional<bool> Generation::LoadNamespaceEntry(std::string_view key, std::string_view value, NamespaceBook* book) {
  if (key.starts_with(kNamespacePrefix)) {
    api::Namespace definition;
    return definition.ParseFromArray(value.data(), static_cast<int>(value.size())) &&
           definition.prefix() == key.substr(kNamespacePrefix.size()) && book->Put(std::move(definition)).ok();
  }
  if (key.starts_with(kUsePrefix)) {
    const std::optional<NamespaceUse> use = DecodeUse(value);
    if (use.has_value()) published.uses.emplace(key.substr(kUsePrefix.size()), *use);
    return use.has_value();
  }
  if (key != kCompactRangesKey && key != kRangesRemovedKey) return std::nullopt;
  std::optional<RevisionMap> ranges = RevisionMap::Decode(value);
  if (!ranges.has_value()) return false;
  if (key == kCompactRangesKey) {
    published.compact_ranges = std::make_shared<const RevisionMap>(*std::move(ranges));
  } else {
    absl::MutexLock compaction_lock(&compaction_mu);
    ranges_removed = *std::move(ranges);
  }
  return true;
}

absl::Status Generation::SetStoredBytes(std::optional<int64_t> scanned_bytes) {
  int64_t freed;
  {
    absl::MutexLock compaction_lock(&compaction_mu);
    freed = compaction.freed_bytes;
  }
  published.stored_bytes = published.point.written_bytes - freed;
  if (!scanned_bytes.has_value() || published.stored_bytes == *scanned_bytes) return absl::OkStatus();
  // Made by something that does not count, such as an import.
  published.stored_bytes = *scanned_bytes;
  published.point.written_bytes = *scanned_bytes + freed;
  const std::unique_ptr<EngineBatch> batch = engine_->NewBatch();
  batch->PutMeta(kPointKey, EncodePoint(published.point));
  return engine_->Write(batch.get());
}

absl::Status Generation::ReadHistory(std::optional<Revision> from) {
  absl::MutexLock lock(&mu);
  ChangeId last;
  int64_t scanned_bytes = 0;
  // The records of `from` itself once more: whether the last revision is there must be seen, whatever was loaded.
  HistoryReader reader(engine_->HistIterator(), {.revision = from.value_or(Revision(0)), .sub = 0});
  ReplayBatch batch = reader.Read();
  ReplayBatch taken;
  while (true) {
    std::future<ReplayBatch> next;
    if (!batch.is_last) {
      next = std::async(std::launch::async, [&] { return reader.Read(std::move(taken)); });
    }
    TakeInto(&published.index, batch);
    published.changes_since_index += static_cast<int64_t>(batch.changes.size());
    scanned_bytes += batch.stored_bytes;
    if (!batch.changes.empty()) last = batch.changes.back().entry.mod;
    if (batch.is_last) break;
    ReplayBatch ahead = next.get();
    taken = std::exchange(batch, std::move(ahead));
  }
  if (batch.is_damaged) {
    return Damaged(dir_, absl::StrCat("the history is damaged after change ", last.revision.value(), ".", last.sub));
  }
  KEEL_RETURN_IF_ERROR(batch.status);
  // Compaction keeps all records of the newest revision, so it is there unless there never was a change.
  Revision newest = last.exists() ? last.revision : Revision(1);
  if (newest < advanced_) newest = advanced_;
  if (newest != published.point.current) {
    return Damaged(dir_, absl::StrCat("the history ends at revision ", newest.value(), " but the applied state is at ",
                                      published.point.current.value()));
  }
  KEEL_RETURN_IF_ERROR(SetStoredBytes(from.has_value() ? std::nullopt : std::optional<int64_t>(scanned_bytes)));
  published.index.ForEachLeased([this](std::string_view key, LeaseId lease) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu) {
    published.leases.Move(key, LeaseId(0), lease);
  });
  return absl::OkStatus();
}

std::optional<IndexEntry> Generation::Latest(std::string_view key) const {
  absl::ReaderMutexLock lock(&mu);
  return published.index.Find(key);
}

bool Generation::ReadEntries(const KeyInterval& interval, std::optional<std::string_view> after, Revision at,
                             size_t entries_max, EntryChunk* chunk) const {
  absl::ReaderMutexLock lock(&mu);
  return published.index.Read(interval, after, at, entries_max, chunk);
}

std::optional<KeyIndex::Latest> Generation::LatestWithLineage(std::string_view key) const {
  absl::ReaderMutexLock lock(&mu);
  return published.index.FindLatest(key);
}

void Generation::LookUp(std::span<KeyIndex::Lookup> lookups) const {
  constexpr size_t kUnderOneLock = 64;
  while (!lookups.empty()) {
    const size_t n = std::min(kUnderOneLock, lookups.size());
    absl::ReaderMutexLock lock(&mu);
    published.index.LookUp(lookups.first(n));
    lookups = lookups.subspan(n);
  }
}

bool Generation::Count(const KeyInterval& interval, Revision at, IndexCount* count) const {
  constexpr size_t kLeavesUnderOneLock = 64;
  absl::ReaderMutexLock lock(&mu);
  return published.index.Count(interval, at, kLeavesUnderOneLock, count);
}

absl::StatusOr<Record> Generation::Load(ChangeId change, Caching caching) const {
  if (std::optional<Record> cached = cache_.Find(change)) return *std::move(cached);
  absl::StatusOr<Record> found = engine_->GetRecord(change);
  // Its place may be unknown, or of the generation before this one.
  if (absl::IsNotFound(found.status())) found = FindRecord(*engine_, change);
  KEEL_ASSIGN_OR_RETURN(Record record, std::move(found));
  if (caching == Caching::kFill) cache_.Insert(change, record);
  return record;
}

absl::Status Generation::LoadMany(const std::vector<ChangeId>& changes, Caching caching,
                                  std::vector<Record>* records) const {
  records->assign(changes.size(), Record());
  std::vector<ChangeId> missing;
  std::vector<size_t> places;
  for (size_t i = 0; i < changes.size(); ++i) {
    if (std::optional<Record> cached = cache_.Find(changes[i])) {
      (*records)[i] = *std::move(cached);
    } else {
      missing.push_back(changes[i]);
      places.push_back(i);
    }
  }
  if (missing.empty()) return absl::OkStatus();
  std::vector<Record> loaded;
  KEEL_RETURN_IF_ERROR(engine_->GetRecords(missing, &loaded));
  for (size_t i = 0; i < missing.size(); ++i) {
    if (caching == Caching::kFill) cache_.Insert(missing[i], loaded[i]);
    (*records)[places[i]] = std::move(loaded[i]);
  }
  return absl::OkStatus();
}

std::shared_ptr<const AuthBook> Generation::auth() const {
  absl::ReaderMutexLock lock(&auth_mu_);
  return auth_;
}

void Generation::PublishAuth(std::shared_ptr<const AuthBook> book) {
  if (had_rules_ != nullptr && (book->in_use() || book->enabled())) *had_rules_ = true;
  absl::MutexLock lock(&auth_mu_);
  auth_.swap(book);
}

std::shared_ptr<const NamespaceBook> Generation::namespaces() const {
  absl::ReaderMutexLock lock(&auth_mu_);
  return namespaces_;
}

void Generation::PublishNamespaces(std::shared_ptr<const NamespaceBook> book) {
  if (had_rules_ != nullptr && !book->empty()) *had_rules_ = true;
  absl::MutexLock lock(&auth_mu_);
  namespaces_.swap(book);
}

CompactRevisions Generation::compact_revisions() const {
  absl::ReaderMutexLock lock(&mu);
  return {.store = published.point.compact, .ranges = published.compact_ranges};
}

StatePoint Generation::point() const {
  absl::ReaderMutexLock lock(&mu);
  return published.point;
}

AppliedPosition Generation::durable_applied() const {
  absl::MutexLock lock(&durable_mu_);
  if (engine_->TakeFlushed()) {
    // An unreadable point leaves the older one standing, which is never ahead of the disk.
    absl::StatusOr<std::optional<StatePoint>> point = engine_->DurablePoint();
    if (point.ok() && point->has_value()) durable_ = (*point)->applied;
  }
  return durable_;
}

Pin::Pin(std::shared_ptr<const Generation> generation) : generation_(std::move(generation)) {
  // Under `mu`, so that compaction, which reads the compact revision first, cannot miss it.
  absl::ReaderMutexLock lock(&generation_->mu);
  current_ = generation_->published.point.current;
  compact_ = {.store = generation_->published.point.compact, .ranges = generation_->published.compact_ranges};
  epoch_ = generation_->published.compact_ranges_epoch;
  generation_->floors().Add(compact_.store, epoch_);
}

Pin::~Pin() {
  if (generation_ != nullptr) generation_->floors().Remove(compact_.store, epoch_);
}

}  // namespace keel::storage
