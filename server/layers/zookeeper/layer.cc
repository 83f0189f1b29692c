#include "server/layers/zookeeper/layer.h"

#include <openssl/evp.h>
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "base/log.h"
#include "base/status_macros.h"
#include "server/layers/layer.h"
#include "server/layers/zookeeper/model/family.h"
#include "server/layers/zookeeper/model/tree.h"
#include "server/layers/zookeeper/node_locks.h"
#include "server/layers/zookeeper/node_sweeper.h"
#include "server/layers/zookeeper/objects.h"
#include "server/layers/zookeeper/port/port.h"
#include "server/recipes/reaper.h"
#include "server/store/undone.h"

namespace keel::server::zookeeper {
namespace {

struct Flags {
  std::vector<Url> addresses;
  Options port;
  SaslServer::Options sasl;
  absl::Duration sweep_interval = absl::Minutes(1);
};

absl::Status CheckLogins(const Flags& own) {
  const auto refuse = [](const auto&... parts) { return absl::InvalidArgumentError(absl::StrCat(parts...)); };
  const std::string& algorithm = own.port.digest_algorithm;
  const EVP_MD* const hash = EVP_get_digestbyname(algorithm.c_str());
  if (hash == nullptr)
    return refuse("--zookeeper-digest-algorithm=", algorithm, ": give one such as SHA1, SHA-256 or SHA3-256");
  // The error leaves the value out, which may be a password.
  const auto hash_characters = static_cast<size_t>(EVP_MD_get_size(hash) + 2) / 3 * 4;
  const std::string& digest = own.port.super_digest;
  const size_t colon = digest.find(':');
  if (!digest.empty() && (colon == std::string::npos || digest.size() != colon + 1 + hash_characters)) {
    return refuse("--zookeeper-super-digest must be USER:HASH; `printf USER:PASSWORD | openssl dgst -", algorithm,
                  " -binary | base64` prints the hash");
  }
  KEEL_ASSIGN_OR_RETURN(const auto sasl, SaslServer::Load(own.sasl));
  for (const std::string& scheme : own.port.required_logins) {
    if (scheme == "sasl" ? sasl != nullptr : scheme == "digest" || scheme == "x509") continue;
    return refuse("--zookeeper-required-logins: no client could log in with '", scheme,
                  "'; give digest, x509, or sasl with --zookeeper-jaas-file or --zookeeper-keytab");
  }
  return absl::OkStatus();
}

absl::Status CheckFlags(const Flags& own) {
  const auto refuse = [](const auto&... parts) { return absl::InvalidArgumentError(absl::StrCat(parts...)); };
  const absl::Duration shortest = own.port.session_timeout_min, longest = own.port.session_timeout_max;
  if (shortest < absl::Seconds(1) || longest < shortest || longest > absl::Hours(24 * 20)) {
    return refuse("--zookeeper-min-session-timeout=", absl::FormatDuration(shortest),
                  " and --zookeeper-max-session-timeout=", absl::FormatDuration(longest),
                  " must be in this order, and between 1s and 480h");
  }
  if (own.sweep_interval < absl::Milliseconds(100)) {
    return refuse("--zookeeper-sweep-interval=", absl::FormatDuration(own.sweep_interval), ": give at least 100ms");
  }
  const uint64_t request_bytes = own.port.frame_bytes_max;
  if (request_bytes < 1024 || request_bytes > 256 << 20) {
    return refuse("--zookeeper-max-request-bytes=", request_bytes, ": give 1024 to ", 256 << 20);
  }
  if (const uint64_t least = std::max<uint64_t>(4 * request_bytes, 1 << 20); own.port.memory_bytes_max < least) {
    return refuse("--zookeeper-memory-bytes=", own.port.memory_bytes_max, ": give at least ", least);
  }
  if (own.port.ephemerals_max == 0) return refuse("--zookeeper-max-ephemerals=0: give at least 1");
  return CheckLogins(own);
}

void AddMetrics(const Service::Counts& counts, Metrics& metrics) {
  metrics.AddCounter("keel_zookeeper_requests_total", "Requests of ZooKeeper's clients.", &counts.received);
  metrics.AddCounter("keel_zookeeper_refusals_total", "Refusals of ZooKeeper's clients, whose reasons are in the log.",
                     &counts.refused);
  metrics.AddCounter("keel_zookeeper_failed_logins_total", "Failed or missing logins of ZooKeeper's clients.",
                     &counts.failed_logins);
  metrics.AddSeries({.name = "keel_zookeeper_connections",
                     .help = "Open connections of ZooKeeper's clients.",
                     .value = [&counts] { return static_cast<double>(counts.connections); }});
  metrics.AddSeries({.name = "keel_zookeeper_watches",
                     .help = "Watched ZooKeeper paths, counted for each connection.",
                     .value = [&counts] { return static_cast<double>(counts.watches); }});
}

class Running final : public RunningLayer {
 public:
  explicit Running(const LayerHost* host) : host_(*host) {}

