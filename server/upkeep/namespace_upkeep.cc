#include "server/upkeep/namespace_upkeep.h"

#include <memory>
#include <set>

#include "server/store/apply/namespace_commands.h"
#include "storage/state/namespace_book.h"

namespace keel::server {

std::optional<command::NamespaceChange> NamespaceUpkeep::Poll(absl::Time now, bool is_leader) {
  const std::shared_ptr<const storage::NamespaceBook> book = store_.namespaces();
  std::set<int64_t> lengths;
  for (const auto& [prefix, space] : book->all()) {
    const int64_t seconds = space->definition().history_seconds();
    if (seconds == 0) continue;
    lengths.insert(seconds);
    compactors_.try_emplace(seconds, AutoCompactionMode::kPeriodic,
                            AutoCompactionRetention{.period = absl::Seconds(seconds)}, now);
  }
  std::erase_if(compactors_, [&lengths](const auto& compactor) { return !lengths.contains(compactor.first); });

  command::NamespaceChange change;
  // Each call returns one compaction. The longest retention period goes first, so that shorter ones, which are due more
  // often, cannot starve it.
  for (auto it = compactors_.rbegin(); it != compactors_.rend(); ++it) {
    const std::optional<storage::Revision> target = it->second.Poll(now, store_.current_revision(), is_leader);
    if (!target.has_value()) continue;
    change.mutable_compaction()->set_history_seconds(it->first);
    change.mutable_compaction()->set_revision(target->value());
    return change;
  }
  if (!is_leader) return std::nullopt;
  for (const auto& [prefix, space] : book->all()) {
    if (!store_.UseOf(prefix).value_or(storage::NamespaceUse()).is_counting()) continue;
    change.set_count(prefix);
    change.set_count_keys(kNamespaceCountKeys);
    return change;
  }
  return std::nullopt;
}

void NamespaceUpkeep::Applied(const command::NamespaceChange& change) {
  const auto compactor = compactors_.find(change.compaction().history_seconds());
  if (compactor != compactors_.end()) compactor->second.Compacted(storage::Revision(change.compaction().revision()));
}

}  // namespace keel::server
