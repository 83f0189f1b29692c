#include "tools/keelctl/migrate/migrate_target.h"

#include <algorithm>
#include <utility>

#include "absl/strings/match.h"
#include "base/random.h"
#include "base/status_macros.h"
#include "tools/keelctl/keel_calls.h"

namespace keel::ctl {

absl::Status MigrationTarget::Refresh() {
  KEEL_ASSIGN_OR_RETURN(status_, retry_("Keel", [&] { return CallMigrationStatus(keel_); }));
  return absl::OkStatus();
}

absl::Status MigrationTarget::Claim(uint64_t source_cluster_id) {
  KEEL_RETURN_IF_ERROR(Refresh());
  driver_ = Random::EntropySeed() | 1;
  epoch_ = state().epoch() + 1;
  next_sequence_ = 0;
  queue_.Clear();
  queue_bytes_ = 0;
  api::MigrationStepRequest step;
  step.mutable_claim()->set_source_cluster_id(source_cluster_id);
  step.mutable_claim()->set_epoch(epoch_);
  return Send(std::move(step));
}

absl::Status MigrationTarget::Release() {
  api::MigrationStepRequest step;
  step.set_release(true);
  // After a step with an unknown outcome, the release has the same sequence number, so only one of the two is applied.
  while (is_driver() && !is_open()) {
    const absl::Status sent = Send(step);
    if (absl::IsAborted(sent)) return Refresh();
    KEEL_RETURN_IF_ERROR(sent);
  }
  return absl::OkStatus();
}

absl::Status MigrationTarget::Send(api::MigrationStepRequest step) {
  step.set_driver(driver_);
  step.set_sequence(next_sequence_);
  absl::StatusOr<api::MigrationResponse> answer = retry_("Keel", [&] { return CallMigrationStep(keel_, step); });
  const absl::string_view error = answer.status().message();
  if (absl::StrContains(error, "too large") || absl::StrContains(error, "larger than max")) {
    constexpr size_t kEnvelopeBytes = 4096;
    return absl::InvalidArgumentError(absl::StrCat(error, "; restart Keel's members with --max-request-bytes=",
                                                   step.ByteSizeLong() + kEnvelopeBytes, " or more, and try again"));
  }
  KEEL_ASSIGN_OR_RETURN(status_, std::move(answer));
  ++next_sequence_;
  return absl::OkStatus();
}

absl::Status MigrationTarget::Add(int32_t sub, const storage::KeyValueFields& kv) {
  constexpr size_t kStepBytes = 512 << 10;
  constexpr size_t kNumberBytes = 64;  // A change's numbers and tags take at most about this much.
  if (std::pair(kv.mod.value(), sub) <= std::pair(state().last_revision(), state().last_sub())) return absl::OkStatus();
  const size_t bytes = kv.key.size() + kv.value.size() + kNumberBytes;
  if (queue_bytes_ > 0 && queue_bytes_ + bytes > std::min<size_t>(kStepBytes, status_.request_bytes_max() / 2)) {
    queue_.set_ends_revision(queue_.changes().rbegin()->kv().mod_revision() < kv.mod.value());
    KEEL_RETURN_IF_ERROR(SendQueue());
  }
  api::MigrationStepRequest::Change* const change = queue_.add_changes();
  change->set_sub(sub);
  storage::FillKeyValue(kv, storage::WithValue::kYes, change->mutable_kv());
  queue_bytes_ += bytes;
  return absl::OkStatus();
}

absl::Status MigrationTarget::Flush() {
  if (queue_bytes_ == 0 && !is_loading()) return absl::OkStatus();
  queue_.set_ends_revision(true);
  queue_.set_ends_snapshot(is_loading());
  return SendQueue();
}

absl::Status MigrationTarget::SendQueue() {
  KEEL_RETURN_IF_ERROR(retry_.Check());
  queue_.set_snapshot_compact_revision(snapshot_compact_revision_);
  api::MigrationStepRequest step;
  step.mutable_changes()->Swap(&queue_);
  queue_bytes_ = 0;
  return Send(std::move(step));
}

}  // namespace keel::ctl
