#include "tools/keelctl/config_release.h"

#include <algorithm>
#include <set>

#include <algorithm>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "base/utf8.h"
#include "tools/keelctl/outcome.h"

namespace keel::ctl {
namespace {

// A release must fit the servers' default transaction limits. It uses two of the operations for bookkeeping.
constexpr size_t kReleaseOpsMax = 128;
constexpr size_t kReleaseChangesMax = kReleaseOpsMax - 2;
constexpr size_t kReleaseBytesMax = 1572864 - 1024;
constexpr size_t kReleaseBytesPerOp = 32;

std::string PreviousConfigKey(const std::string& prefix) { return "/keel/config/previous/" + prefix; }

// Returns an upper bound on the transaction's encoded size.
size_t ReleaseBytes(const Txn& txn) {
  size_t bytes = 0;
  for (const Compare& compare : txn.compares())
    bytes += kReleaseBytesPerOp + compare.key.size() + compare.range_end.size();
  for (const Op& op : txn.then_ops()) {
    bytes += kReleaseBytesPerOp +
             (op.put() != nullptr ? op.put()->key.size() + op.put()->value.size() : 2 * op.del()->key.size());
  }
  return bytes;
}

absl::Status CheckFits(size_t changes, const Txn& txn) {
  constexpr char kAdvice[] = "; release it in several steps, or split it over several prefixes";
  if (changes > kReleaseChangesMax) {
    return absl::ResourceExhaustedError(absl::StrCat(
        "the release changes ", changes, " keys, and one transaction can change ", kReleaseChangesMax, kAdvice));
  }
  if (const size_t bytes = ReleaseBytes(txn); bytes > kReleaseBytesMax) {
    return absl::ResourceExhaustedError(
        absl::StrCat("the release takes ", bytes, " bytes, and one transaction can take ", kReleaseBytesMax, kAdvice));
  }
  return absl::OkStatus();
}

// Returns a transaction that fails if the configuration has changed. Range comparisons miss deleted keys, so it also
// checks that each key still exists, up to the limit on comparisons. Missing the deletion of a further key is harmless:
// the result is as if it had happened just before or after the release.
Txn IfConfigUnchanged(const StoredConfig& stored) {
  Txn txn;
  txn.If((ModRevisionOf(stored.prefix) < stored.revision + 1).ForPrefix(),
         (ModRevisionOf(client::StagedKey(stored.prefix)) < stored.revision + 1).ForPrefix(),
         ModRevisionOf(PreviousConfigKey(stored.prefix)) < stored.revision + 1);
  if (!stored.staged.empty()) txn.If(VersionOf(stored.staged.front().key) > 0);
  for (const KeyValue& kv : stored.released) {
    if (txn.compares().size() < kReleaseOpsMax) txn.If(VersionOf(kv.key) > 0);
  }
  return txn;
}

// Encodes the revision on one line, followed by each key and value as "LENGTH:BYTES".
std::string EncodePreviousConfig(const StoredConfig& stored) {
  std::string saved = absl::StrCat(stored.revision, "\n");
  for (const KeyValue& kv : stored.released)
    absl::StrAppend(&saved, kv.key.size(), ":", kv.key, kv.value.size(), ":", kv.value);
  return saved;
}

bool TakeCountedBytes(absl::string_view* rest, std::string* bytes) {
  const size_t colon = rest->find(':');
  size_t size = 0;
  if (colon == absl::string_view::npos || !absl::SimpleAtoi(rest->substr(0, colon), &size) ||
      size > rest->size() - colon - 1) {
    return false;
  }
  *bytes = std::string(rest->substr(colon + 1, size));
  rest->remove_prefix(colon + 1 + size);
  return true;
}

ConfigValues ValuesByKey(const std::vector<KeyValue>& kvs) {
  ConfigValues values;
  for (const KeyValue& kv : kvs) values[kv.key] = kv.value;
  return values;
}

std::optional<std::string> ValueOf(const ConfigValues& values, const std::string& key) {
  const auto found = values.find(key);
  return found == values.end() ? std::nullopt : std::optional(found->second);
}

// Finds the keys edited after `revision`, and returns the values that they had then. If `revision` is compacted, it
// cannot find deleted keys, returns nullopt for new keys, and adds the other edited keys to `unknown`.
absl::StatusOr<ConfigChanges> ValuesBeforeEdits(Kv& kv, const StoredConfig& stored, int64_t revision,
                                                std::set<std::string>* unknown) {
  const absl::StatusOr<ConfigValues> then = ReadConfigAt(kv, stored.prefix, revision);
  if (then.ok()) return ChangesTo(stored, *then);
  if (!absl::IsOutOfRange(then.status())) return then.status();
  ConfigChanges before;
  for (const KeyValue& each : stored.released) {
    if (each.create_revision > revision) {
      before[each.key] = std::nullopt;
    } else if (each.mod_revision > revision) {
      unknown->insert(each.key);
    }
  }
  return before;
}

}  // namespace

absl::StatusOr<std::string> ConfigPrefix(std::string prefix) {
  if (!prefix.ends_with('/')) prefix += '/';
  if (prefix == "/" || prefix.starts_with("/keel/")) {
    return absl::InvalidArgumentError(
        absl::StrCat("a configuration needs a prefix of its own, such as /config/web/, and '", prefix,
                     "' overlaps Keel's keys below /keel/"));
  }
  return prefix;
}

absl::StatusOr<StoredConfig> ReadStoredConfig(Kv& kv, const std::string& prefix) {
  const absl::StatusOr<TxnResponse> read = kv.Commit(Txn().Then(
      Get(prefix, {.prefix = true}), Get(client::StagedKey(prefix), {.prefix = true}), Get(PreviousConfigKey(prefix))));
  if (absl::IsPermissionDenied(read.status())) {
    return absl::PermissionDeniedError(absl::StrCat(ErrorText(read.status()),
                                                    "; the user needs access to the prefixes ", prefix, ", ",
                                                    client::StagedKey(prefix), " and ", PreviousConfigKey(prefix)));
  }
  KEEL_RETURN_IF_ERROR(read.status());
  const std::vector<KeyValue>& previous = read->responses[2].range().kvs;
  return StoredConfig{.prefix = prefix,
                      .revision = read->header.revision,
                      .released = read->responses[0].range().kvs,
                      .staged = read->responses[1].range().kvs,
                      .previous = previous.empty() ? std::nullopt : std::optional(previous.front())};
}

absl::StatusOr<ConfigValues> ReadConfigAt(Kv& kv, const std::string& prefix, int64_t revision) {
  const absl::StatusOr<RangeResponse> read = kv.Get(prefix, {.prefix = true, .revision = revision});
  if (read.ok()) return ValuesByKey(read->kvs);
  return absl::Status(read.status().code(),
                      absl::StrCat("cannot read ", prefix, " at revision ", revision, ": ", ErrorText(read.status())));
}

absl::StatusOr<ConfigValues> ReadPreviousConfig(Kv& kv, const StoredConfig& stored) {
  if (!stored.previous.has_value()) {
    return absl::NotFoundError(
        absl::StrCat("no earlier release of ", stored.prefix, " is recorded; name a revision with --to-revision"));
  }
  const absl::Status malformed =
      absl::DataLossError(absl::StrCat(stored.previous->key, " is malformed; name a revision with --to-revision"));
  absl::string_view rest = stored.previous->value;
  const size_t line_end = rest.find('\n');
  int64_t revision = 0;
  if (!absl::SimpleAtoi(rest.substr(0, line_end), &revision) || revision <= 0) return malformed;
  if (line_end == absl::string_view::npos) {
    absl::StatusOr<ConfigValues> values = ReadConfigAt(kv, stored.prefix, revision);
    if (!absl::IsOutOfRange(values.status())) return values;
    return absl::OutOfRangeError(absl::StrCat("the previous release was too large to be saved, and its revision ",
                                              revision, " has been compacted; apply its files again"));
  }
  rest.remove_prefix(line_end + 1);
  ConfigValues values;
  for (std::string key; !rest.empty();) {
    if (!TakeCountedBytes(&rest, &key) || !key.starts_with(stored.prefix) || !TakeCountedBytes(&rest, &values[key]))
      return malformed;
  }
  return values;
}

ConfigValues ReleasedValues(const StoredConfig& stored) { return ValuesByKey(stored.released); }

ConfigChanges ChangesTo(const StoredConfig& stored, const ConfigValues& wanted) {
  ConfigChanges changes(wanted.begin(), wanted.end());
  for (const KeyValue& kv : stored.released) {
    const auto [change, is_deleted] = changes.try_emplace(kv.key);
    if (!is_deleted && change->second == kv.value) changes.erase(change);
  }
  return changes;
}

absl::StatusOr<ConfigPlan> PlanPromotion(Kv& kv, const StoredConfig& stored) {
  KEEL_ASSIGN_OR_RETURN(ConfigStage stage, StageOf(stored));
  const int64_t staged_at = std::ranges::min_element(stored.staged, {}, &KeyValue::mod_revision)->mod_revision;
  std::set<std::string> unknown;
  KEEL_ASSIGN_OR_RETURN(const ConfigChanges edited, ValuesBeforeEdits(kv, stored, staged_at, &unknown));
  const ConfigValues now = ReleasedValues(stored);
  ConfigPlan plan{.changes = std::move(stage.changes), .overwritten = {}};
  for (const auto& [key, value] : plan.changes) {
    if ((edited.contains(key) || unknown.contains(key)) && ValueOf(now, key) != value) plan.overwritten.push_back(key);
  }
  return plan;
}

absl::StatusOr<ConfigPlan> PlanRollback(Kv& kv, const StoredConfig& stored) {
  KEEL_ASSIGN_OR_RETURN(const ConfigValues previous, ReadPreviousConfig(kv, stored));
  const int64_t released_at = stored.previous.value_or(KeyValue()).mod_revision;
  std::set<std::string> unknown;
  KEEL_ASSIGN_OR_RETURN(const ConfigChanges edited, ValuesBeforeEdits(kv, stored, released_at, &unknown));
  ConfigPlan plan;
  for (const auto& [key, value] : ChangesTo(stored, previous)) {
    const auto as_released = edited.find(key);
    if (as_released != edited.end() && as_released->second == value) continue;
    plan.changes[key] = value;
    if (as_released != edited.end() || unknown.contains(key)) plan.overwritten.push_back(key);
  }
  return plan;
}

absl::StatusOr<ConfigStage> StageOf(const StoredConfig& stored) {
  if (stored.staged.empty()) return absl::NotFoundError(absl::StrCat("no release of ", stored.prefix, " is staged"));
  ConfigStage stage;
  for (const KeyValue& kv : stored.staged) {
    std::optional<client::StagedChange> change = client::DecodeStagedChange(kv.value);
    if (!change.has_value()) {
      return absl::FailedPreconditionError(
          absl::StrCat(kv.key, " is malformed; 'keelctl config abort ", stored.prefix, "' removes it"));
    }
    if (IsUtf8(stored.prefix) && change->selector.seed != stored.prefix) {
      return absl::FailedPreconditionError(
          absl::StrCat("the staged release is one of ", change->selector.seed, "; name that prefix"));
    }
    stage.selector = std::move(change->selector);
    stage.changes[kv.key.substr(client::kStagedRoot.size())] = std::move(change->value);
  }
  return stage;
}

absl::StatusOr<Txn> ReleaseTxn(const StoredConfig& stored, const ConfigChanges& changes) {
  for (const KeyValue& kv : stored.released) {
    if (kv.lease == 0 || !changes.contains(kv.key)) continue;
    return absl::FailedPreconditionError(absl::StrCat(kv.key,
                                                      " is attached to a lease, as locks and registrations are; "
                                                      "give the configuration a prefix of its own"));
  }
  Txn txn = IfConfigUnchanged(stored);
  for (const auto& [key, value] : changes) txn.Then(value.has_value() ? Op(Put(key, *value)) : Op(Delete(key)));
  txn.Then(Delete(client::StagedKey(stored.prefix), {.prefix = true}));
  if (changes.empty()) return txn;
  const std::string previous_key = PreviousConfigKey(stored.prefix);
  std::string previous = EncodePreviousConfig(stored);
  if (ReleaseBytes(txn) + kReleaseBytesPerOp + previous_key.size() + previous.size() > kReleaseBytesMax) {
    previous = absl::StrCat(stored.revision);
  }
  txn.Then(stored.released.empty() ? Op(Delete(previous_key)) : Op(Put(previous_key, previous)));
  KEEL_RETURN_IF_ERROR(CheckFits(changes.size(), txn));
  return txn;
}

absl::StatusOr<Txn> StageTxn(const StoredConfig& stored, const ConfigStage& stage) {
  // Checks now that the staged changes will fit into one transaction when they are promoted.
  KEEL_RETURN_IF_ERROR(ReleaseTxn(stored, stage.changes).status());
  Txn txn = IfConfigUnchanged(stored);
  size_t changes = stage.changes.size();
  for (const KeyValue& kv : stored.staged) {
    if (stage.changes.contains(kv.key.substr(client::kStagedRoot.size()))) continue;
    txn.Then(Delete(kv.key));
    ++changes;
  }
  for (const auto& [key, value] : stage.changes) {
    txn.Then(Put(client::StagedKey(key), client::EncodeStagedChange({.selector = stage.selector, .value = value})));
  }
  KEEL_RETURN_IF_ERROR(CheckFits(changes, txn));
  return txn;
}

}  // namespace keel::ctl
