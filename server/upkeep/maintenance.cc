#include "server/upkeep/maintenance.h"

#include <algorithm>
#include <atomic>
#include <optional>
#include <utility>
#include <vector>

#include "absl/synchronization/mutex.h"
#include "base/job.h"
#include "base/log.h"
#include "server/upkeep/namespace_upkeep.h"
#include "storage/state/namespace_book.h"

namespace keel::server {
namespace {

class MaintenanceImpl final : public Maintenance {
 public:
  MaintenanceImpl(const Options& options, const Clock* clock, storage::StateStore* state, const storage::RaftLog* log,
                  raft::Node* node, Store* store, SpaceAlarm* space_alarm, std::function<void(absl::Status)> on_fatal)
      : options_(options),
        clock_(*clock),
        state_(*state),
        log_(*log),
        node_(*node),
        store_(*store),
        space_alarm_(*space_alarm),
        on_fatal_(std::move(on_fatal)),
        auto_compactor_(options.auto_compaction_mode, options.auto_compaction, clock->Now()),
        namespace_upkeep_(state),
        last_flush_(clock->Now()) {
    job_.Start();
  }

  ~MaintenanceImpl() override { Stop(); }

  void Stop() override { job_.Stop(); }

 private:
  // What the answer to a proposed compaction leaves; shared, since it may come after the end.
  struct Proposed {
    absl::Mutex mu;
    bool in_flight ABSL_GUARDED_BY(mu) = false;
    std::optional<storage::Revision> done ABSL_GUARDED_BY(mu);
    // The same of a change of namespaces.
    bool change_in_flight ABSL_GUARDED_BY(mu) = false;
    bool change_applied ABSL_GUARDED_BY(mu) = false;
  };

  absl::Duration Step() {
    bool more = false;
    const absl::Status status = Turn(&more);
    if (status.ok()) return more ? options_.pause_between_steps : options_.poll_interval;
    on_fatal_(status);
    return Job::kUntilWoken;
  }

  absl::Status Turn(bool* more) {
    if (state_.HasToCompact()) {
      const absl::Time begin = clock_.Now();
      if (!compacting_since_) compacting_since_ = begin;
      const absl::StatusOr<bool> step = state_.CompactStep(options_.revisions_per_step);
      if (!step.ok()) return step.status();
      *more = *step;
      const absl::Time end = clock_.Now();
      options_.compacted(end - begin, *more ? std::nullopt : std::optional(end - *compacting_since_));
      if (!*more) compacting_since_.reset();
    }
    const absl::StatusOr<bool> step = state_.CheckpointIndexStep();
    if (!step.ok()) return step.status();
    *more |= *step;
    PollAutoCompaction();
    *more |= PollNamespaces();
    space_alarm_.Poll();
    return FlushWhenDue();
  }

  absl::Status FlushWhenDue() {
    const absl::Time now = clock_.Now();
    NoteMoves();
    const uint64_t durable = state_.durable_applied().index;
    if (state_.applied().index <= durable) {
      last_flush_ = now;
      return absl::OkStatus();
    }
    if (moved_by_ <= durable && now - last_flush_ < options_.unflushed_age_max &&
        log_.BytesAfter(raft::Index{durable}) <= options_.unflushed_log_bytes_max) {
      return absl::OkStatus();
    }
    // A flush into a deleted directory would end the member, which may hold the last copy of the keys.
    if (absl::IsDataLoss(state_.CheckFilesExist())) return absl::OkStatus();
    const absl::Status status = state_.Flush();
    last_flush_ = clock_.Now();
    if (status.ok()) options_.saved(last_flush_ - now);
    return status;
  }

  // A start calls the peer URLs of the durable state, and a former URL may have passed to another cluster.
  void NoteMoves() {
    for (const storage::MemberRecord& member : std::exchange(members_, state_.members())) {
      const auto present = std::ranges::find(members_, member.id, &storage::MemberRecord::id);
      if (present != members_.end() && present->peer_urls != member.peer_urls) moved_by_ = state_.applied().index;
    }
  }

