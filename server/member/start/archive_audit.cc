#include "server/member/start/archive_audit.h"

#include <algorithm>
#include <utility>
#include <vector>
#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "base/log.h"
#include "server/cluster/healing/decision.h"
#include "server/cluster/joining/layout.h"
#include "server/member/joining/join_file.h"

namespace keel::server {
namespace {

constexpr absl::Duration kAuditPoll = absl::Milliseconds(500);
constexpr int kPausesMax = 16;
// A directory that can be read may still be the mount point, so its pauses are compared again for this long.
constexpr absl::Duration kMountAwaitedFor = absl::Hours(24 * 7);
// The looks become rarer as the pause gets older, and take at most a hundredth of the time.
constexpr int kAgePerRest = 10;
constexpr int kRestPerAudit = 100;
constexpr absl::Duration kAuditRestMin = absl::Seconds(2);
constexpr absl::Duration kRestAfterFailureMax = absl::Seconds(30);
constexpr absl::Duration kAuditRestMax = absl::Minutes(10);

bool IsPaused(const joining::Record& record) {
  return !record.pauses().empty() && record.pauses().rbegin()->until() == 0;
}

archive::Pause PauseOf(const joining::Pause& pause) {
  return {absl::FromUnixMicros(pause.from()), absl::FromUnixMicros(pause.until()),
          archive::Position{pause.index(), pause.term(), pause.revision()}};
}

Metrics::Labels LabelsOf(const joining::Record& record) {
  if (!record.has_passed_over()) return {};
  return {{"revision", absl::StrCat(record.passed_over().revision())},
          {"archived_by", archive::TimeText(absl::FromUnixMicros(record.passed_over().archived_by()))}};
}

void ErasePauses(joining::Record* record, absl::FunctionRef<bool(const joining::Pause&)> test) {
  auto& pauses = *record->mutable_pauses();
  pauses.erase(std::remove_if(pauses.begin(), pauses.end(), test), pauses.end());
}

// A recovery or an accepted loss on any member has the operator's consent.
void ForgetPausesBefore(const joining::Rollback& rollback, joining::Record* record) {
  if (rollback.is_unasked()) return;
  ErasePauses(record, [&rollback](const joining::Pause& pause) { return pause.held_index() < rollback.index(); });
  if (record->passed_over().held_index() < rollback.index()) record->clear_passed_over();
}

}  // namespace

void BeginPause(absl::Time from, uint64_t held_index, joining::Record* record) {
  if (IsPaused(*record) || record->has_passed_over()) return;
  if (record->pauses_size() >= kPausesMax) record->mutable_pauses()->erase(record->pauses().begin());
  joining::Pause& pause = *record->add_pauses();
  pause.set_from(absl::ToUnixMicros(from));
  pause.set_held_index(held_index);
}

void ForgetPauses(joining::Record* record) {
  record->clear_pauses();
  record->clear_passed_over();
}

ArchiveAudit::ArchiveAudit(const Config* config, const Bootstrapped* data)
    : config_(*config), data_(*data), served_at_(absl::Now()), resumed_at_(Clock::Real().Now()) {
  const joining::Record record = data_.join_file->record();
  holds_retention_ = record.has_passed_over() || !record.pauses().empty();
  FollowClock(served_at_);
}

void ArchiveAudit::Start(const Member* member) {
  member_ = member;
  member_->metrics->AddInfo("keel_archive_passed_over_info",
                            "1 if --archive-dir has writes that this cluster has lost without your consent. The labels "
                            "have one of their revisions, and the value for `keelctl restore --archived-by`.",
                            [file = data_.join_file] { return LabelsOf(file->record()); });
  job_.Start();
}

void ArchiveAudit::Stop() {
  job_.Stop();
  looks_.Stop();
  EndPause();
}

// A write of the file JOIN that fails is repeated in the next step.
absl::Duration ArchiveAudit::Step() {
  const absl::Time now = absl::Now();
  FollowClock(now);
  EndPause();
  // A machine can also be set back with its memory, or be cut off while a copy serves, so a pause needs no restart.
  const bool has_paused = now - served_at_ > kPatienceTimeouts * absl::Milliseconds(config_.election_ms) + kAuditPoll;
  const joining::Rollback rollback = LayoutOf(*data_.store).rollback();
  const absl::Status saved = data_.join_file->Update([&](joining::Record& record) {
    if (has_paused) BeginPause(served_at_, data_.store->applied().index, &record);
    ForgetPausesBefore(rollback, &record);
  });
  if (saved.ok() && member_->node->leader() != raft::kNobody) served_at_ = now;

  const joining::Record record = data_.join_file->record();
  if (IsPaused(record)) {
    ReadWithQuorum(now);
  } else if (!record.pauses().empty() && !record.has_owed_rollback()) {
    Look(record);
  }
  if (record.has_passed_over() && !std::exchange(has_warned_, true)) {
    Metrics::Labels labels = LabelsOf(record);
    KEEL_LOG_ERROR(
        "the archive has writes that this cluster lacks, so no file expires; run `keelctl doctor`",
        {{"dir", config_.archive_dir}, {"revision", labels["revision"]}, {"archived-by", labels["archived_by"]}});
  }
  absl::MutexLock lock(&mu_);
  const joining::Record current = data_.join_file->record();
  holds_retention_ = current.has_passed_over() || IsPaused(current) || (!current.pauses().empty() && !has_looked_);
  return kAuditPoll;
}

// After the clock has been set back, the member's new files must not seem to be from a pause.
void ArchiveAudit::FollowClock(absl::Time now) {
  const auto end_earlier = [now](joining::Record& record) {
    for (joining::Pause& pause : *record.mutable_pauses()) {
      if (pause.until() > absl::ToUnixMicros(now)) pause.set_until(absl::ToUnixMicros(now - 2 * kAuditPoll));
    }
  };
  data_.join_file->Update(end_earlier).IgnoreError();
}

void ArchiveAudit::ReadWithQuorum(absl::Time now) {
  if (is_reading_.exchange(true)) return;
  const absl::Time deadline = member_->clock->Now() + absl::Milliseconds(config_.election_ms);
  member_->AwaitCurrent(deadline, [this, now](const absl::Status& status) {
    if (status.ok()) {
      const storage::AppliedPosition applied = data_.store->applied();
      absl::MutexLock lock(&mu_);
      read_ = {.until = now, .resumed = {applied.index, applied.term, data_.store->current_revision().value()}};
    } else {
      is_reading_ = false;
    }
    if (status.ok() || absl::IsDeadlineExceeded(status)) job_.Wake();
  });
}

void ArchiveAudit::EndPause() {
  absl::MutexLock lock(&mu_);
  if (!read_.has_value()) return;
  const absl::Status saved = data_.join_file->Update([&read = *read_](joining::Record& record) {
    if (!IsPaused(record)) return;
    joining::Pause& pause = *record.mutable_pauses()->rbegin();
    pause.set_until(absl::ToUnixMicros(read.until));
    pause.set_index(read.resumed.index);
    pause.set_term(read.resumed.term);
    pause.set_revision(read.resumed.revision);
  });
  if (!saved.ok()) return;
  served_at_ = std::max(served_at_, read_->until);
  read_.reset();
  is_reading_ = has_looked_ = false;
  resumed_at_ = Clock::Real().Now();
  if (next_look_ != absl::InfiniteFuture()) next_look_ = resumed_at_;
}

void ArchiveAudit::Look(const joining::Record& record) {
  const absl::Time began = Clock::Real().Now();
  absl::MutexLock lock(&mu_);
  if (began < next_look_) return;
  std::vector<archive::Pause> pauses;
  std::ranges::transform(record.pauses(), std::back_inserter(pauses), PauseOf);
  const auto catalog = std::make_shared<absl::StatusOr<archive::Catalog>>();
  const auto scan = [catalog, pauses, place = config_.archive_dir] {
    *catalog = ScanForPauses(archive::Location(place, {.skips_forbidden = true}), pauses);
  };
  const auto report = [this, record, catalog, began, age = began - resumed_at_] {
    Conclude(record, *catalog);
    const absl::Time now = Clock::Real().Now();
    const absl::Duration rest = std::max(age / kAgePerRest, kRestPerAudit * (now - began));
    absl::MutexLock report_lock(&mu_);
    next_look_ = now + std::clamp(rest, kAuditRestMin, catalog->ok() ? kAuditRestMax : kRestAfterFailureMax);
    has_looked_ = true;
    job_.Wake();
  };
  if (looks_.Run(scan, report)) next_look_ = absl::InfiniteFuture();
}

// `record` has the pauses that the look has begun with.
void ArchiveAudit::Conclude(const joining::Record& record, const absl::StatusOr<archive::Catalog>& catalog) {
  if (!catalog.ok()) return;
  const archive::Origin own = OwnOrigin();
  const joining::Ancestry ancestry = data_.ancestry->Get();
  const auto lacks = [&ancestry](const archive::Position& entry, absl::Time committed_by) {
    return RulesOut(ancestry, {raft::Term(entry.term), raft::Index(entry.index)}, committed_by);
  };
  std::optional<joining::PassedOver> passed;
  for (const joining::Pause& pause : record.pauses()) {
    archive::Catalog relevant = *catalog;
    // Clusters with other flags may share the place, as they may at a founding whose archive can be read.
    if (pause.from() == 0 && config_.join.empty())
      std::erase_if(relevant.histories, [&own](const auto& history) { return history.cluster_id != own.cluster_id; });
    const std::optional<archive::Moment> lost = FindLostWrites(relevant, own, PauseOf(pause), lacks);
    if (!lost.has_value()) continue;
    // Other members may have archived further writes of that side, and may have served before this one.
    const absl::Time resumed = std::min(PauseOf(pause).until, FirstElectionAfter(ancestry, lost->time));
    passed.emplace().set_revision(lost->position.revision);
    passed->set_archived_by(absl::ToUnixMicros(std::max(lost->time, resumed)));
    passed->set_held_index(pause.held_index());
  }
  const int64_t settled_until = archive::Location(config_.archive_dir).is_bucket()
                                    ? record.pauses().rbegin()->until()
                                    : absl::ToUnixMicros(absl::Now() - kMountAwaitedFor);
  const auto conclude = [&](joining::Record& current) {
    ErasePauses(&current, [&](const joining::Pause& pause) {
      return passed.has_value() || (pause.until() != 0 && pause.until() <= settled_until);
    });
    if (passed.has_value()) *current.mutable_passed_over() = *passed;
  };
  data_.join_file->Update(conclude).IgnoreError();  // The next look finds the same.
}

archive::Origin ArchiveAudit::OwnOrigin() const {
  archive::Origin own{.cluster_id = data_.identity.cluster_id, .directory_id = data_.identity.directory_id};
  for (const storage::MemberRecord& member : data_.store->members())
    own.member_directories.push_back(member.directory.id);
  return own;
}

}  // namespace keel::server
