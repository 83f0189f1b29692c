#include "server/member/start/archive_audit.h"

#include <algorithm>
#include <memory>
#include <utility>
#include <vector>
#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "base/log.h"
#include "base/status_macros.h"
#include "server/cluster/healing/decision.h"
#include "server/cluster/joining/layout.h"
#include "server/member/joining/join_file.h"

namespace keel::server {
namespace {

constexpr absl::Duration kAuditPoll = absl::Milliseconds(500);
constexpr int kPausesMax = 256;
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
          archive::Position{pause.index(), pause.term(), pause.revision()}, pause.held_index(),
          pause.ends_by_joining()};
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

struct AuditedMember {
  archive::Origin origin;
  joining::Ancestry ancestry;
  bool has_static_flags = false;
  std::vector<archive::Pause> pauses = {};
};

// Returns what the last pause with lost writes shows.
std::optional<joining::PassedOver> FindPassedOver(const archive::Catalog& catalog, const AuditedMember& member) {
  const auto lacks = [&member](const archive::Position& entry, absl::Time committed_by) {
    return RulesOut(member.ancestry, {raft::Term(entry.term), raft::Index(entry.index)}, committed_by);
  };
  // Clusters with other static flags may share the place, as they may at a founding whose archive can be read.
  archive::Catalog before_founding = catalog;
  std::erase_if(before_founding.histories, [&member](const archive::History& history) {
    return member.has_static_flags && history.cluster_id != member.origin.cluster_id;
  });
  for (auto pause = member.pauses.rbegin(); pause != member.pauses.rend(); ++pause) {
    const std::optional<archive::Moment> lost =
        FindLostWrites(pause->from == absl::UnixEpoch() ? before_founding : catalog, member.origin, *pause, lacks);
    if (!lost.has_value()) continue;
    // Other members may have archived further writes of that side, and may have served before this one.
    const absl::Time resumed = std::min(pause->until, FirstElectionAfter(member.ancestry, lost->time));
    joining::PassedOver passed;
    passed.set_revision(lost->position.revision);
    passed.set_archived_by(absl::ToUnixMicros(std::max(lost->time, resumed)));
    passed.set_held_index(pause->held_index);
    return passed;
  }
  return std::nullopt;
}

}  // namespace

void BeginPause(absl::Time from, uint64_t held_index, joining::Record* record) {
  if (IsPaused(*record)) return;
  if (auto& pauses = *record->mutable_pauses(); pauses.size() >= kPausesMax) {
    // A longer pause hides no write. The first one stays as it is, because it may be of another kind.
    pauses[2].set_from(std::min(pauses[1].from(), pauses[2].from()));
    pauses[2].set_held_index(pauses[1].held_index());
    pauses.DeleteSubrange(1, 1);
  }
  joining::Pause& pause = *record->add_pauses();
  pause.set_from(absl::ToUnixMicros(from));
  pause.set_held_index(held_index);
}

void BeginFirstPause(const joining::Standing* sponsor, joining::Record* record) {
  ForgetPauses(record);
  BeginPause(absl::UnixEpoch(), sponsor != nullptr ? sponsor->applied_index() : 0, record);
  if (sponsor == nullptr) return;
  record->mutable_pauses(0)->set_ends_by_joining(true);
  *record->mutable_pauses(0)->mutable_ancestry() = sponsor->ancestry();
}

void ForgetPauses(joining::Record* record) {
  record->clear_pauses();
  record->clear_passed_over();
}

ArchiveAudit::ArchiveAudit(const Config* config, const Bootstrapped* data)
    : config_(*config), data_(*data), served_at_(absl::Now()), resumed_at_(Clock::Real().Now()) {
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
  if (const int64_t time = record.passed_over().archived_by(); std::exchange(warned_of_, time) != time && time != 0) {
    Metrics::Labels labels = LabelsOf(record);
    KEEL_LOG_ERROR(
        "the archive has writes that this cluster lacks, so no file expires; run `keelctl doctor`",
        {{"dir", config_.archive_dir}, {"revision", labels["revision"]}, {"archived-by", labels["archived_by"]}});
  }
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
  is_reading_ = false;
  resumed_at_ = Clock::Real().Now();
  if (next_look_ != absl::InfiniteFuture()) next_look_ = resumed_at_;
}

std::function<bool()> ArchiveAudit::GuardRetention() const {
  const joining::Record record = data_.join_file->record();
  if (record.has_passed_over() || IsPaused(record)) return [] { return false; };
  if (record.pauses().empty()) return nullptr;
  return [compare = Comparison(record)] {
    const Finding finding = compare();
    return finding.ok() && !finding->has_value();
  };
}

void ArchiveAudit::Look(const joining::Record& record) {
  const absl::Time began = Clock::Real().Now();
  absl::MutexLock lock(&mu_);
  if (began < next_look_) return;
  const auto finding = std::make_shared<Finding>();
  const auto report = [this, record, finding, began, age = began - resumed_at_] {
    if (finding->ok()) Conclude(record, **finding);
    const absl::Time now = Clock::Real().Now();
    const absl::Duration rest = std::max(age / kAgePerRest, kRestPerAudit * (now - began));
    absl::MutexLock report_lock(&mu_);
    next_look_ = now + std::clamp(rest, kAuditRestMin, finding->ok() ? kAuditRestMax : kRestAfterFailureMax);
    job_.Wake();
  };
  if (looks_.Run([finding, compare = Comparison(record)] { *finding = compare(); }, report))
    next_look_ = absl::InfiniteFuture();
}

// `record` has the pauses that the look has begun with.
void ArchiveAudit::Conclude(const joining::Record& record, const std::optional<joining::PassedOver>& passed) {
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

std::function<ArchiveAudit::Finding()> ArchiveAudit::Comparison(const joining::Record& record) const {
  AuditedMember member{.origin = {data_.identity.cluster_id, data_.identity.directory_id},
                       .ancestry = data_.ancestry->Get(),
                       .has_static_flags = config_.join.empty()};
  for (const storage::MemberRecord& each : data_.store->members())
    member.origin.member_directories.push_back(each.directory.id);
  const joining::Rollback rollback = LayoutOf(*data_.store).rollback();
  const uint64_t consent_index = rollback.is_unasked() ? 0 : rollback.index();
  for (const joining::Pause& pause : record.pauses()) {
    archive::Pause& added = member.pauses.emplace_back(PauseOf(pause));
    if (!pause.ends_by_joining()) continue;
    member.ancestry = MergeAncestries(pause.ancestry(), member.ancestry);
    const absl::Time known_from = FirstElectionFrom(member.ancestry, consent_index);
    added.from = pause.from() != 0 ? std::min(added.from, known_from) : known_from;
  }
  return [member, place = config_.archive_dir]() -> Finding {
    KEEL_ASSIGN_OR_RETURN(const archive::Catalog catalog,
                          ScanForPauses(archive::Location(place, {.skips_forbidden = true}), member.pauses));
    return FindPassedOver(catalog, member);
  };
}

}  // namespace keel::server
