#include "server/upkeep/archive/archiver.h"

#include <algorithm>
#include <atomic>
#include <optional>
#include <utility>

#include "absl/time/clock.h"
#include "base/job.h"
#include "base/log.h"
#include "base/status_macros.h"
#include "server/upkeep/archive/s3/address.h"
#include "server/upkeep/archive/sealer.h"

namespace keel::server::archive {
namespace {

constexpr absl::Duration kConfirmInterval = absl::Milliseconds(250);
constexpr absl::Duration kDrainAtStop = absl::Seconds(5);
constexpr absl::Duration kCancelledWait = absl::Seconds(2);

class ArchiverImpl final : public Archiver {
 public:
  ArchiverImpl(ArchiverOptions options, storage::StateStore* store, const storage::RaftLog* log,
               raft::StateMachine* state_machine)
      : options_(std::move(options)),
        store_(*store),
        inner_(*state_machine),
        timeline_(std::make_shared<Timeline>(options_.clock, options_.time_of_day, PositionOf(*store))),
        sealer_(options_, {store, log, timeline_.get(), uploader_.get(), base_writer_.get()}) {
    sealer_.Prepare();
  }
  ~ArchiverImpl() override { StopJobs(); }

  absl::Status Apply(std::span<const raft::Entry> entries) override {
    timeline_->BeginApply();
    KEEL_RETURN_IF_ERROR(inner_.Apply(entries));
    timeline_->EndApply(PositionOf(store_));
    return absl::OkStatus();
  }
  absl::Status Install(const raft::SnapshotMeta& meta) override {
    timeline_->BeginApply();
    KEEL_RETURN_IF_ERROR(inner_.Install(meta));
    timeline_->EndApply(PositionOf(store_));
    return absl::OkStatus();
  }
  raft::Index DurableApplied() const override { return std::min(inner_.DurableApplied(), sealer_.truncatable()); }
  bool Accepts(const raft::Payload& command) const override { return inner_.Accepts(command); }
  bool IsQuick(const raft::Entry& entry) const override { return inner_.IsQuick(entry); }
  void OnMembershipAppended(const raft::Entry& entry) override { inner_.OnMembershipAppended(entry); }
  void OnCommandAppended(const raft::Entry& entry) override { inner_.OnCommandAppended(entry); }
  void OnLeadership(raft::Role role, raft::Term term, raft::MemberId leader) override {
    inner_.OnLeadership(role, term, leader);
  }

  void Start() override {
    const std::string interval = absl::FormatDuration(options_.interval);
    if (options_.command.empty()) {
      KEEL_LOG_INFO(
          s3::IsUrl(options_.dir) ? "archiving into a bucket" : "archiving into a directory",
          {{"dir", options_.dir}, {"interval", interval}, {"retention", absl::FormatDuration(options_.retention)}});
    } else {
      KEEL_LOG_INFO("archiving through a command; this member removes no old files", {{"interval", interval}});
    }
    if (!options_.recipients.empty()) {
      KEEL_LOG_INFO("new files of the archive are encrypted", {{"recipients", options_.recipients.size()}});
    }
    is_started_ = true;
    for (Job* job : {&sealing_, &uploading_, &writing_bases_}) job->Start();
  }

  void Poll() override {
    PollSealer();
    base_writer_->Poll();
    uploader_->Poll();
  }

  void Stop() override {
    if (stopped_.exchange(true)) return;
    sealing_.Stop();
    sealer_.Finish();
    if (!is_started_) return uploader_->Poll();
    const uint64_t failures = uploader_->failures();
    const absl::Time deadline = Clock::Real().Now() + kDrainAtStop;
    const auto is_busy = [this] { return !sealer_.CollectJob() || uploader_->backlog().files > 0; };
    while (is_busy() && uploader_->failures() == failures && Clock::Real().Now() < deadline) {
      absl::SleepFor(absl::Milliseconds(5));
    }
    StopJobs();
    if (const size_t files = uploader_->backlog().files; files > 0) {
      KEEL_LOG_WARN("files are not in the archive yet; the next start stores them",
                    {{"files", files}, {"dir", options_.spool_dir()}});
    }
  }

