#include "records/release/stored_config.h"

#include <algorithm>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "base/status_macros.h"
#include "base/utf8.h"

namespace keel::release {
namespace {

using records::Op;

absl::StatusOr<Files> ReadSaved(const Commit& commit, const std::string& prefix, int64_t number,
                                const std::string& id) {
  if (id == records::IdOfFiles({})) return Files();
  KEEL_ASSIGN_OR_RETURN(const records::TxnResult read,
                        commit({.ops = {Op::GetPrefix(SavedPrefix(prefix, number) + id)}}));
  std::string encoded;
  for (const records::Pair& piece : read.reads[0]) encoded += piece.value;
  std::optional<Files> files = records::DecodeFiles(encoded);
  if (files.has_value() && records::IdOfFiles(*files) == id) return *std::move(files);
  return absl::DataLossError(absl::StrCat("the copy of release ", number, " below ", SavedPrefix(prefix, number),
                                          " has been changed or deleted; apply its files again"));
}

// A stage ends without a record if its lease expires, or if keelctl 0.2 promotes, aborts or replaces it.
void CorrectStagedEntry(const StoredConfig& stored, Entry* entry) {
  const absl::StatusOr<Stage> stage = StageOf(stored);
  if (stage.ok() && (stored.staged.front().mod_revision == entry->revision ||
                     records::IdOfFiles(WithChanges(stored.files, stage->changes)) == entry->id)) {
    return;
  }
  const bool is_in_force = records::IdOfFiles(stored.files) == entry->id;
  entry->state = is_in_force ? kReleased : kAborted;
  entry->note = is_in_force ? "" : "the stage has expired or was removed";
}

// Reads the files before a release that was too large to leave them in the record of the previous release.
absl::StatusOr<Files> ReadLargePrevious(const Commit& commit, const StoredConfig& stored, int64_t revision,
                                        int64_t released_at) {
  absl::StatusOr<Files> files = ReadConfigAt(commit, stored.prefix, revision);
  if (!absl::IsOutOfRange(files.status())) return files;
  for (auto it = stored.history.rbegin(); it != stored.history.rend(); ++it) {
    if (it->second.revision != released_at) continue;
    KEEL_ASSIGN_OR_RETURN(Contents base, ReadRelease(commit, stored, it->second.base));
    return std::move(base.files);
  }
  return absl::OutOfRangeError(absl::StrCat("the previous release was too large to be saved, and its revision ",
                                            revision, " has been compacted; apply its files again"));
}

}  // namespace

Changes ChangesBetween(const Files& before, const Files& after) {
  Changes changes(after.begin(), after.end());
  for (const auto& [name, text] : before) {
    const auto [change, is_deleted] = changes.try_emplace(name);
    if (!is_deleted && change->second == text) changes.erase(change);
  }
  return changes;
}

Files WithChanges(Files files, const Changes& changes) {
  for (const auto& change : changes) {
    if (const std::optional<std::string>& text = change.second; text.has_value()) {
      files[change.first] = *text;
    } else {
      files.erase(change.first);
    }
  }
  return files;
}

absl::StatusOr<std::string> ConfigPrefix(std::string prefix) {
  if (!prefix.ends_with('/')) prefix += '/';
  if (prefix == "/" || prefix.starts_with("/keel/") || absl::StrContains(prefix, absl::StrCat("/", kHistoryFolder))) {
    return absl::InvalidArgumentError(
        absl::StrCat("a configuration needs a prefix of its own, such as /config/web/, and '", prefix,
                     "' overlaps Keel's keys below /keel/"));
  }
  return prefix;
}

absl::StatusOr<StoredConfig> ReadStoredConfig(const Commit& commit, const std::string& prefix) {
  const absl::StatusOr<records::TxnResult> read =
      commit({.ops = {Op::GetPrefix(prefix), Op::GetPrefix(records::StagedKey(prefix)), Op::Get(PreviousKey(prefix)),
                      Op::Get(HeadKey(prefix)), Op::GetPrefix(EntriesPrefix(prefix)), Op::Get(RolloutKey(prefix))}});
  if (absl::IsPermissionDenied(read.status())) {
    return absl::PermissionDeniedError(absl::StrCat(read.status().message(), "; the user needs access to the prefixes ",
                                                    prefix, ", ", records::StagedKey(prefix), " and ",
                                                    PreviousKey(prefix), ", which 'keelctl config grant' gives"));
  }
  KEEL_RETURN_IF_ERROR(read.status());
  StoredConfig stored;
  stored.prefix = prefix;
  stored.revision = read->revision;
  stored.released = read->reads[0];
  stored.files = records::FilesBelow(prefix, stored.released);
  stored.staged = read->reads[1];
  for (const records::Pair& kv : read->reads[2]) stored.previous = kv;
  for (const records::Pair& kv : read->reads[3]) KEEL_RETURN_IF_ERROR(CheckHeadFormat(kv.value));
  for (const records::Pair& kv : read->reads[4]) {
    std::optional<Entry> entry = DecodeEntry(kv.value);
    if (!entry.has_value() || kv.key != EntryKey(prefix, entry->number))
      return absl::DataLossError(absl::StrCat(kv.key, " is not the record of a release; delete that key"));
    entry->revision = kv.mod_revision;
    stored.recorded[entry->number] = *entry;
  }
  for (const records::Pair& kv : read->reads[5]) {
    stored.rollout_revision = kv.mod_revision;
    const auto is_newer = [&](const records::Pair& staged) { return staged.mod_revision > kv.mod_revision; };
    if (StageOf(stored).ok() && std::ranges::none_of(stored.staged, is_newer)) stored.rollout = DecodeRollout(kv.value);
  }
  stored.history = stored.recorded;
  if (const Entry* const staged = Newest(stored.history, kStaged))
    CorrectStagedEntry(stored, &stored.history[staged->number]);
  const Entry* const in_force = Newest(stored.history, kReleased);
  stored.schemas = in_force == nullptr ? Files() : ReadSaved(commit, prefix, in_force->number, in_force->schemas_id);
  // A damaged copy must not block the release that replaces it.
  if (!absl::IsDataLoss(stored.schemas.status())) KEEL_RETURN_IF_ERROR(stored.schemas.status());
  return stored;
}

std::string Fingerprint(const StoredConfig& stored) {
  // A rollout's next wave must not keep a person from aborting it.
  return absl::StrCat(records::IdOfFiles(stored.files),
                      stored.rollout.has_value() ? stored.rollout->staged_id
                                                 : records::IdOfFiles(records::FilesBelow("", stored.staged)),
                      stored.history.empty() ? 0 : stored.history.rbegin()->second.revision);
}

absl::StatusOr<Files> ReadConfigAt(const Commit& commit, const std::string& prefix, int64_t revision) {
  const absl::StatusOr<records::TxnResult> read = commit({.ops = {Op::GetPrefix(prefix, revision)}});
  if (read.ok()) return records::FilesBelow(prefix, read->reads[0]);
  return absl::Status(read.status().code(),
                      absl::StrCat("cannot read ", prefix, " at revision ", revision, ": ", read.status().message()));
}

absl::StatusOr<Files> ReadPreviousConfig(const Commit& commit, const StoredConfig& stored) {
  if (!stored.previous.has_value()) {
    return absl::NotFoundError(
        absl::StrCat("no earlier release of ", stored.prefix, " is recorded; name a revision with --to-revision"));
  }
  const records::Pair& record = *stored.previous;
  absl::Status malformed =
      absl::DataLossError(absl::StrCat(record.key, " is malformed; name a revision with --to-revision"));
  const size_t line_end = record.value.find('\n');
  int64_t revision = 0;
  if (!absl::SimpleAtoi(record.value.substr(0, line_end), &revision) || revision <= 0) return malformed;
  if (line_end == std::string::npos) return ReadLargePrevious(commit, stored, revision, record.mod_revision);
  const std::optional<Files> by_key = records::DecodeFiles(record.value.substr(line_end + 1));
  if (!by_key.has_value()) return malformed;
  Files files;
  for (const auto& [key, value] : *by_key) {
    if (!key.starts_with(stored.prefix)) return malformed;
    files[key.substr(stored.prefix.size())] = value;
  }
  return files;
}

Files Contents::All() const {
  Files all = files;
  all.insert(schemas.begin(), schemas.end());
  return all;
}

absl::StatusOr<Contents> ReadRelease(const Commit& commit, const StoredConfig& stored, int64_t number) {
  const auto found = stored.history.find(number);
  if (found == stored.history.end()) {
    return absl::NotFoundError(absl::StrCat("the history has no release ", number, "; 'keelctl config log ",
                                            stored.prefix, "' lists those that are kept"));
  }
  Contents contents;
  KEEL_ASSIGN_OR_RETURN(contents.files, ReadSaved(commit, stored.prefix, number, found->second.id));
  KEEL_ASSIGN_OR_RETURN(contents.schemas, ReadSaved(commit, stored.prefix, number, found->second.schemas_id));
  return contents;
}

absl::StatusOr<Difference> ReadDifference(const Commit& commit, const StoredConfig& stored, int64_t number) {
  KEEL_ASSIGN_OR_RETURN(const Contents after, ReadRelease(commit, stored, number));
  Contents before;
  if (const int64_t base = stored.history.at(number).base; base != 0) {
    KEEL_ASSIGN_OR_RETURN(before, ReadRelease(commit, stored, base));
  }
  return Difference{.before = before.All(), .after = after.All()};
}

absl::StatusOr<Stage> StageOf(const StoredConfig& stored) {
  if (stored.staged.empty()) return absl::NotFoundError(absl::StrCat("no release of ", stored.prefix, " is staged"));
  Stage stage;
  for (const records::Pair& kv : stored.staged) {
    std::optional<records::StagedChange> change = records::DecodeStagedChange(kv.value);
    if (!change.has_value()) {
      return absl::FailedPreconditionError(
          absl::StrCat(kv.key, " is malformed; 'keelctl config abort ", stored.prefix, "' removes it"));
    }
    if (IsUtf8(stored.prefix) && change->selector.seed != stored.prefix) {
      return absl::FailedPreconditionError(
          absl::StrCat("the staged release is one of ", change->selector.seed, "; name that prefix"));
    }
    stage.selector = std::move(change->selector);
    stage.changes[kv.key.substr(records::kStagedRoot.size() + stored.prefix.size())] = std::move(change->value);
  }
  return stage;
}

std::string AudienceText(const records::StageSelector& selector) {
  std::string text = selector.percent < 100 ? absl::StrCat(selector.percent, "% of the instances") : "the instances";
  if (!selector.labels.empty())
    absl::StrAppend(&text, " with ", absl::StrJoin(selector.labels, ", ", absl::PairFormatter("=")));
  if (selector.kept_percent > 0)
    absl::StrAppend(&text, ", and ", AudienceText({selector.kept_percent, selector.kept_labels}));
  return text;
}

}  // namespace keel::release
