#pragma once

// A layer brings a data model with its ports and jobs. README.md says how to write one.

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include "absl/status/status.h"
#include "server/frontend/rest/port.h"
#include "server/layers/member_report.h"
#include "server/layers/settings.h"

namespace keel::server {

struct CommandFamily;
class LayerObjects;
class LockSource;

// What a member lends to its layers. It outlives them.
struct LayerHost {
  const LayerSettings* settings = nullptr;
  Store* store = nullptr;
  Metrics* metrics = nullptr;
  FairShare* connections = nullptr;
  std::shared_ptr<TlsSource> tls;  // It is null if the member has no certificate for clients.
  bool serves_console = false;
  // Until this is true after a start, the state may be older than what the member has answered before.
  std::function<bool()> has_caught_up;
  std::function<MemberReport(MemberReport::Detail)> report;
  std::function<bool(uint64_t member)> is_unreachable;  // This member tries to connect to that one, and fails.
  // Returns the options of the port --listen-NAME-urls, with the member's limits, certificates and rules for browsers.
  std::function<rest::Port::Options(const char* name, const std::vector<Url>& urls)> http_port;
};

// Something that keeps a layer's clients from being served. `keelctl doctor`, the console and an alert report it.
struct LayerTrouble {
  std::string text;
  std::string advice;
};

// A layer in one member. The member calls the first five methods once, in this order. After a failed start it skips to
// Stop() or Join().
class RunningLayer {
 public:
  virtual ~RunningLayer() = default;

  // Puts the layer's routes in front of `next` on the client port. It is called only if the JSON gateway is on.
  virtual HttpHandler* AddRoutes(HttpHandler* next) { return next; }
  // Binds the ports, adds the metrics and starts the jobs. Metrics and jobs exist also without a port, because the
  // reference lists a plain member's metrics, and any voter may come to lead.
  virtual absl::Status Start() { return absl::OkStatus(); }
  virtual void AdmitClients() {}
  virtual void Stop() {}
  // Waits for the requests that the stop of Raft has ended.
  virtual void Join() {}

  // Any thread may call this after Start().
  virtual std::vector<LayerTrouble> Troubles() const { return {}; }
  // Returns the settings in which members must agree, for `keelctl doctor`. They become the labels of a public metric.
  virtual std::map<std::string, std::string> SharedSettings() const { return {}; }
};

// Immutable.
class Layer {
 public:
  virtual ~Layer() = default;

  virtual const char* name() const = 0;
  // Each of these is null if the layer has no such part.
  virtual const CommandFamily* family() const { return nullptr; }
  virtual const LayerObjects* objects() const { return nullptr; }
  virtual const LockSource* locks() const { return nullptr; }

  // The fields point into `settings`.
  virtual std::vector<LayerSetting> Settings(LayerSettings* /*settings*/) const { return {}; }
  virtual absl::Status Validate(const LayerSettings& /*settings*/) const { return absl::OkStatus(); }
  // It is called before Raft starts.
  virtual std::unique_ptr<RunningLayer> Create(const LayerHost* host) const = 0;
};

}  // namespace keel::server