  ArchiveStats stats() const override {
    // Finds the oldest change that is not archived yet. Reads the stages in pipeline order, so that a change that moves
    // on meanwhile is not missed.
    absl::Time oldest = timeline_->oldest_change();
    oldest = std::min(oldest, sealer_.without_base_since());
    const Uploader::Backlog backlog = uploader_->backlog();
    oldest = std::min(oldest, backlog.oldest_change);
    const bool is_current = oldest == absl::InfiniteFuture();
    return {.lag = is_current ? absl::ZeroDuration() : std::max(options_.clock->Now() - oldest, absl::Microseconds(1)),
            .lag_limit = std::max(3 * options_.interval, absl::Seconds(5)),
            .failures = sealer_.failures() + uploader_->failures(),
            .last_base = sealer_.last_base_time(),
            .backlog_bytes = backlog.piece_bytes,
            .first_base = sealer_.first_base_time(),
            .is_failing = sealer_.is_failing(),
            .is_contested = sealer_.is_contested()};
  }

 private:
  void PollSealer() {
    Confirm();
    sealer_.Poll();
    ReportLag();
  }

  // Confirms by a read index that the member is up to date. A member that is cut off or catching up applies entries
  // long after their commit.
  void Confirm() {
    const absl::Time now = options_.clock->Now();
    if (now - confirm_asked_ < kConfirmInterval || is_confirming_->exchange(true)) return;
    confirm_asked_ = now;
    options_.read_index([timeline = timeline_, is_confirming = is_confirming_, now](bool ok) {
      if (ok) timeline->Confirm(now);
      *is_confirming = false;
    });
  }

  void ReportLag() {
    const ArchiveStats current = stats();
    const absl::Time now = options_.clock->Now();
    if (current.lag <= current.lag_limit) {
      if (lag_reported_ != absl::InfinitePast()) KEEL_LOG_INFO("the archive has caught up");
      lag_reported_ = absl::InfinitePast();
    } else if (now - lag_reported_ >= absl::Minutes(1)) {
      lag_reported_ = now;
      KEEL_LOG_ERROR("the archive lags behind: recent changes cannot be restored from it",
                     {{"lag-seconds", absl::ToInt64Seconds(current.lag)},
                      {"backlog-bytes", current.backlog_bytes},
                      {"backlog-bytes-max", options_.backlog_bytes}});
    }
  }

  void StopJobs() {
    sealing_.Stop();
    uploader_->Cancel();
    base_writer_->Cancel();
    if (!std::exchange(is_started_, false)) return;
    for (Job* job : {&uploading_, &writing_bases_}) {
      if (!job->Stop(kCancelledWait))
        KEEL_LOG_WARN("the archive does not answer; the member stops without waiting for it");
    }
  }

  Job::Step Polling(std::function<void()> poll) const {
    return [poll = std::move(poll), pause = std::min(options_.interval / 20, absl::Milliseconds(100))] {
      poll();
      return pause;
    };
  }

  const ArchiverOptions options_;
  const storage::StateStore& store_;
  raft::StateMachine& inner_;
  // Shared with callbacks and jobs that may outlive this object.
  const std::shared_ptr<Timeline> timeline_;
  const std::shared_ptr<Uploader> uploader_ = std::make_shared<Uploader>(options_);
  const std::shared_ptr<BaseWriter> base_writer_ = std::make_shared<BaseWriter>(options_);
  const std::shared_ptr<std::atomic<bool>> is_confirming_ = std::make_shared<std::atomic<bool>>(false);

  // Only the sealing job uses these fields.
  Sealer sealer_;
  absl::Time confirm_asked_ = absl::InfinitePast();
  absl::Time lag_reported_ = absl::InfinitePast();

  std::atomic<bool> stopped_ = false;
  bool is_started_ = false;
  Job sealing_{"archive-seal", Polling([this] { PollSealer(); })};
  Job uploading_{"archive-upload", Polling([uploader = uploader_] { uploader->Poll(); })};
  Job writing_bases_{"archive-base", Polling([writer = base_writer_] { writer->Poll(); })};
};

}  // namespace

Position PositionOf(const storage::StateStore& store) {
  const storage::AppliedPosition applied = store.applied();
  return {applied.index, applied.term, store.current_revision().value(), store.hash_samples().back().hash};
}

std::unique_ptr<Archiver> Archiver::Create(ArchiverOptions options, storage::StateStore* store,
                                           const storage::RaftLog* log, raft::StateMachine* state_machine) {
  if (!options.time_of_day) options.time_of_day = [] { return absl::Now(); };
  return std::make_unique<ArchiverImpl>(std::move(options), store, log, state_machine);
}

}  // namespace keel::server::archive
