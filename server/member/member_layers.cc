#include "server/member/member_layers.h"

#include <ranges>
#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "server/member/layer_list.h"
#include "server/member/member_ports.h"

namespace keel::server {
namespace {

int CountSyncedVoters(const Member* member) {
  const auto status = member->node->status();
  return static_cast<int>(std::ranges::count_if(status.followers, [&status](const raft::FollowerStatus& follower) {
    return follower.id != status.core.id && follower.recently_active &&
           follower.state == raft::FollowerStatus::State::kReplicate &&
           std::ranges::count(status.core.membership.voters, follower.id) > 0;
  }));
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
                           std::shared_ptr<TlsSource> tls)
    : host_{.settings = &config->layers,
            .store = store,
            .metrics = member->metrics,
            .connections = connections,
            .tls = std::move(tls),
            .serves_console = config->console,
            .has_caught_up = std::bind_front(&Member::HasCaughtUp, member),
            .synced_followers = std::bind_front(CountSyncedVoters, member),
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
  for (const auto& [name, layer] : layers_ | std::views::reverse) layer->Stop();
}

void MemberLayers::Join() {
  for (const auto& [name, layer] : layers_ | std::views::reverse) layer->Join();
}

}  // namespace keel::server
