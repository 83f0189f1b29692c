#include "records/release/writes.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "base/status_macros.h"

namespace keel::release {
namespace {

// By default, the lists on each path through nested transactions may have this many entries together.
constexpr size_t kTxnOpsMax = 128;
constexpr size_t kNestedOpsMax = 32;  // Four levels of this width hold a million operations.
constexpr size_t kBytesPerOp = 32;
constexpr size_t kBytesPerRequest = 1024;
constexpr size_t kSavedPieceBytes = 512U << 10U;
constexpr size_t kMessageBytesMax = 2000;

using records::Condition;
using records::Op;
using records::Txn;
using Ops = std::vector<Op>;

// These return an upper bound on the encoded size.
size_t BytesOf(const Ops& ops) {
  size_t bytes = 0;
  for (const Op& op : ops)
    bytes += kBytesPerOp + op.key.size() * (op.is_prefix ? 2 : 1) + op.value.size() + BytesOf(op.group);
  return bytes;
}

size_t BytesOf(const Txn& txn) {
  size_t bytes = BytesOf(txn.ops);
  for (const Condition& each : txn.conditions) bytes += kBytesPerOp + each.key.size() * (each.is_prefix ? 2 : 1);
  return bytes;
}

Ops Joined(Ops first, const Ops& second) {
  first.insert(first.end(), second.begin(), second.end());
  return first;
}

// Works out how one proposal changes the history.
class HistoryUpdate {
 public:
  HistoryUpdate(const StoredConfig& stored, const WriteOptions& options)
      : stored_(stored), options_(options), history_(stored.history) {}

  // Returns the number of the proposal's release, or 0 if it makes none.
  int64_t Record(const Proposal& proposal) {
    const Contents now{.files = stored_.files, .schemas = stored_.schemas.value_or(Files())};
    const Contents next{.files = WithChanges(now.files, proposal.changes),
                        .schemas = proposal.schemas.value_or(now.schemas)};
    if (proposal.changes.empty() && next.schemas == now.schemas) {
      EndStage(absl::StrCat("aborted by ", options_.author, options_.message.empty() ? "" : ": ", options_.message));
      return 0;
    }
    const Entry* const in_force = Newest(history_, kReleased);
    if (!now.files.empty() && (in_force == nullptr || in_force->id != records::IdOfFiles(now.files)))
      Add(now).message = "the keys as they were found, written outside the history";

    // A stage keeps its number when its audience changes, and when it is promoted.
    Entry* entry = history_.empty() ? nullptr : &history_.rbegin()->second;
    if (entry != nullptr && entry->state == kStaged && entry->id == records::IdOfFiles(next.files) &&
        entry->schemas_id == records::IdOfFiles(next.schemas)) {
      entry->note = "promoted by " + options_.author;
      entry->revision = 0;  // This has the record written again, with the staged keys.
    } else {
      entry = &Add(next);
      entry->author = options_.author;
      entry->message = proposal.message;
      EndStage(absl::StrCat("replaced by release ", entry->number));
    }
    if (!options_.message.empty()) entry->message = options_.message;
    entry->state = proposal.selector.has_value() ? kStaged : kReleased;
    if (const auto audience = proposal.FirstAudience()) entry->note = "for " + AudienceText(*audience);
    if (!proposal.origin.empty()) entry->origin = proposal.origin;
    return entry->number;
  }

  // Returns the operations that store the changed entries and remove the oldest.
  Ops Records() const {
    Ops ops;
    History kept = history_;
    for (const int64_t number : Surplus(history_)) {
      kept.erase(number);
      ops.push_back(Op::Delete(EntryKey(stored_.prefix, number)));
      ops.push_back(Op::DeletePrefix(SavedPrefix(stored_.prefix, number)));
    }
    for (const auto& [number, entry] : kept) {
      if (!stored_.recorded.contains(number) || stored_.recorded.at(number) != entry)
        ops.push_back(Op::Put(EntryKey(stored_.prefix, number), EncodeEntry(entry)));
    }
    if (!ops.empty()) ops.push_back(Op::Put(HeadKey(stored_.prefix), EncodeHead(kept)));
    return ops;
  }

  // The operations that save the new entries' files and schemas.
  const Ops& copies() const { return copies_; }

 private:
  void EndStage(const std::string& note) {
    for (auto& [number, entry] : history_) {
      if (entry.state != kStaged) continue;
      entry.state = kAborted;
      entry.note = note;
    }
  }