  absl::Status Start() override {
    const auto due = [store = host_.store](Overlay& keys, const std::string& key) {
      return EndIfExpired(keys, key, UndoneAt(*store, 0));
    };
    sessions_.emplace(host_.store, Reaper::Rules{kSessionPrefix, kTreePrefix, due});
    sweeper_.emplace(host_.store, flags_.sweep_interval);
    if (!flags_.addresses.empty()) {
      Options options = flags_.port;
      if (options.skips_acls)
        KEEL_LOG_WARN("--zookeeper-skip-acls lets every ZooKeeper client read and change every node");
      KEEL_ASSIGN_OR_RETURN(options.sasl, SaslServer::Load(flags_.sasl));
      KEEL_ASSIGN_OR_RETURN(
          port_, Port::Bind(flags_.addresses, options, {host_.store, host_.connections, host_.tls, host_.report}));
    }
    AddMetrics(port_ != nullptr ? port_->counts() : no_counts_, *host_.metrics);
    return absl::OkStatus();
  }

  void AdmitClients() override {
    if (port_ != nullptr) port_->Start();
  }

  void Stop() override {
    if (port_ != nullptr) port_->Stop();
    if (sweeper_.has_value()) sweeper_->Stop();
    if (sessions_.has_value()) sessions_->Stop();
  }

  std::vector<LayerTrouble> Troubles() const override {
    if (port_ == nullptr) return {};
    if (!host_.store->Authorize({.port_user = &flags_.port.user}, NeedsOfTree(Access::kRead)).ok()) {
      return {{"all of ZooKeeper's clients are refused",
               absl::StrCat("set --zookeeper-user to a user with a right to the prefix ", kTreePrefix)}};
    }
    const CheckedView view = host_.store->Look(kHeadKey);
    Overlay keys(&view);
    if (Load<Head>(keys, kHeadKey).value_or(Head()).closed_by == 0) return {};
    return {{"ZooKeeper's tree is closed for an import or a drop", "wait for it, or repeat it if it was interrupted"}};
  }

  std::map<std::string, std::string> SharedSettings() const override {
    if (port_ == nullptr) return {};
    const auto text = [](bool is_on) { return is_on ? "on" : "off"; };
    std::vector<std::string> required = flags_.port.required_logins;
    std::ranges::sort(required);
    return {{"sasl", text(!flags_.sasl.jaas_file.empty() || !flags_.sasl.keytab.empty())},
            {"required_logins", required.empty() ? "off" : absl::StrJoin(required, ",")},
            {"skip_acls", text(flags_.port.skips_acls)},
            {"digest_algorithm", flags_.port.digest_algorithm},
            {"remove_principal_host", text(flags_.sasl.names.removes_host)},
            {"remove_principal_realm", text(flags_.sasl.names.removes_realm)}};
  }

 private:
  const LayerHost& host_;
  const Flags flags_ = host_.settings->Get<Flags>();
  const Service::Counts no_counts_;
  std::optional<Reaper> sessions_;
  std::optional<NodeSweeper> sweeper_;
  std::unique_ptr<Port> port_;  // It is null if the port is off.
};

class Definition final : public Layer {
 public:
  const char* name() const override { return "zookeeper"; }
  const LayerObjects* objects() const override { return NodeObjects(); }
  const LockSource* locks() const override { return &NodeLocks(); }
  const CommandFamily* family() const override { return &Family(); }

