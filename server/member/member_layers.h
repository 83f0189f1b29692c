#pragma once

#include "server/layers/layer.h"
#include "server/member/config.h"
#include "server/store/member.h"

namespace keel::server {

// Runs all layers of a member as one. The pointers outlive it.
class MemberLayers final : public RunningLayer {
 public:
  MemberLayers(const Config* config, const Member* member, Store* store, FairShare* connections,
               std::shared_ptr<TlsSource> tls, std::function<bool(uint64_t)> is_unreachable);

  HttpHandler* AddRoutes(HttpHandler* next) override;
  absl::Status Start() override;
  void AdmitClients() override;
  void Stop() override;
  void Join() override;

 private:
  Metrics::Labels TroubleLabels() const;

  LayerHost host_;
  std::vector<std::pair<const char*, std::unique_ptr<RunningLayer>>> layers_;  // Each has its name.
};

}  // namespace keel::server
