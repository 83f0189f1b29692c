#include "tools/keelctl/migrate/migrate_cutover.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/status_macros.h"

namespace keel::ctl {
namespace {

// An alarm's member id has the claim's epoch in these bits, and the migration's id in the others.
constexpr uint64_t kAlarmEpochMask = (1 << 24) - 1;

uint64_t CutoverAlarmOf(const MigrationTarget& keel) {
  return (keel.state().id() & ~kAlarmEpochMask) | (keel.epoch() & kAlarmEpochMask);
}

// Disarms the alarms of this claim and of earlier ones. Fails if another alarm still stops etcd's writes.
absl::Status ResumeEtcd(MigrationEnds& ends) {
  KEEL_ASSIGN_OR_RETURN(const std::vector<uint64_t> alarms, ends.etcd.CorruptAlarms());
  absl::Status left;
  for (const uint64_t id : alarms) {
    if (IsCutoverAlarm(ends.keel.state(), id) && id <= CutoverAlarmOf(ends.keel)) {
      KEEL_RETURN_IF_ERROR(ends.etcd.SetCorruptAlarm(id, false));
    } else {
      left = absl::FailedPreconditionError(absl::StrCat("etcd has another CORRUPT alarm, for member ", id));
    }
  }
  return left;
}

absl::Status CheckNoForeignAlarm(const api::MigrationState& state, const std::vector<uint64_t>& alarms) {
  for (const uint64_t id : alarms) {
    if (IsCutoverAlarm(state, id)) continue;
    return absl::FailedPreconditionError(absl::StrCat("etcd has a CORRUPT alarm for member ", id,
                                                      ": its data is damaged, or it has moved to another cluster"));
  }
  return absl::OkStatus();
}

class Cutover {
 public:
  explicit Cutover(MigrationEnds& ends) : ends_(ends), copier_(ends) {}

  absl::StatusOr<CutoverResult> Run(absl::Duration max_pause) {
    KEEL_ASSIGN_OR_RETURN(const std::vector<uint64_t> alarms, ends_.etcd.CorruptAlarms());
    KEEL_RETURN_IF_ERROR(CheckNoForeignAlarm(ends_.keel.state(), alarms));
    KEEL_RETURN_IF_ERROR(ends_.keel.Claim(ends_.source_cluster_id));
    absl::Status status = Prepare();
    const absl::Time paused = Clock::Real().Now();
    ends_.retry.LimitPause(max_pause);
    if (status.ok()) status = Switch();
    ends_.retry.LimitPause(absl::InfiniteDuration());
    if (!status.ok()) KEEL_RETURN_IF_ERROR(Recover(status));
    return CutoverResult{.revision = ends_.keel.state().complete_revision(),
                         .leases = leases_.size(),
                         .pause = Clock::Real().Now() - paused};
  }

 private:
  // Does the work that grows with the data, while etcd still accepts writes.
  absl::Status Prepare() {
    KEEL_RETURN_IF_ERROR(copier_.CopyAccounts(/*is_final=*/false));
    KEEL_ASSIGN_OR_RETURN(const std::string verdict, copier_.Verify());
    ends_.log << verdict << "\n";
    KEEL_ASSIGN_OR_RETURN(leases_, ends_.etcd.ListLeases({}));
    // Each round copies what was written during the one before, so the rounds get shorter.
    constexpr int kRoundsMax = 10;
    for (int round = 0; round < kRoundsMax; ++round) {
      const absl::Time began = Clock::Real().Now();
      KEEL_RETURN_IF_ERROR(copier_.CatchUp().status());
      if (Clock::Real().Now() - began < absl::Milliseconds(100)) break;
    }
    return ends_.retry.Check();
  }

