#include "server/cluster/versions/version_keeper.h"

#include <algorithm>
#include <utility>

#include "base/errors.h"
#include "base/version.h"

namespace keel::server {
namespace {

constexpr size_t kWaitingSurveysMax = 256;

bool LacksVersion(const MemberVersion& member) {
  return !member.record.name.empty() && member.record.version.running == 0;
}

}  // namespace

VersionKeeper::VersionKeeper(Options options, const Clock* clock, const storage::StateStore* store, Proposer* proposer)
    : options_(std::move(options)), clock_(*clock), store_(*store), proposer_(*proposer) {
  job_.Start(options_.interval);
}

void VersionKeeper::Survey(SurveyDone done) {
  absl::Status refusal;
  {
    absl::MutexLock lock(&mu_);
    job_.Wake();
    if (!stopping_ && waiting_.size() < kWaitingSurveysMax) return waiting_.push_back(std::move(done));
    refusal = stopping_ ? errors::kStopped() : errors::kTooManyRequests();
  }
  done(refusal);
}

absl::Status VersionKeeper::Require(const VersionedFeature& feature) const {
  // Trusts the recorded versions only after this member has caught up. Until then they may be stale.
  if (options_.has_caught_up() && CheckFeature(Recorded(), feature).ok()) return absl::OkStatus();
  return CheckFeature(Ask(), feature);
}

void VersionKeeper::Require(const VersionedFeature& feature, absl::AnyInvocable<void(absl::Status)> done) {
  if (options_.has_caught_up() && CheckFeature(Recorded(), feature).ok()) return done(absl::OkStatus());
  Survey([feature, done = std::move(done)](const absl::StatusOr<std::vector<MemberVersion>>& members) mutable {
    done(members.ok() ? CheckFeature(*members, feature) : members.status());
  });
}

void VersionKeeper::Stop() {
  job_.Stop();
  absl::ReleasableMutexLock lock(&mu_);
  stopping_ = true;
  std::vector<SurveyDone> waiting = std::exchange(waiting_, {});
  lock.Release();
  for (SurveyDone& done : waiting) done(errors::kStopped());
}

absl::Duration VersionKeeper::Step() {
  absl::ReleasableMutexLock lock(&mu_);
  std::vector<SurveyDone> waiting = std::exchange(waiting_, {});
  lock.Release();
  if (!waiting.empty()) {
    const std::vector<MemberVersion> members = Ask();
    for (SurveyDone& done : waiting) done(members);
  }
  if (clock_.Now() >= next_check_) {
    RecordMissingVersions();
    next_check_ = clock_.Now() + options_.interval;
  }
  return next_check_ - clock_.Now();
}

std::vector<MemberVersion> VersionKeeper::Recorded() const {
  std::vector<MemberVersion> members;
  for (storage::MemberRecord& record : store_.members()) members.push_back({.record = std::move(record)});
  return members;
}

std::vector<MemberVersion> VersionKeeper::Ask() const {
  std::vector<storage::MemberRecord> records = store_.members();
  const MemberVersion::Answer own{.release = kVersion, .downgrade_target = DowngradeTarget(records)};
  std::vector<storage::MemberRecord> others = records;
  std::erase_if(others, [this](const storage::MemberRecord& record) { return record.id == options_.member_id; });
  const Answers answers = options_.ask(others);
  auto answer = answers.begin();
  std::vector<MemberVersion> members;
  for (storage::MemberRecord& record : records) {
    const bool is_own = record.id == options_.member_id;
    members.push_back({.record = std::move(record), .answer = is_own ? own : *answer++});
  }
  return members;
}

void VersionKeeper::RecordMissingVersions() const {
  if (!options_.has_caught_up() || std::ranges::none_of(Recorded(), LacksVersion)) return;
  for (const MemberVersion& member : Ask()) {
    if (!LacksVersion(member) || member.version() <= kFirstVersion) continue;
    command::VersionChange change;
    change.mutable_observed()->set_member_id(member.record.id);
    change.mutable_observed()->set_starts(member.record.directory.starts);
    change.mutable_observed()->set_version(member.version());
    // Ignores the result. If the proposal is lost, the next check repeats it.
    proposer_.Submit(VersionCommand(change), clock_.Now() + options_.request_timeout,
                     [](const absl::StatusOr<ApplyResult>& /*result*/) {});
  }
}

uint32_t RecordedClusterVersion(const storage::StateStore& state) {
  std::vector<MemberVersion> members;
  for (storage::MemberRecord& record : state.members()) members.push_back({.record = std::move(record)});
  return ClusterVersion(members);
}

command::Command VersionCommand(const command::VersionChange& change) {
  command::Command command;
  command.set_internal(true);
  command.mutable_lease_checkpoint();
  *command.mutable_version_change() = change;
  return command;
}

}  // namespace keel::server
