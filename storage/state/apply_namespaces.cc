// The part of an apply batch that concerns namespaces: definitions, their use and limits, and compaction by range.

#include <algorithm>
#include <map>
#include <utility>

#include "base/check.h"
#include "base/errors.h"
#include "base/status_macros.h"
#include "storage/state/apply_batch_impl.h"
#include "storage/state/namespace_errors.h"
#include "storage/state/record_check.h"

namespace keel::storage {
namespace {

// One step of counting a namespace's keys covers about this many bytes, which bounds its disk reads. Changing the value
// changes the meaning of log entries.
constexpr int64_t kCountStepBytes = 4 << 20;

std::string NamespaceKey(std::string_view kind, std::string_view prefix) { return std::string(kind).append(prefix); }

int64_t PairBytes(std::string_view key, size_t value_bytes) { return static_cast<int64_t>(key.size() + value_bytes); }

// Returns by how much `growth` takes `use` over `limit`. Zero if it fits or does not grow.
int64_t ExcessOf(int64_t use, int64_t growth, int64_t limit) {
  return limit == 0 || growth <= 0 ? 0 : std::max<int64_t>(use + growth - limit, 0);
}

bool GrowthFits(const Namespace& space, const NamespaceUse& use, const NamespaceGrowth& growth) {
  return ExcessOf(use.bytes, growth.bytes, space.definition().max_bytes()) == 0 &&
         ExcessOf(use.keys, growth.keys, space.definition().max_keys()) == 0;
}

// Returns the ranges of `space` that `writes` delete, as sorted, disjoint [first, end) pairs.
std::vector<std::pair<std::string, std::string>> DeletedRangesIn(const Namespace& space,
                                                                 std::span<const KeyWrite> writes) {
  const KeyInterval all = space.keys();
  std::vector<std::pair<std::string, std::string>> ranges;
  for (const KeyWrite& write : writes) {
    const KeyInterval& keys = write.keys;
    if (write.value_bytes.has_value() || !keys.Overlaps(all)) continue;
    std::string end(keys.single ? keys.first : keys.unbounded ? all.end : std::min(keys.end, all.end));
    if (keys.single) end.push_back('\0');
    ranges.emplace_back(std::max(keys.first, all.first), std::move(end));
  }
  std::sort(ranges.begin(), ranges.end());
  std::string reached;
  for (auto& [first, end] : ranges) {
    first = std::max(first, reached);
    reached = std::max(reached, end);
  }
  return ranges;
}

}  // namespace

// --- Definitions.

absl::Status ApplyBatch::Impl::PutNamespace(const api::Namespace& definition) {
  KEEL_CHECK(in_entry_);
  const std::string& prefix = definition.prefix();
  const bool is_new = namespaces_->Find(prefix) == nullptr;
  auto book = std::make_shared<NamespaceBook>(*namespaces_);
  KEEL_RETURN_IF_ERROR(book->Put(definition));
  namespaces_ = std::move(book);
  namespaces_edited_ = true;
  if (is_new) uses_[prefix] = {.uncounted_from = prefix};
  const std::string key = NamespaceKey(kNamespacePrefix, prefix);
  const std::string stored = definition.SerializeAsString();
  writes_->PutMeta(key, stored);
  Hash('n', key, stored);
  // Raises the format to lock out older versions, which would ignore the limits and show removed history.
  writes_->PutMeta(kFormatKey, EncodeFormat(kFormatWithAuth));
  return absl::OkStatus();
}

absl::Status ApplyBatch::Impl::RemoveNamespace(const std::string& prefix) {
  KEEL_CHECK(in_entry_);
  if (namespaces_->Find(prefix) == nullptr) return NamespaceNotFoundError(prefix);
  auto book = std::make_shared<NamespaceBook>(*namespaces_);
  book->Remove(prefix);
  namespaces_ = std::move(book);
  namespaces_edited_ = true;
  uses_.erase(prefix);
  const std::string key = NamespaceKey(kNamespacePrefix, prefix);
  writes_->DeleteMeta(key);
  writes_->DeleteMeta(NamespaceKey(kUsePrefix, prefix));
  Hash('n', key);
  return absl::OkStatus();
}

void ApplyBatch::Impl::UseReleasedFormat() {
  KEEL_CHECK(in_entry_ && namespaces_->empty() && !auth().in_use());
  writes_->PutMeta(kFormatKey, EncodeFormat(kFormat));
}

// --- Usage.

NamespaceUse ApplyBatch::Impl::UseOf(const Namespace& space) const {
  if (const auto own = uses_.find(space.prefix()); own != uses_.end()) return own->second;
  absl::ReaderMutexLock lock(&generation_->mu);
  return generation_->published.uses.at(space.prefix());
}

NamespaceUse& ApplyBatch::Impl::EditUse(const Namespace& space) {
  const auto own = uses_.find(space.prefix());
  return own != uses_.end() ? own->second : uses_.emplace(space.prefix(), UseOf(space)).first->second;
}

void ApplyBatch::Impl::HashUse(const NamespaceUse& use) {
  Hash('s', EncodeNumber(static_cast<uint64_t>(use.bytes)), EncodeNumber(static_cast<uint64_t>(use.keys)));
}

absl::StatusOr<int64_t> ApplyBatch::Impl::BytesOf(std::string_view key, const KeyIndex::Latest& latest,
                                                  const NamespaceUse& use) const {
  const IndexEntry& entry = latest.entry;
  if (use.sizes_from_records && entry.has_previous) {
    absl::StatusOr<Record> record = Load(entry.mod, Caching::kBypass);
    if (!record.ok()) return MustExist(record.status());
    KEEL_ASSIGN_OR_RETURN(const KeyValueFields fields, PairOf(entry.mod, *record->kv));
    return PairBytes(key, fields.value.size());
  }
  const KeyValueFields others{
      .key = key, .create = entry.create, .mod = entry.mod.revision, .version = entry.version, .lease = entry.lease};
  return PairBytes(key, ValueBytesOf(entry.stored_bytes, latest.lineage, others));
}

void ApplyBatch::Impl::Account(std::string_view key, const KeyIndex::Latest* before, const Record& record) {
  const Namespace* const space = namespaces_->Containing(key);
  if (space == nullptr) return;
  NamespaceUse& use = EditUse(*space);
  if (!use.Covers(key)) return;
  if (before != nullptr && before->entry.is_live()) {
    const absl::StatusOr<int64_t> bytes = BytesOf(key, *before, use);
    unreadable_.Update(bytes.status());
    use.bytes -= bytes.value_or(0);
    --use.keys;
    use.superseded_bytes += before->entry.stored_bytes + (record.tombstone ? StoredBytes(record) : 0);
  }
  if (!record.tombstone) {
    use.bytes += PairBytes(key, DecodeKeyValue(*record.kv).value_or(KeyValueFields()).value.size());
    ++use.keys;
    use.sizes_from_records |= !IndexTellsValueBytes(record);
  }
  HashUse(use);
}

absl::Status ApplyBatch::Impl::ForEachLive(
    const KeyInterval& interval,
    absl::FunctionRef<absl::StatusOr<bool>(std::string_view key, const IndexEntry& entry)> visit) const {
  EntryChunk chunk;
  std::optional<std::string> after;
  for (bool done = interval.empty(); !done;) {
    chunk.Clear();
    done = ReadEntries(interval, after, revision(), 512, &chunk);
    for (size_t i = 0; i < chunk.size(); ++i) {
      if (!chunk.entry(i).is_live()) continue;
      KEEL_ASSIGN_OR_RETURN(const bool go_on, visit(chunk.key(i), chunk.entry(i)));
      if (!go_on) return absl::OkStatus();
    }
    if (chunk.size() > 0) after = std::string(chunk.key(chunk.size() - 1));
  }
  return absl::OkStatus();
}

absl::Status ApplyBatch::Impl::CountNamespace(std::string_view prefix, int64_t keys_max) {
  KEEL_CHECK(in_entry_);
  const Namespace* const space = namespaces_->Find(prefix);
  if (space == nullptr || !UseOf(*space).is_counting()) return absl::OkStatus();
  NamespaceUse& use = EditUse(*space);
  const std::string first = std::exchange(use.uncounted_from, {});
  const int64_t keys_before = use.keys;
  const int64_t bytes_before = use.bytes;
  const auto count = [&](std::string_view key, const IndexEntry& entry) -> absl::StatusOr<bool> {
    if (use.keys - keys_before >= keys_max || use.bytes - bytes_before >= kCountStepBytes) {
      use.uncounted_from = key;
      return false;
    }
    ++use.keys;
    if (!entry.has_previous) {
      KEEL_ASSIGN_OR_RETURN(const int64_t bytes, BytesOf(key, {.entry = entry, .lineage = {}}, use));
      use.bytes += bytes;
      return true;
    }
    // Reads the record, which is the only way to learn whether the index has the value's exact size.
    absl::StatusOr<Record> record = Load(entry.mod, Caching::kBypass);
    if (!record.ok()) return MustExist(record.status());
    KEEL_ASSIGN_OR_RETURN(const KeyValueFields fields, PairOf(entry.mod, *record->kv));
    use.bytes += PairBytes(key, fields.value.size());
    use.sizes_from_records |= !IndexTellsValueBytes(*record);
    return true;
  };
  KEEL_RETURN_IF_ERROR(ForEachLive({.first = first, .end = space->keys().end}, count));
  HashUse(use);
  return absl::OkStatus();
}

// --- Limits.

absl::Status ApplyBatch::Impl::CheckLimits(std::span<const KeyWrite> writes) const {
  // The first estimate assumes that every put makes a new key. Most writes fit even then, and need no index lookup.
  std::map<std::string_view, NamespaceGrowth> at_most;
  for (const KeyWrite& write : writes) {
    const Namespace* const space = namespaces_->Containing(write.keys.first);
    if (space == nullptr || !write.value_bytes.has_value()) continue;
    NamespaceGrowth& growth = at_most[space->prefix()];
    growth.bytes += PairBytes(write.keys.first, *write.value_bytes);
    ++growth.keys;
  }
  for (const auto& [prefix, bound] : at_most) {
    const Namespace& space = *namespaces_->Find(prefix);
    const NamespaceUse use = UseOf(space);
    if (use.is_counting() || GrowthFits(space, use, bound)) continue;
    KEEL_ASSIGN_OR_RETURN(const NamespaceGrowth growth, GrowthOf(space, use, writes));
    if (const int64_t excess = ExcessOf(use.bytes, growth.bytes, space.definition().max_bytes())) {
      return OverLimitError(space, NamespaceLimit::kBytes, excess);
    }
    if (const int64_t excess = ExcessOf(use.keys, growth.keys, space.definition().max_keys())) {
      return OverLimitError(space, NamespaceLimit::kKeys, excess);
    }
  }
  return absl::OkStatus();
}

absl::StatusOr<NamespaceGrowth> ApplyBatch::Impl::GrowthOf(const Namespace& space, const NamespaceUse& use,
                                                           std::span<const KeyWrite> writes) const {
  std::map<std::string_view, int64_t> written;  // The keys that exist after the writes, and their sizes.
  for (const KeyWrite& write : writes) {
    const std::string_view first = write.keys.first;
    if (write.value_bytes.has_value()) {
      if (first.starts_with(space.prefix())) written[first] = PairBytes(first, *write.value_bytes);
      continue;
    }
    for (auto it = written.lower_bound(first); it != written.end() && write.keys.Contains(it->first);) {
      it = written.erase(it);
    }
  }
  NamespaceGrowth growth;
  const auto subtract = [&](std::string_view key) -> absl::Status {
    const std::optional<KeyIndex::Latest> latest = LatestWithLineage(key);
    if (!latest.has_value() || !latest->entry.is_live()) return absl::OkStatus();
    KEEL_ASSIGN_OR_RETURN(const int64_t bytes, BytesOf(key, *latest, use));
    growth.bytes -= bytes;
    --growth.keys;
    return absl::OkStatus();
  };
  for (const auto& [key, bytes] : written) {
    growth.bytes += bytes;
    ++growth.keys;
    KEEL_RETURN_IF_ERROR(subtract(key));
  }
  const auto subtract_deleted = [&](std::string_view key, const IndexEntry&) -> absl::StatusOr<bool> {
    if (GrowthFits(space, use, growth)) return false;
    if (!written.contains(key)) KEEL_RETURN_IF_ERROR(subtract(key));
    return true;
  };
  for (const auto& [first, end] : DeletedRangesIn(space, writes)) {
    KEEL_RETURN_IF_ERROR(ForEachLive({.first = first, .end = end}, subtract_deleted));
  }
  return growth;
}

// --- History.

absl::Status ApplyBatch::Impl::CompactNamespaces(int64_t history_seconds, Revision revision_to) {
  std::vector<KeyInterval> ranges;
  for (const auto& [prefix, space] : namespaces_->all()) {
    if (history_seconds > 0 && space->definition().history_seconds() == history_seconds)
      ranges.push_back(space->keys());
  }
  return CompactRanges(ranges, revision_to);
}

absl::Status ApplyBatch::Impl::CompactPrefixes(std::span<const KeyInterval> prefixes, Revision revision_to) {
  std::vector<KeyInterval> ranges;
  for (const KeyInterval& prefix : prefixes) {
    KeyInterval rest = prefix;
    namespaces_->ForEachOverlapping(prefix, [&](const Namespace& space) {
      if (space.definition().history_seconds() == 0 || space.prefix() <= prefix.first) return;
      ranges.push_back({.first = rest.first, .end = space.prefix()});
      rest.first = space.keys().end;
    });
    ranges.push_back(rest);
  }
  KEEL_RETURN_IF_ERROR(CompactRanges(ranges, revision_to));
  writes_->PutMeta(kFormatKey, EncodeFormat(kFormatWithAuth));  // Version 0.1 would show removed history.
  return absl::OkStatus();
}

absl::Status ApplyBatch::Impl::CompactAutomatically(Revision revision_to) {
  std::vector<KeyInterval> ranges;  // The ranges between the namespaces that have their own history limit.
  std::string_view from;
  for (const auto& [prefix, space] : namespaces_->all()) {
    if (space->definition().history_seconds() == 0) continue;
    ranges.push_back({.first = from, .end = prefix});
    from = space->keys().end;
  }
  if (ranges.empty()) return Compact(revision_to);
  ranges.push_back({.first = from, .end = {}, .unbounded = true});
  return CompactRanges(ranges, revision_to);
}

absl::Status ApplyBatch::Impl::CompactRanges(std::span<const KeyInterval> ranges, Revision revision_to) {
  KEEL_CHECK(in_entry_);
  if (revision_to <= point_.compact) return errors::kCompacted();
  if (revision_to > revision()) return errors::kFutureRevision();
  RevisionMap raised = compact_ranges_ == nullptr ? RevisionMap() : *compact_ranges_;
  for (const KeyInterval& keys : ranges) raised.Raise(keys, revision_to);
  Hash('g', raised.Encode());
  if (const Revision lowest = raised.Lowest(); lowest.value() > 0) point_.compact = std::max(point_.compact, lowest);
  SetCompactRanges(std::move(raised));
  return absl::OkStatus();
}

void ApplyBatch::Impl::SetCompactRanges(RevisionMap ranges) {
  ranges.ForgetUpTo(point_.compact);
  if (ranges.empty()) {
    writes_->DeleteMeta(kCompactRangesKey);
    compact_ranges_ = nullptr;
  } else {
    writes_->PutMeta(kCompactRangesKey, ranges.Encode());
    compact_ranges_ = std::make_shared<const RevisionMap>(std::move(ranges));
  }
}

// --- Commit.

void ApplyBatch::Impl::WriteUses() {
  for (const auto& [prefix, use] : uses_) writes_->PutMeta(NamespaceKey(kUsePrefix, prefix), EncodeUse(use));
}

void ApplyBatch::Impl::PublishNamespaces(PublishedState* state) {
  for (auto& [prefix, use] : uses_) state->uses.insert_or_assign(prefix, std::move(use));
  if (namespaces_edited_) {
    std::erase_if(state->uses, [this](const auto& use) { return namespaces_->Find(use.first) == nullptr; });
    generation_->PublishNamespaces(namespaces_);
  }
  if (state->compact_ranges != compact_ranges_) {
    state->compact_ranges = compact_ranges_;
    ++state->compact_ranges_epoch;
  }
}

// --- Public methods.

const NamespaceBook& ApplyBatch::namespaces() const { return impl_->namespaces(); }
absl::Status ApplyBatch::PutNamespace(const api::Namespace& definition) { return impl_->PutNamespace(definition); }
absl::Status ApplyBatch::RemoveNamespace(const std::string& prefix) { return impl_->RemoveNamespace(prefix); }
void ApplyBatch::UseReleasedFormat() { impl_->UseReleasedFormat(); }
absl::Status ApplyBatch::CheckLimits(std::span<const KeyWrite> writes) const { return impl_->CheckLimits(writes); }
absl::Status ApplyBatch::CompactAutomatically(Revision revision) { return impl_->CompactAutomatically(revision); }
CompactRevisions ApplyBatch::compact_revisions() const { return impl_->compact_revisions(); }

absl::Status ApplyBatch::CompactPrefixes(std::span<const KeyInterval> prefixes, Revision revision) {
  return impl_->CompactPrefixes(prefixes, revision);
}

absl::Status ApplyBatch::CountNamespace(std::string_view prefix, int64_t keys_max) {
  return impl_->CountNamespace(prefix, keys_max);
}

absl::Status ApplyBatch::CompactNamespaces(int64_t history_seconds, Revision revision) {
  return impl_->CompactNamespaces(history_seconds, revision);
}

}  // namespace keel::storage