  absl::Status Switch() {
    const uint64_t alarm = CutoverAlarmOf(ends_.keel);
    KEEL_RETURN_IF_ERROR(ends_.etcd.SetCorruptAlarm(alarm, true));
    KEEL_ASSIGN_OR_RETURN(const int64_t revision, copier_.CatchUp());
    // A lease id may have been granted again with another TTL, so all are looked up again unless that takes too long.
    constexpr size_t kLookUpsMax = 1000;
    if (leases_.size() <= kLookUpsMax) leases_.clear();
    KEEL_ASSIGN_OR_RETURN(leases_, ends_.etcd.ListLeases(leases_));
    KEEL_RETURN_IF_ERROR(copier_.CopyAccounts(/*is_final=*/true));
    KEEL_RETURN_IF_ERROR(CheckFinal(revision, alarm));

    api::MigrationStepRequest step;
    api::MigrationStepRequest::Open& open = *step.mutable_open();
    open.set_revision(revision);
    uint64_t previous = 0;
    for (const auto& [id, ttl] : leases_) {
      open.add_lease_id_deltas(id - std::exchange(previous, id));
      open.add_lease_ttls(ttl);
    }
    KEEL_RETURN_IF_ERROR(ends_.retry.Check());
    may_have_opened_ = true;
    return ends_.keel.Send(std::move(step));
  }

  // Checks that etcd has stood still, and has as many keys as the copy.
  absl::Status CheckFinal(int64_t revision, uint64_t alarm) {
    const auto count = [&] { return ends_.etcd.client().kv().Get("", {.prefix = true, .count_only = true}); };
    KEEL_ASSIGN_OR_RETURN(const RangeResponse all, ends_.retry("etcd", count));
    KEEL_ASSIGN_OR_RETURN(const std::vector<uint64_t> alarms, ends_.etcd.CorruptAlarms());
    if (all.header.revision != revision || std::ranges::count(alarms, alarm) == 0) {
      return absl::FailedPreconditionError("etcd's alarm was disarmed during the cut-over");
    }
    if (all.count != ends_.keel.status().keys()) {
      return absl::DataLossError(absl::StrCat("etcd has ", all.count, " keys at revision ", revision, ", and Keel has ",
                                              ends_.keel.status().keys()));
    }
    return CheckNoForeignAlarm(ends_.keel.state(), alarms);
  }

  // Returns OK if Keel has opened in spite of `failure`. Otherwise it lets etcd go on if that is safe.
  absl::Status Recover(const absl::Status& failure) {
    const auto failed = [&](const auto&... state) {
      return absl::UnknownError(absl::StrCat(failure.message(), ". ", state...));
    };
    constexpr char kAdvice[] = "run `keelctl migrate cutover` again, or `keelctl migrate abort`";
    if (may_have_opened_) {
      if (!ends_.keel.Release().ok()) return failed("Keel may have opened, so etcd still refuses writes; ", kAdvice);
      if (ends_.keel.is_open()) return absl::OkStatus();
    }
    const absl::Status resumed = ResumeEtcd(ends_);
    ends_.retry.set_patience(absl::ZeroDuration());
    const bool is_released = ends_.keel.Release().ok();
    if (!resumed.ok()) return failed("etcd may still refuse writes (", resumed.message(), "); ", kAdvice);
    return failed("Nothing was cut over, and etcd accepts writes",
                  is_released ? "" : "; run `keelctl migrate start` again to go on copying");
  }

  MigrationEnds& ends_;
  MigrationCopier copier_;
  LeaseTtls leases_;
  bool may_have_opened_ = false;
};

}  // namespace

absl::StatusOr<CutoverResult> CutOver(MigrationEnds& ends, absl::Duration max_pause) {
  return Cutover(ends).Run(max_pause);
}

absl::Status AbortCutover(MigrationEnds& ends) {
  if (ends.keel.is_open()) {
    return absl::FailedPreconditionError(
        "the cut-over is complete, and Keel may have writes that etcd lacks; to go back, restore etcd from a snapshot "
        "of Keel");
  }
  KEEL_RETURN_IF_ERROR(ends.keel.Claim(ends.source_cluster_id));
  absl::Status status = ResumeEtcd(ends);
  status.Update(ends.keel.Release());
  return status;
}

bool IsCutoverAlarm(const api::MigrationState& state, uint64_t member_id) {
  return state.id() != 0 && (member_id & ~kAlarmEpochMask) == (state.id() & ~kAlarmEpochMask);
}

}  // namespace keel::ctl