  void PollAutoCompaction() {
    if (!auto_compactor_.enabled()) return;
    const absl::Time now = clock_.Now();
    {
      absl::MutexLock lock(&proposed_->mu);
      if (proposed_->done) auto_compactor_.Compacted(*std::exchange(proposed_->done, std::nullopt));
      if (proposed_->in_flight) return;
    }
    const bool leads = node_.status().core.role == raft::Role::kLeader;
    const std::optional<storage::Revision> target = auto_compactor_.Poll(now, state_.current_revision(), leads);
    if (target) Propose(*target);
  }

  void Propose(storage::Revision target) {
    {
      absl::MutexLock lock(&proposed_->mu);
      proposed_->in_flight = true;
    }
    command::Command command;
    command.mutable_compaction()->set_revision(target.value());
    KEEL_LOG_INFO("starting auto compaction", {{"revision", target}});
    store_.Propose(Caller::Internal(), std::move(command),
                   [proposed = proposed_, target](absl::StatusOr<ApplyResult> result) {
                     const absl::Status status = result.ok() ? result->status : result.status();
                     // Out of range: somebody has compacted further already.
                     if (!status.ok() && !absl::IsOutOfRange(status)) {
                       KEEL_LOG_WARN("failed auto compaction", {{"revision", target}, {"error", status}});
                     }
                     absl::MutexLock lock(&proposed->mu);
                     proposed->in_flight = false;
                     if (status.ok() || absl::IsOutOfRange(status)) proposed->done = target;
                   });
  }

  // True: keys are being counted, one step after the other.
  bool PollNamespaces() {
    bool failed = false;
    if (namespace_change_.has_value()) {
      absl::MutexLock lock(&proposed_->mu);
      if (proposed_->change_in_flight) return namespace_change_->has_count();
      failed = !proposed_->change_applied;
      if (!failed) namespace_upkeep_.Applied(*namespace_change_);
    }
    namespace_change_.reset();
    if (failed) return false;  // Tried again after a pause.
    const absl::Time now = clock_.Now();
    const bool leads = !state_.namespaces()->empty() && node_.status().core.role == raft::Role::kLeader;
    namespace_change_ = namespace_upkeep_.Poll(now, leads);
    if (!namespace_change_.has_value()) return false;
    {
      absl::MutexLock lock(&proposed_->mu);
      proposed_->change_in_flight = true;
    }
    command::Command command;
    *command.mutable_namespace_change() = *namespace_change_;
    store_.Propose(Caller::Internal(), std::move(command), [proposed = proposed_](absl::StatusOr<ApplyResult> result) {
      absl::MutexLock lock(&proposed->mu);
      proposed->change_in_flight = false;
      // Out of range: the store is compacted further already.
      proposed->change_applied = result.ok() && (result->status.ok() || absl::IsOutOfRange(result->status));
    });
    return namespace_change_->has_count();
  }

  const Options options_;
  const Clock& clock_;
  storage::StateStore& state_;
  const storage::RaftLog& log_;
  raft::Node& node_;
  Store& store_;
  SpaceAlarm& space_alarm_;
  const std::function<void(absl::Status)> on_fatal_;

  // The job's.
  AutoCompactor auto_compactor_;
  NamespaceUpkeep namespace_upkeep_;
  std::optional<command::NamespaceChange> namespace_change_;  // The one that was proposed last, until it has ended.
  std::optional<absl::Time> compacting_since_;  // The first step of the removal that is under way.
  absl::Time last_flush_;                       // Or when there last was nothing to flush.
  std::vector<storage::MemberRecord> members_ = state_.members();
  uint64_t moved_by_ = 0;  // No member's peer URLs have changed after this entry.
  const std::shared_ptr<Proposed> proposed_ = std::make_shared<Proposed>();

  Job job_{"maintenance", [this] { return Step(); }};
};

}  // namespace

std::unique_ptr<Maintenance> Maintenance::Start(const Options& options, const Clock* clock, storage::StateStore* state,
                                                const storage::RaftLog* log, raft::Node* node, Store* store,
                                                SpaceAlarm* space_alarm, std::function<void(absl::Status)> on_fatal) {
  return std::make_unique<MaintenanceImpl>(options, clock, state, log, node, store, space_alarm, std::move(on_fatal));
}

}  // namespace keel::server
