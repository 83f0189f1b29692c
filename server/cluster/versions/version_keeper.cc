#include "server/cluster/versions/version_keeper.h"

#include <algorithm>
#include <utility>

#include "base/timed_wait.h"
#include "base/version.h"
#include "server/cluster/stopped.h"

namespace keel::server {
namespace {

constexpr size_t kWaitingSurveysMax = 256;

bool LacksVersion(const MemberVersion& member) {
  return !member.record.name.empty() && member.record.version.running == 0;
}

}  // namespace

VersionKeeper::VersionKeeper(Options options, const Member* member)
    : options_(std::move(options)), member_(*member), thread_([this] { Run(); }) {}

void VersionKeeper::Survey(SurveyDone done) {
  absl::Status refusal;
  {
    absl::MutexLock lock(&mu_);
    if (!stopping_ && waiting_.size() < kWaitingSurveysMax) return waiting_.push_back(std::move(done));
    refusal = stopping_ ? ServerStopped() : absl::ResourceExhaustedError("etcdserver: too many requests");
  }
  done(refusal);
}

absl::Status VersionKeeper::Require(const VersionedFeature& feature) const {
  // The records of a member that has just started may be older than a change of versions.
  if (member_.HasCaughtUp() && CheckFeature(Recorded(), feature).ok()) return absl::OkStatus();
  return CheckFeature(Ask(), feature);
}

void VersionKeeper::Stop() {
  {
    absl::MutexLock lock(&mu_);
    stopping_ = true;
  }
  if (thread_.joinable()) thread_.join();
}

void VersionKeeper::Run() {
  absl::Time next_check = member_.clock->Now() + options_.interval;
  while (true) {
    std::vector<SurveyDone> waiting;
    bool stopping = false;
    {
      absl::MutexLock lock(&mu_);
      AwaitFor(&mu_, absl::Condition(this, &VersionKeeper::HasWork), next_check - member_.clock->Now());
      waiting.swap(waiting_);
      stopping = stopping_;
    }
    if (stopping) {
      for (SurveyDone& done : waiting) done(ServerStopped());
      return;
    }
    if (!waiting.empty()) {
      const std::vector<MemberVersion> members = Ask();
      for (SurveyDone& done : waiting) done(members);
    }
    if (member_.clock->Now() < next_check) continue;
    RecordMissingVersions();
    next_check = member_.clock->Now() + options_.interval;
  }
}

std::vector<MemberVersion> VersionKeeper::Recorded() const {
  std::vector<MemberVersion> members;
  for (storage::MemberRecord& record : member_.store->members()) members.push_back({.record = std::move(record)});
  return members;
}

std::vector<MemberVersion> VersionKeeper::Ask() const {
  std::vector<storage::MemberRecord> records = member_.store->members();
  const MemberVersion::Answer own{.release = kVersion, .downgrade_target = DowngradeTarget(records)};
  std::vector<storage::MemberRecord> others = records;
  std::erase_if(others, [this](const storage::MemberRecord& record) { return record.id == member_.member_id; });
  const Answers answers = options_.ask(others);
  auto answer = answers.begin();
  std::vector<MemberVersion> members;
  for (storage::MemberRecord& record : records) {
    const bool is_own = record.id == member_.member_id;
    members.push_back({.record = std::move(record), .answer = is_own ? own : *answer++});
  }
  return members;
}

void VersionKeeper::RecordMissingVersions() const {
  if (!member_.HasCaughtUp() || std::ranges::none_of(Recorded(), LacksVersion)) return;
  for (const MemberVersion& member : Ask()) {
    if (!LacksVersion(member) || member.version() <= kFirstVersion) continue;
    command::VersionChange change;
    change.mutable_observed()->set_member_id(member.record.id);
    change.mutable_observed()->set_starts(member.record.directory.starts);
    change.mutable_observed()->set_version(member.version());
    // The next check repeats a proposal that is lost.
    member_.proposer->Submit(VersionCommand(change), member_.clock->Now() + member_.limits.request_timeout,
                             [](const absl::StatusOr<ApplyResult>& /*result*/) {});
  }
}

command::Command VersionCommand(const command::VersionChange& change) {
  command::Command command;
  command.set_internal(true);
  command.mutable_lease_checkpoint();
  *command.mutable_version_change() = change;
  return command;
}

}  // namespace keel::server