  Entry& Add(const Contents& contents) {
    const Entry* const base = Newest(history_, kReleased);
    Entry entry{.number = history_.empty() ? 1 : history_.rbegin()->first + 1,
                .time = absl::FormatTime("%Y-%m-%dT%H:%M:%SZ", options_.time, absl::UTCTimeZone()),
                .id = records::IdOfFiles(contents.files),
                .schemas_id = records::IdOfFiles(contents.schemas),
                .base = base == nullptr ? 0 : base->number};
    Save(contents.files, entry.id, &entry);
    if (entry.schemas_id != entry.id) Save(contents.schemas, entry.schemas_id, &entry);
    return history_[entry.number] = entry;
  }

  // The id is part of the keys, so two authors who compete for one number cannot mix their pieces.
  void Save(const Files& files, const std::string& id, Entry* entry) {
    const std::string encoded = records::EncodeFiles(files);
    entry->bytes += encoded.size();
    for (size_t i = 0; i * kSavedPieceBytes < encoded.size(); ++i) {
      copies_.push_back(
          Op::Put(absl::StrCat(SavedPrefix(stored_.prefix, entry->number), id, "/", absl::Dec(i, absl::kZeroPad5)),
                  encoded.substr(i * kSavedPieceBytes, kSavedPieceBytes)));
    }
  }

