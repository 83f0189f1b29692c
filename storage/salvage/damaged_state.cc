#include "storage/salvage/damaged_state.h"

#include <algorithm>
#include <cstdint>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "storage/disk.h"
#include "storage/state/revision_map.h"
#include "storage/state/rocks_scrub.h"
#include "storage/state/state_format.h"

namespace keel::storage {
namespace {

ChangeId Following(ChangeId change) { return {.revision = change.revision, .sub = change.sub + 1}; }

// The value is empty if `key` is only the bound of a table, and may itself be lost.
ChangeId FirstChangeAfter(const StoredKey& key, std::string_view value) {
  if (value.empty()) return key.change;
  if (key.kind == StoredKey::Kind::kRecord) return Following(key.change);
  RunReader run(value);
  int32_t places = 0;
  for (std::string_view record; run.Next(&record);) ++places;
  return Following(ChangeAt(key.change, places));
}

ChangeRange HoleOf(const TableGap& gap, Revision compacted, Revision current) {
  ChangeRange hole{.from = {.revision = Revision(2)}, .to = {.revision = current + 1}};
  if (const std::optional<StoredKey> key = DecodeStoredKey(gap.after_key.value_or("")))
    hole.from = FirstChangeAfter(*key, gap.after_value);
  if (const std::optional<StoredKey> key = DecodeStoredKey(gap.before_key.value_or(""))) {
    // The marks of a run come before it, and a key that ends a table may be lost with its run.
    const bool includes_run = key->change.revision < compacted || gap.is_at_end;
    hole.to = std::min(hole.to, includes_run ? Following(ChangeAt(key->change, kPlaceMax)) : key->change);
  }
  return hole;
}

uint64_t TableNumber(const std::string& name) { return NumberInName(name.substr(0, name.find('.')), ""); }

std::optional<StatePoint> PointIn(const MetaEntries& meta) {
  const auto point = meta.find(kPointKey);
  return point == meta.end() ? std::nullopt : DecodePoint(point->second);
}

}  // namespace

absl::StatusOr<std::unique_ptr<DamagedState>> DamagedState::Open(const std::string& database,
                                                                 const std::string& scratch, Tables which) {
  auto state = std::make_unique<DamagedState>();
  const std::string links = scratch + "/files";
  KEEL_RETURN_IF_ERROR(LinkFiles(database, links));
  state->scratch_ = scratch;
  KEEL_ASSIGN_OR_RETURN(const std::vector<ListedTable> tables, state->FindTables(links, which));
  std::vector<std::string> history;
  for (const ListedTable& table : tables) {
    KEEL_ASSIGN_OR_RETURN(const std::string family, state->Probe(links, table));
    if (family == kHistoryFamily) history.push_back(links + "/" + table.name);
    if (family == rocksdb::kDefaultColumnFamilyName) state->meta_tables_.push_back(table);
  }
  KEEL_RETURN_IF_ERROR(state->ReadMeta(database));
  KEEL_ASSIGN_OR_RETURN(state->history_, TableSet::Open(history, scratch + "/history", state->prober_.env()));
  if (state->lacks_manifest_) KEEL_RETURN_IF_ERROR(state->JudgeUnlistedTables());
  KEEL_RETURN_IF_ERROR(state->FindRevisions());
  return state;
}

absl::StatusOr<std::vector<ListedTable>> DamagedState::FindTables(const std::string& links, Tables which) {
  KEEL_ASSIGN_OR_RETURN(std::vector<std::string> present, Disk::Real().List(links));
  std::erase_if(present, [](const std::string& name) { return !name.ends_with(".sst"); });
  absl::StatusOr<std::vector<ListedTable>> listed = ListTables(links);
  if (!listed.ok() && !absl::IsDataLoss(listed.status())) return listed;
  // A manifest that has lost its end names none of the later tables, and perhaps some that those have replaced.
  const auto is_present = [&](const ListedTable& table) { return std::ranges::count(present, table.name) > 0; };
  if (listed.ok() && which == Tables::kListed) {
    const auto found = static_cast<size_t>(std::ranges::count_if(*listed, is_present));
    if (found == present.size() || (found == listed->size() && found > 0)) return listed;
  }
  damaged_files_.emplace_back("the manifest");
  for (const ListedTable& table : listed.value_or(std::vector<ListedTable>())) {
    if (!is_present(table)) damaged_files_.push_back(table.name + " (missing)");
  }
  lacks_manifest_ = true;
  std::vector<ListedTable> tables;
  tables.reserve(present.size());
  for (const std::string& name : present) tables.push_back({.name = name});
  return tables;
}

absl::StatusOr<std::string> DamagedState::Probe(const std::string& links, const ListedTable& table) {
  const std::string path = links + "/" + table.name;
  absl::StatusOr<ProbedTable> probed = prober_.Probe(path);
  if (!probed.ok() && !absl::IsDataLoss(probed.status())) return probed.status();
  const bool is_listed = !table.family.empty();
  // A table of another state has sound checksums too.
  uint64_t bytes = 0;
  if (!probed.ok() || (is_listed && prober_.env()->GetFileSize(path, &bytes).ok() && bytes != table.bytes))
    probed = ProbedTable{.family = "", .gaps = {{.is_at_end = true}}};
  if (!probed->gaps.empty()) damaged_files_.push_back(table.name);
  const std::string& family = is_listed ? table.family : probed->family;
  for (TableGap& gap : probed->gaps) {
    if (is_listed) {
      gap.after_key = gap.after_key.value_or(table.first_key);
      gap.before_key = gap.before_key.value_or(table.last_key);
    }
    // If the family is unknown, JudgeUnlistedTables() finds out whether the history lacks anything.
    (family == kHistoryFamily ? history_gaps_ : meta_gaps_).push_back(std::move(gap));
  }
  return probed->family;
}

absl::StatusOr<MetaEntries> DamagedState::ReadMetaTables(const std::vector<ListedTable>& tables) const {
  std::vector<std::string> paths;
  paths.reserve(tables.size());
  for (const ListedTable& table : tables) paths.push_back(absl::StrCat(scratch_, "/files/", table.name));
  KEEL_ASSIGN_OR_RETURN(const TableSet set,
                        TableSet::Open(paths, absl::StrCat(scratch_, "/meta-", paths.size()), prober_.env()));
  MetaEntries meta;
  const std::unique_ptr<EngineIterator> it = set.NewIterator();
  for (it->SeekToFirst(); it->Valid(); it->Next()) meta.emplace(it->key(), it->value());
  KEEL_RETURN_IF_ERROR(it->status("scan of meta"));
  return meta;
}

absl::Status DamagedState::ReadMeta(const std::string& database) {
  KEEL_ASSIGN_OR_RETURN(meta_, ReadMetaTables(meta_tables_));
  if (const auto format = meta_.find(kFormatKey); format != meta_.end())
    KEEL_RETURN_IF_ERROR(CheckFormat(database, format->second));
  point_ = PointIn(meta_);
  if (!point_.has_value() && has_sound_meta()) meta_gaps_.emplace_back();
  return absl::OkStatus();
}

// Without a manifest, a table may be missing unnoticed. But the state counts the bytes of its records.
absl::Status DamagedState::JudgeUnlistedTables() {
  const StatePoint point = point_.value_or(StatePoint());
  const auto stored = meta_.find(kCompactionKey);
  const auto progress = stored == meta_.end() ? std::nullopt : DecodeCompaction(stored->second);
  int64_t missing_bytes = point.written_bytes - progress.value_or(CompactionProgress()).freed_bytes;
  Revision last = point.current;
  bool has_gap = !point_.has_value();
  const std::unique_ptr<RecordCursor> cursor = Records();
  for (; cursor->valid(); cursor->Next()) {
    const Revision revision = cursor->change().revision;
    if (revision <= point.current) missing_bytes -= cursor->stored_bytes();
    has_gap |= revision > last + 1;
    last = std::max(last, revision);
  }
  if (has_gap || missing_bytes != 0) history_gaps_.emplace_back();
  if (last > point.current || !meta_.contains(kClusterKey)) meta_gaps_.emplace_back();
  return cursor->status();
}

absl::Status DamagedState::FindRevisions() {
  if (point_.has_value()) {
    reached_ = current_ = point_->current;
    compacted_ = point_->compact;
  }
  if (const auto ranges = meta_.find(kCompactRangesKey); ranges != meta_.end())
    compacted_ = std::max(compacted_, RevisionMap::Decode(ranges->second).value_or(RevisionMap()).Highest());
  if (!has_sound_meta()) {
    const std::unique_ptr<RecordCursor> cursor = Records();
    for (; cursor->valid(); cursor->Next()) current_ = std::max(current_, cursor->change().revision);
    KEEL_RETURN_IF_ERROR(cursor->status());
    reached_ = current_;
    for (const TableGap& gap : history_gaps_) {
      const std::optional<StoredKey> key = DecodeStoredKey(gap.before_key.value_or(""));
      if (!key.has_value() || key->change.revision <= reached_) continue;
      reached_ = key->change.revision;
      current_ = std::max(current_, ChangeAt(key->change, kPlaceMax).revision);
    }
    if (reached_ < current_) holes_.push_back({.from = {.revision = reached_}, .to = {.revision = current_ + 1}});
    compacted_ = current_;
  }
  for (const TableGap& gap : history_gaps_) holes_.push_back(HoleOf(gap, compacted_, current_));
  return absl::OkStatus();
}

// Each flush leaves one table of meta in level 0, until RocksDB merges them.
absl::Status DamagedState::GoBackBeforeHoles(absl::FunctionRef<bool(AppliedPosition, AppliedPosition)> is_usable) {
  if (holes_.empty() || !has_sound_meta() || !point_.has_value()) return absl::OkStatus();
  const ChangeId first_hole = std::ranges::min(holes_, {}, &ChangeRange::from).from;
  std::vector<ListedTable> tables = meta_tables_;
  std::ranges::sort(tables, {}, [](const auto& table) { return std::pair(table.level == 0, TableNumber(table.name)); });
  while (tables.size() > 1 && tables.back().level == 0) {
    tables.pop_back();
    KEEL_ASSIGN_OR_RETURN(MetaEntries meta, ReadMetaTables(tables));
    const std::optional<StatePoint> point = PointIn(meta);
    // A later compaction may have removed keys that were live at that point.
    if (!point.has_value() || point->current < compacted_) break;
    if (point->current >= first_hole.revision) continue;
    if (!is_usable(point->applied, point_->applied)) break;
    meta_ = std::move(meta);
    point_ = point;
    reached_ = current_ = point->current;
    holes_.clear();
    break;
  }
  return absl::OkStatus();
}

bool DamagedState::Sees(ChangeId change) const {
  const auto hides = [change](const ChangeRange& hole) { return hole.from <= change && change < hole.to; };
  return change.revision <= current_ && std::ranges::none_of(holes_, hides);
}

bool DamagedState::MayLack(std::string_view meta_key) const {
  return std::ranges::any_of(meta_gaps_, [meta_key](const TableGap& gap) {
    return gap.after_key <= meta_key && (!gap.before_key.has_value() || meta_key <= *gap.before_key);
  });
}

absl::StatusOr<bool> HasUnlistedFlush(const std::string& database, const std::string& scratch) {
  KEEL_RETURN_IF_ERROR(LinkFiles(database, scratch));
  const absl::StatusOr<std::vector<ListedTable>> listed = ListTables(scratch);
  if (!listed.ok()) return absl::IsDataLoss(listed.status()) ? absl::StatusOr<bool>(true) : listed.status();
  uint64_t last = 0;
  for (const ListedTable& table : *listed) last = std::max(last, TableNumber(table.name));
  KEEL_ASSIGN_OR_RETURN(const std::vector<std::string> names, Disk::Real().List(scratch));
  return std::ranges::any_of(names, [&](const std::string& name) {
    return name.ends_with(".sst") && TableNumber(name) > last &&
           TableProber().Probe(scratch + "/" + name).value_or(ProbedTable()).family ==
               rocksdb::kDefaultColumnFamilyName;
  });
}

}  // namespace keel::storage
