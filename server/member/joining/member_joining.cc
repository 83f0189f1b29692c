#include "server/member/joining/member_joining.h"

#include <algorithm>
#include "server/cluster/joining/layout.h"
#include "server/member/joining/join_file.h"
#include "server/member/joining/join_flags.h"

namespace keel::server {
namespace {

constexpr absl::Duration kSizeFilePoll = absl::Milliseconds(500);

joining::Profile OwnProfile(const Config& config, uint64_t member_id) {
  joining::Profile profile;
  profile.set_member_id(member_id);
  profile.set_zone(config.zone);
  if (const auto listed = std::ranges::find(config.leader_zones, config.zone); listed != config.leader_zones.end()) {
    profile.set_leader_rank(static_cast<uint32_t>(listed - config.leader_zones.begin() + 1));
  }
  return profile;
}

}  // namespace

MemberJoining::MemberJoining(const Config* config, const Bootstrapped* data, const Member* member, PeerNetwork* network)
    : config_(*config), member_(member), declared_size_(ReadClusterSize(*config).value_or(0)) {
  if (!config_.leader_zones.empty() && config_.zone.empty())
    KEEL_LOG_WARN("--leader-zones cannot prefer this member, because it has no --zone");
  const auto declared_size = [this] {
    // While the size file is unusable, the last published value stands.
    if (declared_size_ != 0 || config_.join.empty()) return declared_size_.load();
    return ProfileOf(LayoutOf(*member_->state), member_->member_id).declared_size();
  };
  const auto is_damaged = [member, data] {
    return !member->data_health().ok() || !data->store->CheckFilesExist().ok() || !data->log->CheckFilesExist().ok();
  };
  const joining::Record record = data->join_file->record();
  keeper_ = std::make_unique<LayoutKeeper>(
      LayoutKeeper::Options{.profile = OwnProfile(config_, member->member_id),
                            .declared_size = declared_size,
                            .former_foundings = {record.former_foundings().begin(), record.former_foundings().end()},
                            .autopilot = {.stable = config_.stabilization_time,
                                          .remove_dead_after = config_.remove_dead_after,
                                          .has_served = !record.is_new()},
                            .request_timeout = member->limits.request_timeout,
                            .has_caught_up = [member] { return member->HasCaughtUp(); },
                            .is_damaged = is_damaged},
      LayoutKeeper::Parts{member->node, member->state, member->proposer, network, member->changer, member->versions});
  AddMetrics();
  if (!config_.cluster_size_file.empty()) job_.Start(kSizeFilePoll);
}

void MemberJoining::Stop() {
  calls_back_.Stop();
  job_.Stop();
  keeper_->Stop();
}

void MemberJoining::AddMetrics() {
  Metrics& metrics = *member_->metrics;
  metrics.AddSeries({.name = "keel_cluster_size",
                     .help = "The wanted number of voters; 0 without --join.",
                     .value = [this] { return config_.join.empty() ? 0 : LayoutOf(*member_->state).size(); }});
  metrics.AddSeries({.name = "keel_lock_grace_running",
                     .help = "1 while new locks wait after a restore or a recovery.",
                     .value = [this] { return LayoutOf(*member_->state).rollback().grace_millis() > 0 ? 1 : 0; }});
  metrics.AddSeries(
      {.name = "keel_former_data_directories",
       .help = "Directories named former-* that wait in the data directory for an operator to remove them.",
       .value = [this] { return CountFormerData(config_.data_dir); }});
  metrics.AddInfo("keel_member_zone_info", "1 if this member has a --zone, which the label zone names.", [this] {
    return config_.zone.empty() ? Metrics::Labels() : Metrics::Labels{{"zone", config_.zone}};
  });
}

void MemberJoining::Admit(const joining::Request& request, const JoinPeers::Options& dialling, absl::Time deadline,
                          const std::function<void(absl::StatusOr<uint64_t>)>& done) {
  const auto reached = std::make_shared<absl::Status>();
  const bool has_begun = calls_back_.Run([reached, request, dialling] { *reached = CallBack(request, dialling); },
                                         [this, reached, request, deadline, done] {
                                           reached->ok() ? keeper_->Admit(request, deadline, done) : done(*reached);
                                         });
  if (!has_begun) done(absl::UnavailableError("it is busy or stopping"));
}

absl::Duration MemberJoining::FollowSizeFile() {
  if (const absl::StatusOr<uint32_t> size = ReadClusterSize(config_); !size.ok()) {
    size_log_.Say(std::string(size.status().message()));
  } else if (declared_size_.exchange(*size) != *size) {
    keeper_->Wake();
  }
  return kSizeFilePoll;
}

}  // namespace keel::server
