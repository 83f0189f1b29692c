#include "server/member/member_layers.h"

#include <cmath>
#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "server/cluster/versions/version_keeper.h"
#include "server/frontend/ops/checkup/metrics_page.h"
#include "server/member/layer_list.h"
#include "server/member/member_ports.h"

namespace keel::server {
namespace {

void CountFollowers(const Member& member, MemberReport* report) {
  const auto status = member.node->status();
  const storage::StoredMembership membership = member.state->membership();
  for (const raft::FollowerStatus& follower : status.followers) {
    if (follower.id == status.core.id || !follower.recently_active) continue;
    ++report->connected;
    if (follower.state != raft::FollowerStatus::State::kReplicate) continue;
    const uint64_t id = follower.id.value();
    ++(membership.IsObserver(id)  ? report->synced_observers
       : membership.IsLearner(id) ? report->synced_learners
                                  : report->synced_voters);
  }
}

MemberReport ReportOn(const Member* member, MemberReport::Detail detail) {
  MemberReport report{.takes_commands = RecordedClusterVersion(*member->state) >= kOtherProtocols.since};
  for (const etcdserverpb::AlarmMember& alarm : member->state->alarms()) {
    report.is_full |= alarm.alarm() == etcdserverpb::NOSPACE;
    report.takes_commands &= alarm.alarm() != etcdserverpb::CORRUPT;
  }
  CountFollowers(*member, &report);
  if (detail == MemberReport::Detail::kBrief) return report;
  const MetricsPage page = MetricsPage::Parse(member->metrics->Render(*member)).value_or(MetricsPage());
  report.open_descriptors = std::llround(page.Sum("process_open_fds"));
  report.descriptors_max = std::llround(page.Sum("process_max_fds"));
  report.leader_changes = std::llround(page.Sum("etcd_server_leader_changes_seen_total"));
  report.log_syncs = std::llround(page.Sum("etcd_disk_wal_fsync_duration_seconds_count"));
  report.log_sync_millis = std::llround(1000 * page.Sum("etcd_disk_wal_fsync_duration_seconds_sum"));
  return report;
}

rest::Port::Options HttpPortOptions(const Config* config, const LayerHost* host, const char* name,
                                    const std::vector<Url>& urls) {
  return {.name = name,
          .listener = {.listen = urls,
                       .too_large_text = "Request body too large",
                       .connections_max = SIZE_MAX,
                       .share = host->connections,
                       .handshakes = {.endpoint = name}},
          .tls = host->tls,
          .refusal = std::bind_front(&HttpAccess::Refusal, HttpAccessOf(*config, urls)),
          .store = host->store,
          .metrics = host->metrics};
}

}  // namespace

MemberLayers::MemberLayers(const Config* config, const Member* member, Store* store, FairShare* connections,
                           std::shared_ptr<TlsSource> tls, std::function<bool(uint64_t)> is_unreachable)
    : host_{.settings = &config->layers,
            .store = store,
            .metrics = member->metrics,
            .connections = connections,
            .tls = std::move(tls),
            .serves_console = config->console,
            .has_caught_up = std::bind_front(&Member::HasCaughtUp, member),
            .report = std::bind_front(ReportOn, member),
            .is_unreachable = std::move(is_unreachable),
            .http_port = std::bind_front(HttpPortOptions, config, &host_)} {
  for (const Layer* const layer : Layers()) layers_.emplace_back(layer->name(), layer->Create(&host_));
}

HttpHandler* MemberLayers::AddRoutes(HttpHandler* next) {
  for (const auto& [name, layer] : layers_) next = layer->AddRoutes(next);
  return next;
}

absl::Status MemberLayers::Start() {
  for (const auto& [name, layer] : layers_) KEEL_RETURN_IF_ERROR(layer->Start());
  host_.metrics->AddInfo(
      "keel_layer_trouble",
      "1 while the clients of a layer are not fully served. The labels layer, text and advice say why.",
      [this] { return TroubleLabels(); });
  Metrics::Labels shared;
  for (const auto& [name, layer] : layers_) {
    for (const auto& [setting, value] : layer->SharedSettings()) shared[absl::StrCat(name, "_", setting)] = value;
  }
  host_.metrics->AddInfo("keel_layer_settings",
                         "Its labels are the settings of open ports in which all members must agree.",
                         [shared] { return shared; });
  return absl::OkStatus();
}

Metrics::Labels MemberLayers::TroubleLabels() const {
  Metrics::Labels labels;
  for (const auto& [name, layer] : layers_) {
    for (const LayerTrouble& trouble : layer->Troubles()) {
      const char* const separator = labels.empty() ? "" : "; ";
      absl::StrAppend(&labels["layer"], separator, name);
      absl::StrAppend(&labels["text"], separator, trouble.text);
      absl::StrAppend(&labels["advice"], separator, trouble.advice);
    }
  }
  return labels;
}

void MemberLayers::AdmitClients() {
  for (const auto& [name, layer] : layers_) layer->AdmitClients();
}

void MemberLayers::Stop() {
  for (auto each = layers_.rbegin(); each != layers_.rend(); ++each) each->second->Stop();
}

void MemberLayers::Join() {
  for (auto each = layers_.rbegin(); each != layers_.rend(); ++each) each->second->Join();
}

}  // namespace keel::server
