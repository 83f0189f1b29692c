#include "server/layers/config/layer.h"

#include "server/layers/config/config_api.h"
#include "server/layers/config/rollout_keeper.h"
#include "server/layers/layer.h"

namespace keel::server::configs {
namespace {

class Running final : public RunningLayer {
 public:
  explicit Running(const LayerHost* host) : host_(*host) {}

  HttpHandler* AddRoutes(HttpHandler* next) override {
    api_ = ConfigApi::Start(host_.store, next, host_.serves_console);
    return api_.get();
  }

  absl::Status Start() override {
    rollouts_ = std::make_unique<RolloutKeeper>(host_.store);
    return absl::OkStatus();
  }

  void Stop() override {
    if (rollouts_ != nullptr) rollouts_->Stop();
  }

  void Join() override {
    if (api_ != nullptr) api_->Stop();
  }

 private:
  const LayerHost& host_;
  std::unique_ptr<ConfigApi> api_;
  std::unique_ptr<RolloutKeeper> rollouts_;
};

class Definition final : public Layer {
 public:
  const char* name() const override { return "config"; }
  std::unique_ptr<RunningLayer> Create(const LayerHost* host) const override { return std::make_unique<Running>(host); }
};

}  // namespace
}  // namespace keel::server::configs

const keel::server::Layer* keel::server::ConfigLayer() {
  static const Layer* const layer = new configs::Definition();
  return layer;
}
