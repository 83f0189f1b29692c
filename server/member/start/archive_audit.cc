#include "server/member/start/archive_audit.h"

#include <algorithm>
#include <utility>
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
// The looks become rarer as the pause gets older, and take at most a hundredth of the time.
constexpr int kAgePerRest = 10;
constexpr int kRestPerAudit = 100;
constexpr absl::Duration kAuditRestMin = absl::Seconds(2);
constexpr absl::Duration kRestInTroubleMax = absl::Seconds(30);
constexpr absl::Duration kAuditRestMax = absl::Minutes(10);

Metrics::Labels LabelsOf(const joining::Record& record) {
  const std::optional<joining::PassedOver> last = LastFinding(record);
  if (!last.has_value()) return {};
  return {{"revision", absl::StrCat(last->revision())},
          {"archived_by", archive::TimeText(absl::FromUnixMicros(last->archived_by()))}};
}

// After the clock has been set back, the member's new files must not seem to be from a pause.
void FollowClock(absl::Time now, joining::Record* record) {
  for (joining::Pause& pause : *record->mutable_pauses()) {
    if (pause.until() > absl::ToUnixMicros(now)) pause.set_until(absl::ToUnixMicros(now - 2 * kAuditPoll));
  }
}

// It blocks. With `only_notes` the result has no other files.
absl::StatusOr<archive::Catalog> ScanAndNote(const std::string& place, const PauseCheck& check, bool only_notes) {
  const archive::Location dir(place, {.skips_forbidden = true});
  archive::Catalog catalog;
  if (only_notes || check.pauses().empty()) {
    KEEL_ASSIGN_OR_RETURN(catalog.losses, ListLossNotes(dir));
  } else {
    KEEL_ASSIGN_OR_RETURN(catalog, ScanForPauses(dir, check.pauses()));
    // A few headers show that there is a loss, but only all of them show where it ends.
    if (check.ShowsNewLoss(catalog)) {
      KEEL_ASSIGN_OR_RETURN(catalog,
                            ScanArchive(dir, [](const archive::FileName&) { return archive::Checked::kHeader; }));
    }
  }
  for (const archive::LossNote& note : check.MissingNotes(catalog)) {
    KEEL_RETURN_IF_ERROR(WriteLossNote(dir, note));
    catalog.losses.push_back(note);
  }
  return catalog;
}

}  // namespace

ArchiveAudit::ArchiveAudit(const Config* config, const Bootstrapped* data)
    : config_(*config), data_(*data), served_at_(absl::Now()), resumed_at_(Clock::Real().Now()) {
  data_.join_file->Update([this](joining::Record& record) { FollowClock(served_at_, &record); }).IgnoreError();
}

void ArchiveAudit::Start(const Member* member) {
  member_ = member;
  member_->metrics->AddInfo("keel_archive_passed_over_info",
                            "1 if --archive-dir has writes that this cluster has lost without your consent. The labels "
                            "have one of their revisions, and the value for `keelctl restore --archived-by`.",
                            [file = data_.join_file] { return LabelsOf(file->record()); });
  member_->metrics->AddSeries(
      {.name = "keel_archive_held",
       .help = "1 if any member has noted lost writes in --archive-dir, so that no file expires until you accept that.",
       .value = [this] { return is_held_ ? 1 : 0; }});
  job_.Start();
}

void ArchiveAudit::Stop() {
  job_.Stop();
  looks_.Stop();
  TakeRead();
}

// A write of the file JOIN that fails is repeated in the next step.
absl::Duration ArchiveAudit::Step() {
  TakeRead();
  const absl::Time now = absl::Now();
  // A machine can also be set back with its memory, or be cut off while a copy serves, so a pause needs no restart.
  const bool has_paused = now - served_at_ > kPatienceTimeouts * absl::Milliseconds(config_.election_ms) + kAuditPoll;
  const joining::Rollback rollback = LayoutOf(*data_.store).rollback();
  const absl::Status saved = data_.join_file->Update([&](joining::Record& record) {
    FollowClock(now, &record);
    if (has_paused) BeginPause(served_at_, data_.store->applied().index, &record);
    if (rollback.index() != 0) ForgetPauseOf(rollback, data_.ancestry->Get(), &record);
  });
  if (saved.ok() && member_->node->leader() != raft::kNobody) served_at_ = now;

  const joining::Record record = data_.join_file->record();
  if (IsPaused(record)) {
    ReadWithQuorum({.began = now, .ends_pause = true});
  } else if (look_ == nullptr) {
    if (!record.has_owed_rollback() && Clock::Real().Now() >= next_look_) BeginLook(record);
  } else if (look_->has_listed) {
    look_->catalog.ok() && !look_->catalog->histories.empty() ? ReadWithQuorum({.began = now}) : EndLook();
  }
  if (Metrics::Labels labels = LabelsOf(record); std::exchange(warned_of_, labels) != labels && !labels.empty()) {
    KEEL_LOG_ERROR(
        "the archive has writes that this cluster lacks, so no file expires; run `keelctl doctor`",
        {{"dir", config_.archive_dir}, {"revision", labels["revision"]}, {"archived-by", labels["archived_by"]}});
  }
  return kAuditPoll;
}

