// Applies the commands that change namespaces.

#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "server/cluster/versions/cluster_version.h"
#include "server/store/apply/command_executor.h"
#include "server/store/apply/namespace_commands.h"
#include "server/store/rights/needs.h"

namespace keel::server {
namespace {

absl::Status CompactPrefixes(const command::NamespaceChange::Compaction& compaction, storage::ApplyBatch& batch) {
  std::map<std::string, std::string> ends;
  std::vector<storage::KeyInterval> ranges;
  for (const std::string& prefix : compaction.prefixes())
    ranges.push_back(storage::IntervalOf(prefix, ends.try_emplace(prefix, PrefixEnd(prefix)).first->second));
  return batch.CompactPrefixes(ranges, storage::Revision(compaction.revision()));
}

}  // namespace

absl::Status CommandExecutor::NamespaceChange(const command::NamespaceChange& change, Step* step) {
  // Cancels a downgrade to version 0.1, which could not replay this entry. A downgrade can have been enabled just
  // after the entry was proposed.
  CancelDowngradeBelow(kNamespaces.since, step);
  // Entries that count a namespace's existing keys ignore alarms, or the leader would propose them again and again.
  if (!change.has_count()) step->result->status = alarms_.Gate(-1);
  if (!step->result->status.ok()) return absl::OkStatus();
  storage::ApplyBatch& batch = *step->batch;
  switch (change.change_case()) {
    case command::NamespaceChange::kSet: {
      const storage::Namespace* const before = batch.namespaces().Find(change.set().prefix());
      api::Namespace definition = before == nullptr ? api::Namespace() : before->definition();
      definition.MergeFrom(change.set());
      KEEL_RETURN_IF_ERROR(batch.PutNamespace(definition));
      return batch.CountNamespace(definition.prefix(), change.count_keys());
    }
    case command::NamespaceChange::kRemove:
      return batch.RemoveNamespace(change.remove());
    case command::NamespaceChange::kCount:
      return batch.CountNamespace(change.count(), change.count_keys());
    case command::NamespaceChange::kCompaction:
      if (!change.compaction().prefixes().empty() && OldestVersion(batch) >= kPrefixCompaction.since)
        return CompactPrefixes(change.compaction(), batch);
      return batch.CompactNamespaces(change.compaction().history_seconds(),
                                     storage::Revision(change.compaction().revision()));
    case command::NamespaceChange::CHANGE_NOT_SET:
      break;
  }
  return absl::InternalError("a change of namespaces that this version does not know");
}

absl::Status CheckNamespacesAllowDowngrade(const storage::NamespaceBook& book,
                                           const storage::CompactRevisions& compacted) {
  if (!book.empty()) {
    return absl::FailedPreconditionError(
        "version 0.1 has no namespaces and would ignore their limits; remove all namespaces before the downgrade");
  }
  if (compacted.Highest() == compacted.store) return absl::OkStatus();
  return absl::FailedPreconditionError(
      absl::StrCat("version 0.1 cannot read a history of which namespaces have compacted parts; compact to revision ",
                   compacted.Highest().value(), " before the downgrade"));
}

}  // namespace keel::server