  std::vector<LayerSetting> Settings(LayerSettings* settings) const override {
    auto& own = settings->Edit<Flags>();
    return {
        {"listen-zookeeper-addresses", "", PortSetting{&own.addresses, 2181},
         "Addresses, such as 127.0.0.1:2181, that serve ZooKeeper's clients, or with tls:// over TLS."},
        {"zookeeper-user", "", &own.port.user,
         "The user whose rights ZooKeeper's clients have while authentication is on. Without one they are refused."},
        {"zookeeper-super-digest", "", &own.port.super_digest,
         "The digest, USER:HASH, of a ZooKeeper login that passes every ACL."},
        {"zookeeper-list-sessions", "false", &own.port.lists_sessions,
         "Answer cons and dump, which show addresses, sessions and ephemeral nodes to everybody who reaches the port."},
        {"zookeeper-super-users", "", &own.port.super_users, "The ids of the SASL logins that pass every ACL."},
        {"zookeeper-super-certificate", "", &own.port.super_certificate,
         "The subject of a client certificate that passes every ACL."},
        {"zookeeper-skip-acls", "false", &own.port.skips_acls,
         "Let every ZooKeeper client pass every ACL, like skipACL."},
        {"zookeeper-digest-algorithm", "SHA1", &own.port.digest_algorithm, "The hash of logins of the scheme digest."},
        {"zookeeper-jaas-file", "", &own.sasl.jaas_file,
         "ZooKeeper's JAAS file, with the users for DIGEST-MD5 or the keytab for Kerberos."},
        {"zookeeper-jaas-section", "Server", &own.sasl.jaas_section, "The server's section of the JAAS file."},
        {"zookeeper-keytab", "", &own.sasl.keytab, "The keytab for Kerberos logins, in place of the JAAS file's."},
        {"zookeeper-auth-to-local", "DEFAULT", &own.sasl.names.rules,
         "The rules that shorten the names of Kerberos principals."},
        {"zookeeper-remove-principal-host", "false", &own.sasl.names.removes_host,
         "Leave a principal's host out of its id."},
        {"zookeeper-remove-principal-realm", "false", &own.sasl.names.removes_realm,
         "Leave a principal's realm out of its id."},
        {"zookeeper-required-logins", "", &own.port.required_logins,
         "Refuse ZooKeeper's clients without a login of one of these schemes: sasl, x509, digest."},
        {"zookeeper-allow-failed-sasl", "false", &own.port.allows_failed_sasl,
         "Let a client go on without an identity if its SASL login fails."},
        {"zookeeper-min-session-timeout", "4s", &own.port.session_timeout_min,
         "The shortest timeout that a ZooKeeper session gets."},
        {"zookeeper-max-session-timeout", "40s", &own.port.session_timeout_max,
         "The longest timeout that a ZooKeeper session gets."},
        {"zookeeper-sweep-interval", "1m0s", &own.sweep_interval,
         "Interval at which the leader deletes ZooKeeper's empty containers and expired TTL nodes."},
        {"zookeeper-max-request-bytes", "1048575", &own.port.frame_bytes_max,
         "The largest request of a ZooKeeper client, like jute.maxbuffer. --max-request-bytes applies too."},
        {"zookeeper-memory-bytes", "1073741824", &own.port.memory_bytes_max,
         "Memory for the buffers and watches of ZooKeeper's clients. One address may take half of what is free."},
        {"zookeeper-max-ephemerals", "20000", &own.port.ephemerals_max,
         "The most ephemeral nodes of one ZooKeeper session. All writes wait while a session's nodes are deleted."},
    };
  }

  absl::Status Validate(const LayerSettings& settings) const override { return CheckFlags(settings.Get<Flags>()); }
  std::unique_ptr<RunningLayer> Create(const LayerHost* host) const override { return std::make_unique<Running>(host); }
};

}  // namespace
}  // namespace keel::server::zookeeper

const keel::server::Layer* keel::server::ZooKeeperLayer() {
  static const Layer* const layer = new zookeeper::Definition();
  return layer;
}