void ArchiveAudit::ReadWithQuorum(Read read) {
  if (is_reading_.exchange(true)) return;
  const absl::Time deadline = member_->clock->Now() + absl::Milliseconds(config_.election_ms);
  member_->AwaitCurrent(deadline, [this, read](const absl::Status& status) mutable {
    if (status.ok()) {
      const storage::AppliedPosition applied = data_.store->applied();
      read.result = {applied.index, applied.term, data_.store->current_revision().value()};
      absl::MutexLock lock(&mu_);
      read_ = read;
    } else {
      is_reading_ = false;
    }
    if (status.ok() || absl::IsDeadlineExceeded(status)) job_.Wake();
  });
}

// If the end of a pause cannot be written, the next step reads again.
void ArchiveAudit::TakeRead() {
  absl::ReleasableMutexLock lock(&mu_);
  const std::optional<Read> read = std::exchange(read_, std::nullopt);
  lock.Release();
  if (!read.has_value()) return;
  is_reading_ = false;
  if (!read->ends_pause) {
    look_->check.Confirm(read->result.index, data_.ancestry->Get());
    return EndLook();
  }
  if (!data_.join_file->Update([&](joining::Record& record) { EndPause(read->began, read->result, &record); }).ok())
    return;
  served_at_ = std::max(served_at_, read->began);
  next_look_ = resumed_at_ = Clock::Real().Now();
  seeks_only_notes_ = false;
}

std::function<bool()> ArchiveAudit::GuardRetention() const {
  const joining::Record record = data_.join_file->record();
  if (LastFinding(record).has_value() || IsPaused(record)) return [] { return false; };
  if (record.pauses().empty()) return nullptr;
  return [place = config_.archive_dir, check = CheckOf(record)] {
    const absl::StatusOr<archive::Catalog> catalog = ScanAndNote(place, check, /*only_notes=*/false);
    return catalog.ok() && !check.ShowsLoss(*catalog);
  };
}

void ArchiveAudit::BeginLook(const joining::Record& record) {
  const auto look = std::make_shared<Look>(CheckOf(record));
  const auto list = [look, place = config_.archive_dir, only_notes = seeks_only_notes_] {
    const absl::Time began = Clock::Real().Now();
    look->catalog = ScanAndNote(place, look->check, only_notes);
    look->took = Clock::Real().Now() - began;
    look->has_listed = true;
  };
  if (!looks_.Run(list, [this] { job_.Wake(); })) return;
  look_ = look;
  next_look_ = absl::InfiniteFuture();
}

void ArchiveAudit::EndLook() {
  const std::shared_ptr<Look> look = std::exchange(look_, nullptr);
  bool has_news = false;  // A new finding needs its note at once.
  if (look->catalog.ok()) {
    const auto conclude = [&](joining::Record& record) { has_news = look->check.Conclude(*look->catalog, &record); };
    const bool is_saved = data_.join_file->Update(conclude).ok();
    const bool has_paused_since = next_look_ != absl::InfiniteFuture();
    has_news = has_news && is_saved;
    seeks_only_notes_ =
        is_saved && !has_news && !has_paused_since && archive::Location(config_.archive_dir).is_bucket();
    if (!is_held_.exchange(HasOpenLoss(look->catalog->losses, look->check.cluster_id())) && is_held_)
      KEEL_LOG_WARN("the archive has a note of lost writes, so no file expires; see `keelctl archive status`");
  }
  const absl::Time now = Clock::Real().Now();
  const absl::Duration rest =
      std::clamp(std::max((now - resumed_at_) / kAgePerRest, kRestPerAudit * look->took), kAuditRestMin,
                 look->catalog.ok() && !is_held_ ? kAuditRestMax : kRestInTroubleMax);
  next_look_ = std::min(next_look_, has_news ? now : now + rest);
}

PauseCheck ArchiveAudit::CheckOf(const joining::Record& record) const {
  PauseCheck::Member member{.origin = {data_.identity.cluster_id, data_.identity.directory_id},
                            .ancestry = data_.ancestry->Get(),
                            .consents = ConsentsOf(LayoutOf(*data_.store)),
                            .has_static_flags = config_.join.empty()};
  for (const storage::MemberRecord& each : data_.store->members())
    member.origin.member_directories.push_back(each.directory.id);
  return {record, std::move(member)};
}

}  // namespace keel::server
