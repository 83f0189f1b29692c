#include "server/store/guard/history_trimmer.h"

#include "base/log.h"
#include "server/cluster/versions/cluster_version.h"

namespace keel::server {
namespace {

constexpr int64_t kBytesBetweenEstimates = 32 << 10;
constexpr int64_t kUrgentFreeBytes = 256 << 20;
constexpr absl::Duration kRemovalWaitMax = absl::Seconds(2);

}  // namespace

bool HistoryTrimmer::Covers(std::string_view key) const {
  return is_supported_ && member_.families->private_prefixes().NamedBy(storage::IntervalOf(key, "")) != nullptr;
}

void HistoryTrimmer::Count(const command::FamilyCommand& command, int64_t bytes) {
  is_supported_ = command.cluster_version() >= kPrefixCompaction.since;
  const CommandFamily& family = *member_.families->Find(command.family());
  const int64_t history = Estimate(family, bytes);
  if (history == 0 || !is_supported_) return;
  const int64_t in_use = member_.state->sizes().in_use_bytes;
  const int64_t limit = member_.SizeLimit(in_use);
  const int64_t free = limit - in_use;
  // This acts before HistoryShares refuses puts, also if three members share the writes.
  if (limit <= 0 || free > limit / 3 || history < free / 4 || is_compacting_.exchange(true)) return;
  is_urgent_ = free < kUrgentFreeBytes;
  Compact(family);
}

int64_t HistoryTrimmer::Estimate(const CommandFamily& family, int64_t added_bytes) {
  absl::MutexLock lock(&mu_);
  Account& account = accounts_[family.number];
  account.written_bytes += added_bytes;
  if (account.written_bytes - account.history.last_observed() < kBytesBetweenEstimates) return 0;
  const storage::Revision compacted =
      member_.state->compact_revisions().Of(storage::IntervalOf(family.private_prefix, ""));
  account.history.Observe(account.written_bytes, member_.state->current_revision().value(), compacted.value());
  return account.history.Bytes(account.written_bytes);
}

void HistoryTrimmer::Compact(const CommandFamily& family) {
  command::Command command;
  command.set_internal(true);
  command::NamespaceChange::Compaction& compaction = *command.mutable_namespace_change()->mutable_compaction();
  compaction.set_revision(member_.state->current_revision().value());
  compaction.add_prefixes(family.private_prefix);
  const std::shared_ptr<const storage::NamespaceBook> namespaces = member_.state->namespaces();
  for (const std::string& prefix : family.shared_prefixes) {
    const storage::Namespace* const space = namespaces->Containing(prefix);
    if (space == nullptr || space->definition().history_seconds() == 0) compaction.add_prefixes(prefix);
  }
  KEEL_LOG_WARN("compacting a layer's history, because the store is over two thirds full",
                {{"written-by", family.writers}, {"revision", compaction.revision()}});
  const auto await_removal = [this](const absl::StatusOr<ApplyResult>&) {
    monitor_.Poll(
        {.client_deadline = member_.clock->Now() + kRemovalWaitMax}, [this] { return !member_.state->HasToCompact(); },
        [this](const absl::Status&) { is_compacting_ = false; });
  };
  member_.proposer->Submit(std::move(command), member_.clock->Now() + member_.limits.request_timeout, await_removal);
}

void HistoryTrimmer::AwaitRoom(const Caller& caller, Done done) {
  if (!is_compacting_ || !is_urgent_) return done(absl::OkStatus());
  monitor_.Poll({.client_deadline = caller.deadline}, [this] { return !is_compacting_; }, std::move(done));
}

}  // namespace keel::server