  const StoredConfig& stored_;
  const WriteOptions& options_;
  History history_;
  Ops copies_;
};

absl::Status CheckFits(const StoredConfig& stored, const Ops& ops, const WriteOptions& options) {
  const size_t bytes = BytesOf(IfUnchanged(stored, ops));
  if (bytes + kBytesPerRequest <= options.request_bytes_max) return absl::OkStatus();
  return absl::ResourceExhaustedError(absl::StrCat("the release takes ", bytes, " bytes, and one transaction can take ",
                                                   options.request_bytes_max - kBytesPerRequest,
                                                   "; release it in several steps, or split it over several prefixes"));
}

// Adds the operations that release `changes` to all instances and remove the stage.
Ops WithRelease(Ops ops, const StoredConfig& stored, const Changes& changes, const WriteOptions& options) {
  for (const auto& change : changes) {
    const std::string key = stored.prefix + change.first;
    const std::optional<std::string>& value = change.second;
    ops.push_back(value.has_value() ? Op::Put(key, *value) : Op::Delete(key));
  }
  ops.push_back(Op::DeletePrefix(records::StagedKey(stored.prefix)));
  if (changes.empty()) return ops;
  const std::string key = PreviousKey(stored.prefix);
  if (stored.released.empty()) return Joined(std::move(ops), {Op::Delete(key)});
  ops.push_back(Op::Put(
      key, absl::StrCat(stored.revision, "\n", records::EncodeFiles(records::FilesBelow("", stored.released)))));
  if (!CheckFits(stored, ops, options).ok()) ops.back() = Op::Put(key, absl::StrCat(stored.revision));
  return ops;
}

// Adds the operations that replace the stage.
Ops WithStage(Ops ops, const StoredConfig& stored, const Stage& stage) {
  const std::string root = records::StagedKey(stored.prefix);
  for (const records::Pair& kv : stored.staged) {
    if (!stage.changes.contains(kv.key.substr(root.size()))) ops.push_back(Op::Delete(kv.key));
  }
  for (const auto& [name, value] : stage.changes)
    ops.push_back(Op::Put(root + name, records::EncodeStagedChange({.selector = stage.selector, .value = value})));
  return ops;
}

Ops RolloutOps(const StoredConfig& stored, const std::optional<Rollout>& rollout) {
  if (rollout.has_value()) return {Op::Put(RolloutKey(stored.prefix), EncodeRollout(*rollout))};
  return stored.rollout_revision == 0 ? Ops() : Ops{Op::Delete(RolloutKey(stored.prefix))};
}

// Each later step of a rollout must fit too, with the longest selector and reason.
absl::Status CheckRolloutFits(const StoredConfig& stored, Rollout rollout, Stage stage, const WriteOptions& options) {
  rollout.reason.assign(kRolloutReasonBytesMax, '"');
  stage.selector.percent = stage.selector.kept_percent = 1.0 / 3000;
  if (stage.selector.kept_labels.empty()) stage.selector.kept_labels = stage.selector.labels;
  return CheckFits(stored, WithStage(RolloutOps(stored, rollout), stored, stage), options);
}

}  // namespace

// Range comparisons miss deleted keys, so it also
// checks that each key still exists, up to the limit on comparisons. Missing the deletion of a further key is harmless:
// the result is as if it had happened just before or after the release.
Txn IfUnchanged(const StoredConfig& stored, Ops ops) {
  const size_t width = ops.size() > kTxnOpsMax ? kNestedOpsMax : kTxnOpsMax;
  while (ops.size() > width) {
    Ops groups((ops.size() + width - 1) / width, {.kind = Op::Kind::kGroup});
    for (size_t i = 0; i < ops.size(); ++i) groups[i / width].group.push_back(std::move(ops[i]));
    ops = std::move(groups);
  }
  Txn txn{.conditions = {Condition::NonePutAfter(stored.prefix, stored.revision),
                         Condition::NonePutAfter(records::StagedKey(stored.prefix), stored.revision),
                         Condition::NotPutAfter(PreviousKey(stored.prefix), stored.revision),
                         Condition::NotPutAfter(HeadKey(stored.prefix), stored.revision),
                         Condition::ModifiedAt(RolloutKey(stored.prefix), stored.rollout_revision)},
          .ops = std::move(ops)};
  if (!stored.staged.empty()) txn.conditions.push_back(Condition::Exists(stored.staged.front().key));
  for (const records::Pair& kv : stored.released) {
    if (txn.conditions.size() < width) txn.conditions.push_back(Condition::Exists(kv.key));
  }
  return txn;
}

Txn PlanRolloutStep(const StoredConfig& stored, const std::optional<Rollout>& rollout, const Stage* stage) {
  const Ops record = RolloutOps(stored, rollout);
  return IfUnchanged(stored, stage == nullptr ? record : WithStage(record, stored, *stage));
}

absl::StatusOr<Writes> PlanWrites(const StoredConfig& stored, const Proposal& proposal, const WriteOptions& options) {
  if (options.message.size() > kMessageBytesMax || options.author.size() > kMessageBytesMax)
    return absl::InvalidArgumentError(
        absl::StrCat("the message and the author may each have ", kMessageBytesMax, " bytes"));
  for (const records::Pair& kv : stored.released) {
    if (kv.lease == 0 || !proposal.changes.contains(kv.key.substr(stored.prefix.size()))) continue;
    return absl::FailedPreconditionError(absl::StrCat(kv.key,
                                                      " is attached to a lease, as locks and registrations are; "
                                                      "give the configuration a prefix of its own"));
  }
  std::optional<Rollout> rollout = proposal.rollout;
  if (rollout.has_value()) {
    rollout->author = options.author;
    rollout->request_bytes_max = options.request_bytes_max;
    if (!proposal.selector.has_value()) {
      if (!options.message.empty()) rollout->reason = options.message;
      return Writes{.txns = {PlanRolloutStep(stored, rollout, nullptr)}};
    }
    KEEL_RETURN_IF_ERROR(CheckRolloutFits(stored, *rollout, {*proposal.selector, proposal.changes}, options));
  }
  HistoryUpdate update(stored, options);
  Writes writes{.txns = {}, .number = update.Record(proposal)};
  if (writes.number == 0 && stored.staged.empty()) return writes;

  // A stage is checked as a release too, so that its promotion will fit.
  const Ops bookkeeping = Joined(update.Records(), RolloutOps(stored, rollout));
  Ops ops = WithRelease(bookkeeping, stored, proposal.changes, options);
  KEEL_RETURN_IF_ERROR(CheckFits(stored, ops, options));
  if (proposal.selector.has_value()) {
    ops = WithStage(bookkeeping, stored, {*proposal.selector, proposal.changes});
    KEEL_RETURN_IF_ERROR(CheckFits(stored, ops, options));
  }
  if (Ops all = Joined(ops, update.copies()); CheckFits(stored, all, options).ok()) {
    ops = std::move(all);
  } else {
    for (const Op& copy : update.copies()) writes.txns.push_back(IfUnchanged(stored, {copy}));
  }
  writes.txns.push_back(IfUnchanged(stored, std::move(ops)));
  return writes;
}

absl::StatusOr<int64_t> Write(const Commit& commit, const StoredConfig& stored, const Writes& writes) {
  int64_t revision = stored.revision;
  for (const Txn& txn : writes.txns) {
    const absl::StatusOr<records::TxnResult> done = commit(txn);
    if (absl::IsUnknown(done.status()) || absl::IsDeadlineExceeded(done.status())) {
      return absl::UnknownError(absl::StrCat(done.status().message(),
                                             "; the change was made in full or not at all, and 'keelctl config status ",
                                             stored.prefix, "' shows which"));
    }
    KEEL_RETURN_IF_ERROR(done.status());
    if (!done->succeeded)
      return absl::AbortedError(absl::StrCat("somebody else has just changed ", stored.prefix, "; nothing was done"));
    revision = done->revision;
  }
  return revision;
}

}  // namespace keel::release
