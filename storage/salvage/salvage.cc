#include "storage/salvage/salvage.h"

#include <algorithm>
#include <array>
#include <bit>
#include <filesystem>
#include <set>
#include <span>
#include <string_view>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "base/string_view.h"
#include "proto/keel_auth.pb.h"
#include "storage/salvage/merged_history.h"
#include "storage/state/auth_book.h"
#include "storage/state/index_file.h"
#include "storage/state/namespace_book.h"
#include "storage/state/rocks_engine.h"
#include "storage/state/state_builder.h"

namespace keel::storage {
namespace {

constexpr std::array kRulePrefixes = {kAuthKey, kUserPrefix, kRolePrefix, kNamespacePrefix};
// These entries describe the records as they were stored, so the new state starts without them or gets its own.
constexpr std::array kRebuiltPrefixes = {kFormatKey, kPointKey,   kAdvancedKey,      kCompactionKey, kMarksKey,
                                         kIndexKey,  kGonePrefix, kRangesRemovedKey, kUsePrefix};
// These may contradict the others if some are older.
constexpr std::array kFragilePrefixes = {kCompactRangesKey, kDirectoryPrefix, kAwaitsPrefix, kClusterKey};

bool HasAnyPrefix(std::string_view key, std::span<const std::string_view> prefixes) {
  return std::ranges::any_of(prefixes, [key](std::string_view prefix) { return key.starts_with(prefix); });
}

absl::StatusOr<std::vector<HistorySource>> OpenSources(const SalvageOptions& options) {
  if (options.sources.size() > MergedHistory::kSourcesMax)
    return absl::InvalidArgumentError(absl::StrCat("name at most ", MergedHistory::kSourcesMax, " states"));
  KEEL_ASSIGN_OR_RETURN(const bool is_cut, HasCutManifest(options));
  std::vector<HistorySource> sources;
  for (const SalvageSource& source : options.sources) {
    auto state =
        DamagedState::Open(source.database, absl::StrCat(options.scratch, "/", sources.size()),
                           sources.empty() && is_cut ? DamagedState::Tables::kAll : DamagedState::Tables::kListed);
    if (!state.ok())
      return absl::Status(state.status().code(), absl::StrCat(source.name, ": ", state.status().message()));
    sources.push_back({source.name, *std::move(state)});
  }
  const auto log_leads = [&options](AppliedPosition from, AppliedPosition to) {
    return from.index + options.entries_after(from).value_or(0) >= to.index;
  };
  KEEL_RETURN_IF_ERROR(sources.front().state->GoBackBeforeHoles(log_leads));
  return sources;
}

// Holes of the history can be filled, but meta cannot. So a source with sound meta is the better one to restore.
absl::Status CheckFirstIsBest(const std::vector<HistorySource>& sources, const SalvageOptions& options) {
  const auto has_whole_meta = [](const DamagedState& state) {
    return state.has_sound_meta() && !state.lacks_only_manifest();
  };
  const DamagedState& first = *sources.front().state;
  if (has_whole_meta(first)) return absl::OkStatus();
  for (const HistorySource& source : sources) {
    const std::optional<StatePoint>& point = source.state->point();
    const auto founding = first.meta().find(kBeginningKey);
    if (founding != first.meta().end() && std::ranges::count(source.state->meta(), *founding) == 0) continue;
    if (!has_whole_meta(*source.state) || !point.has_value() || !options.entries_after(point->applied).has_value())
      continue;
    return absl::FailedPreconditionError(
        absl::StrCat("it may have lost leases or users, but ", source.name,
                     " has not, and the log goes on from there; restore that one, and name ", sources.front().name,
                     " with --with-log, and also with --fill-from if that one is damaged"));
  }
  return absl::OkStatus();
}

// With damaged meta the readable point may be an earlier one. It counts if the log leads from there to the present.
absl::StatusOr<std::optional<StatePoint>> UsablePoint(const std::vector<HistorySource>& sources,
                                                      const SalvageOptions& options) {
  const DamagedState& state = *sources.front().state;
  const std::optional<StatePoint>& point = state.point();
  if (state.has_sound_meta() || !point.has_value()) return point;
  const std::optional<uint64_t> entries = options.entries_after(point->applied);
  if (!entries.has_value()) return std::nullopt;
  if (point->current == state.current()) return point;
  // A later compaction may have removed keys that the log's entries need.
  KEEL_ASSIGN_OR_RETURN(const MergedKeys merged, MergedHistory(&sources, state.current()).FindLastChanges());
  return *entries > 0 && merged.whole_after <= point->current ? point : std::nullopt;
}

// Without a whole root, users have been lost.
bool SuspendAuth(MetaEntries* meta) {
  authpb::User root;
  const auto user = meta->find(absl::StrCat(ToAbsl(kUserPrefix), kRootName));
  if (user != meta->end() && root.ParseFromString(user->second) && HasRole(root, kRootName)) return false;
  const auto stored = meta->find(kAuthKey);
  auth::Settings settings;
  if (stored == meta->end() || !settings.ParseFromString(stored->second) || !settings.enabled()) return false;
  settings.set_enabled(false);
  stored->second = settings.SerializeAsString();
  return true;
}

MetaEntries MetaToKeep(const std::vector<HistorySource>& sources, SalvageLoss* loss) {
  const DamagedState& state = *sources.front().state;
  MetaEntries meta = state.meta();
  const bool had_rules = meta[std::string(kFormatKey)] == EncodeFormat(kFormatWithAuth);
  std::erase_if(meta, [&state](const auto& entry) {
    return HasAnyPrefix(entry.first, kRebuiltPrefixes) ||
           (!state.has_sound_meta() && HasAnyPrefix(entry.first, kFragilePrefixes));
  });
  for (const HistorySource& source : sources) {
    for (const auto& [key, value] : source.state->meta()) {
      const bool is_rule = HasAnyPrefix(key, kRulePrefixes);
      // A lease that is back does no harm, because a restore ends them all.
      if (is_rule ? !state.MayLack(key) : !(key.starts_with(kLeasePrefix) && loss->may_lack_meta())) continue;
      if (meta.emplace(key, value).second && is_rule) loss->borrowed_rules.push_back(key);
    }
  }
  loss->has_suspended_auth = loss->may_lack_meta() && SuspendAuth(&meta);
  // The entry marks a state as bootstrapped, and a restore replaces its value.
  if (loss->has_position) meta.emplace(kClusterKey, EncodeNumber(1));
  const auto is_rule = [](const auto& entry) { return HasAnyPrefix(entry.first, kRulePrefixes); };
  meta.emplace(kFormatKey, EncodeFormat(had_rules || std::ranges::any_of(meta, is_rule) ? kFormatWithAuth : kFormat));
  return meta;
}

// Returns each namespace with no keys, but with the place up to which the state had counted them.
NamespaceUses EmptyUses(const MetaEntries& meta, const DamagedState& state) {
  NamespaceUses uses;
  for (const auto& [key, definition] : meta) {
    if (!key.starts_with(kNamespacePrefix)) continue;
    const std::string prefix = key.substr(kNamespacePrefix.size());
    const auto stored = state.meta().find(std::string(kUsePrefix) + prefix);
    const std::optional<NamespaceUse> use = stored == state.meta().end() ? std::nullopt : DecodeUse(stored->second);
    uses[prefix] = {.uncounted_from = use.value_or(NamespaceUse()).uncounted_from};
  }
  return uses;
}

void CountKey(const KeyValueFields& fields, NamespaceUses* uses) {
  auto use = uses->upper_bound(fields.key);
  if (use == uses->begin()) return;
  --use;
  if (!fields.key.starts_with(use->first) || !use->second.Covers(fields.key)) return;
  ++use->second.keys;
  use->second.bytes += static_cast<int64_t>(fields.key.size() + fields.value.size());
}

// The index file has each key's last change as of some revision, so it names keys whose records are gone. A key that
// it shows as deleted there is taken out of `merged`.
void ConsultIndexFile(const std::string& path, const MergedHistory& history, MergedKeys* merged, SalvageLoss* loss) {
  KeyIndex index;
  if (KeyIndex::Loader loader(&index, ChangeId()); !LoadIndexFile(&Disk::Real(), path, &loader).ok()) return;
  constexpr KeyInterval kEveryKey = {.first = {}, .end = {}, .unbounded = true};
  constexpr size_t kEntriesAtOnce = 512;
  EntryChunk chunk;
  std::optional<std::string> after;
  for (bool is_done = false; !is_done; chunk.Clear()) {
    is_done = index.Read(kEveryKey, after, Revision(-1), kEntriesAtOnce, &chunk);
    for (size_t i = 0; i < chunk.size(); ++i) {
      const IndexEntry& entry = chunk.entry(i);
      after = chunk.key(i);
      if (!history.IsLost(entry.mod)) continue;
      LastChange& last = merged->keys[*after];
      if (last.change >= entry.mod) continue;
      if (entry.is_live()) (last.is_live ? loss->older_keys : loss->missing_keys).push_back(*after);
      last.is_live &= entry.is_live();
    }
  }
}

}  // namespace

// After a crash within a flush the log still goes on from the manifest's state.
absl::StatusOr<bool> HasCutManifest(const SalvageOptions& options) {
  const std::string links = options.scratch + "/listing";
  const absl::Cleanup remove_links = [&links] {
    std::error_code ignored;
    std::filesystem::remove_all(links, ignored);
  };
  KEEL_ASSIGN_OR_RETURN(const bool has_flush, HasUnlistedFlush(options.sources.front().database, links));
  if (!has_flush) return false;
  const absl::StatusOr<StatePoint> point = ReadRocksPoint(links);
  return !point.ok() || !options.entries_after(point->applied).has_value();
}

absl::StatusOr<SalvageLoss> SalvageState(const SalvageOptions& options, const std::string& dir) {
  KEEL_ASSIGN_OR_RETURN(const std::vector<HistorySource> sources, OpenSources(options));
  KEEL_RETURN_IF_ERROR(CheckFirstIsBest(sources, options));
  const DamagedState& state = *sources.front().state;
  KEEL_ASSIGN_OR_RETURN(const std::optional<StatePoint> stored, UsablePoint(sources, options));
  const StatePoint point = stored.value_or(StatePoint{.applied = {}, .current = state.current()});
  const MergedHistory history(&sources, point.current);
  KEEL_ASSIGN_OR_RETURN(MergedKeys merged, history.FindLastChanges());
  SalvageLoss loss;
  loss.damaged_files = state.damaged_files();
  loss.has_damaged_meta = !state.has_sound_meta();
  loss.has_position = stored.has_value();
  loss.lacks_manifest = state.lacks_only_manifest();
  loss.last_revision = state.reached();
  loss.revision = point.current;
  for (const HistorySource& source : sources) {
    loss.source_revisions.push_back(source.state->reached());
    const std::optional<StatePoint>& own = source.state->point();
    loss.source_positions.push_back(own.has_value() ? std::optional(own->applied) : std::nullopt);
  }
  for (const ChangeRange& range : history.LostChanges())
    loss.revisions.emplace_back(range.from.revision, range.to.revision - (range.to.sub == 0 ? 1 : 0));
  if (!loss.revisions.empty()) ConsultIndexFile(state.index_path(), history, &merged, &loss);

  const MetaEntries meta = MetaToKeep(sources, &loss);
  NamespaceUses uses = EmptyUses(meta, state);
  KEEL_ASSIGN_OR_RETURN(const auto builder, StateBuilder::Create(dir));
  std::set<size_t> suppliers;
  KEEL_RETURN_IF_ERROR(history.ForEachLive(merged, [&](ChangeId change, const KeyValueFields& fields) {
    if (fields.lease.value() != 0 && !meta.contains(LeaseKey(fields.lease))) {
      // With sound meta the lease has ended, and has taken the key with it.
      if (loss.may_lack_meta()) loss.missing_keys.emplace_back(fields.key);
      return absl::OkStatus();
    }
    const LastChange& last = merged.keys.at(ToAbsl(fields.key));
    if (history.MayBeDeleted(last)) loss.revived_keys.emplace_back(fields.key);
    suppliers.insert(std::countr_zero(last.holders));
    CountKey(fields, &uses);
    return builder->Add(change, fields);
  }));
  for (const auto& [key, value] : meta) builder->AddMeta(key, value);
  for (const auto& [prefix, use] : uses) builder->AddMeta(std::string(kUsePrefix) + prefix, EncodeUse(use));
  for (const size_t source : suppliers) {
    if (source != 0 && !history.HasSameFounding(source)) loss.unproven_sources.push_back(sources[source].name);
  }
  loss.content_hash = builder->hash();
  KEEL_RETURN_IF_ERROR(builder->Finish(point));
  std::ranges::sort(loss.missing_keys);
  std::ranges::sort(loss.revived_keys);
  return loss;
}

}  // namespace keel::storage
