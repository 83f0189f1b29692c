#include "server/member/config.h"

#include <unistd.h>

#include <algorithm>
#include <set>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "base/bytes.h"
#include "base/check.h"
#include "base/ip_address.h"
#include "base/status_macros.h"
#include "base/string_view.h"
#include "base/utf8.h"
#include "server/member/joining/join_flags.h"
#include "server/member/layer_list.h"
#include "server/member/member_archive.h"
#include "server/transport/net/name_lookup.h"
#include "server/upkeep/auto_compactor.h"

namespace keel::server {
namespace {

constexpr int64_t kElectionMsMax = 50000;
constexpr int64_t kHeartbeatsPerElectionMin = 5;
constexpr absl::Duration kShortestProgressInterval = absl::Milliseconds(100);

std::string CommaList(const std::vector<Url>& urls) {
  return absl::StrJoin(urls, ",", [](std::string* out, const Url& url) { out->append(url.ToString()); });
}

bool IsIpLiteral(const std::string& host) {
  if (host.find(':') != std::string::npos) return true;  // ParseUrl took it out of brackets.
  const std::vector<absl::string_view> parts = absl::StrSplit(host, '.');
  uint32_t octet = 0;
  return parts.size() == 4 && std::all_of(parts.begin(), parts.end(), [&](absl::string_view part) {
           return absl::SimpleAtoi(part, &octet) && octet <= 255;
         });
}

absl::Status CheckListen(const char* flag, const std::vector<Url>& urls) {
  for (const Url& url : urls) {
    if (!url.is_unix() && url.host != "localhost" && !IsIpLiteral(url.host)) {
      return absl::InvalidArgumentError(absl::StrCat("--", flag, ": expected IP in URL for binding (", url.ToString(),
                                                     "); listen on an address of this machine or on 0.0.0.0"));
    }
  }
  return absl::OkStatus();
}

absl::Status CheckLayerPorts(const Config& config) {
  for (const LayerPort& port : PortsOfLayers(config.layers)) {
    KEEL_RETURN_IF_ERROR(CheckListen(port.flag, port.urls));
    if (port.takes_urls) {
      KEEL_RETURN_IF_ERROR(CheckTls(config.client_tls, "", port.flag, port.urls));
    } else if (std::ranges::any_of(port.urls, &Url::is_tls) && !config.client_tls.any_certificate()) {
      return absl::InvalidArgumentError(absl::StrCat("--", port.flag, " asks for TLS; set --cert-file and --key-file"));
    }
  }
  return absl::OkStatus();
}

absl::Status CheckTimers(const Config& config) {
  if (config.heartbeat_ms <= 0) {
    return absl::InvalidArgumentError(
        absl::StrCat("--heartbeat-interval must be >0 (set to ", config.heartbeat_ms, "ms)"));
  }
  if (config.election_ms <= 0) {
    return absl::InvalidArgumentError(
        absl::StrCat("--election-timeout must be >0 (set to ", config.election_ms, "ms)"));
  }
  if (config.election_ms < kHeartbeatsPerElectionMin * config.heartbeat_ms) {
    return absl::InvalidArgumentError(absl::StrCat("--election-timeout[", config.election_ms,
                                                   "ms] should be at least as 5 times as --heartbeat-interval[",
                                                   config.heartbeat_ms, "ms]"));
  }
  if (config.election_ms > kElectionMsMax) {
    return absl::InvalidArgumentError(absl::StrCat("--election-timeout[", config.election_ms,
                                                   "ms] is too long, and should be set less than ", kElectionMsMax,
                                                   "ms"));
  }
  return absl::OkStatus();
}

absl::Status CheckInitialCluster(const Config& config) {
  std::set<std::string> urls;
  std::set<uint64_t> ids;
  for (const InitialMember& member : config.initial_cluster) {
    for (const Url& url : member.peer_urls) {
      if (!urls.insert(url.ToString()).second) {
        return absl::InvalidArgumentError(absl::StrCat("initial cluster ", FormatInitialCluster(config.initial_cluster),
                                                       " has duplicate url ", url.ToString()));
      }
    }
    if (!ids.insert(ComputeMemberId(member.peer_urls, config.initial_cluster_token)).second) {
      return absl::InvalidArgumentError(
          absl::StrCat("--initial-cluster: member '", member.name, "' has the identical ID of another member"));
    }
  }
  return absl::OkStatus();
}

absl::Status CheckLimits(const Config& config) {
  if (config.max_request_bytes == 0) return absl::InvalidArgumentError("--max-request-bytes must be above 0");
  // One pair must fit, whatever its size.
  if (config.max_reply_bytes / 2 < config.max_request_bytes) {
    return absl::InvalidArgumentError(
        absl::StrCat("--max-reply-bytes=", config.max_reply_bytes,
                     " must be at least twice --max-request-bytes=", config.max_request_bytes));
  }
  if (config.reply_memory_bytes < config.max_reply_bytes) {
    return absl::InvalidArgumentError(absl::StrCat("--reply-memory-bytes=", config.reply_memory_bytes,
                                                   " must not be below --max-reply-bytes=", config.max_reply_bytes,
                                                   ": it is for all replies together"));
  }
  if (config.max_learners < 0) return absl::InvalidArgumentError("--max-learners is negative");
  if (config.max_txn_ops == 0) return absl::InvalidArgumentError("--max-txn-ops must be above 0");
  if (config.compaction_batch_limit < 0) return absl::InvalidArgumentError("--compaction-batch-limit is negative");
  for (const auto& [flag, duration] : {std::pair("compaction-sleep-interval", config.compaction_sleep_interval),
                                       std::pair("corrupt-check-time", config.corrupt_check_time),
                                       std::pair("compact-hash-check-time", config.compact_hash_check_time)}) {
    if (duration < absl::ZeroDuration()) {
      return absl::InvalidArgumentError(
          absl::StrCat("--", flag, "=", absl::FormatDuration(duration), " must not be negative"));
    }
  }
  for (const auto& [flag, value] : {std::pair("grpc-keepalive-min-time", config.grpc_keepalive_min_time),
                                    std::pair("grpc-keepalive-interval", config.grpc_keepalive_interval),
                                    std::pair("grpc-keepalive-timeout", config.grpc_keepalive_timeout)}) {
    if (value < absl::ZeroDuration()) return absl::InvalidArgumentError(absl::StrCat("--", flag, " is negative"));
  }
  return absl::OkStatus();
}

// What clients are told of the members: none would read a message with anything else in it.
absl::Status CheckTexts(const Config& config) {
  for (const auto& [flag, text] :
       {std::pair("name", config.name), std::pair("advertise-client-urls", CommaList(config.advertise_client_urls)),
        std::pair("initial-cluster", FormatInitialCluster(config.initial_cluster))}) {
    if (!IsUtf8(text)) return absl::InvalidArgumentError(absl::StrCat("--", flag, " is not UTF-8"));
  }
  return absl::OkStatus();
}

std::vector<Url> LocalUrl(uint16_t port) { return {Url{.host = "localhost", .port = port}}; }

// Where zero says "as usual", as it does in command lines that spell out every flag.
void FillZeros(Config* config) {
  const Config usual;
  if (config->max_concurrent_streams == 0) config->max_concurrent_streams = usual.max_concurrent_streams;
  if (config->auto_compaction_retention.empty()) config->auto_compaction_retention = usual.auto_compaction_retention;
  if (config->snapshot_count == 0) config->snapshot_count = usual.snapshot_count;
  if (config->snapshot_catchup_entries == 0) config->snapshot_catchup_entries = usual.snapshot_catchup_entries;
  if (config->compaction_batch_limit == 0) config->compaction_batch_limit = usual.compaction_batch_limit;
  // A number without a unit in a settings file means nanoseconds, in which no client can answer a ping.
  for (const auto time : {&Config::grpc_keepalive_interval, &Config::grpc_keepalive_timeout}) {
    if (config->*time >= absl::ZeroDuration() && config->*time < absl::Milliseconds(1)) config->*time = usual.*time;
  }
  absl::Duration& progress = config->watch_progress_notify_interval;
  progress = progress <= absl::ZeroDuration() ? usual.watch_progress_notify_interval
                                              : std::max(progress, kShortestProgressInterval);
}

}  // namespace

std::vector<Url> Config::DataUrls() const {
  std::vector<Url> all = listen_client_urls;
  for (const LayerPort& port : PortsOfLayers(layers)) {
    if (port.takes_writes) all.insert(all.end(), port.urls.begin(), port.urls.end());
  }
  return all;
}

void Config::SetDefaultDataDir() {
  if (data_dir.empty()) data_dir = absl::StrCat(name, ".keel");
}

absl::Status Config::Validate() {
  if (name.empty()) return absl::InvalidArgumentError("--name is empty; give this member a name");
  SetDefaultDataDir();
  if (audit_reads && audit_log.empty()) return absl::InvalidArgumentError("--audit-reads needs --audit-log=FILE");
  if (trace.enabled) {
    const absl::StatusOr<Url> collector = ParseEndpoint(trace.address);
    if (!collector.ok() || collector->is_tls() || (!collector->is_unix() && collector->port == 0)) {
      return absl::InvalidArgumentError(absl::StrCat(
          "--distributed-tracing-address '", trace.address,
          "' is not usable; give the HOST:PORT at which a collector takes OTLP over gRPC without TLS"));
    }
  }

  if (advertise_client_urls.empty() && !listen_client_urls.empty()) {
    return absl::InvalidArgumentError(
        "--advertise-client-urls is required when --listen-client-urls is set explicitly");
  }
  if (listen_client_urls.empty()) listen_client_urls = LocalUrl(2379);
  KEEL_RETURN_IF_ERROR(CheckListen("listen-client-http-urls", listen_client_http_urls));
  for (const Url& url : std::exchange(listen_client_http_urls, {})) listen_client_urls.push_back(url);
  if (advertise_client_urls.empty()) advertise_client_urls = LocalUrl(2379);
  if (listen_peer_urls.empty()) listen_peer_urls = LocalUrl(2380);
  advertise_peer_urls_given = advertise_peer_urls_given || !initial_advertise_peer_urls.empty();
  if (initial_advertise_peer_urls.empty()) initial_advertise_peer_urls = LocalUrl(2380);
  KEEL_RETURN_IF_ERROR(CheckListen("listen-client-urls", listen_client_urls));
  KEEL_RETURN_IF_ERROR(CheckTls(client_tls, "", "listen-client-urls", listen_client_urls));
  KEEL_RETURN_IF_ERROR(ValidateLayers(layers));
  KEEL_RETURN_IF_ERROR(CheckLayerPorts(*this));
  KEEL_RETURN_IF_ERROR(CheckListen("listen-metrics-urls", listen_metrics_urls));
  KEEL_RETURN_IF_ERROR(CheckTls(client_tls, "", "listen-metrics-urls", listen_metrics_urls));
  KEEL_RETURN_IF_ERROR(CheckTlsLimits(tls_limits));
  KEEL_RETURN_IF_ERROR(CheckListen("listen-peer-urls", listen_peer_urls));
  KEEL_RETURN_IF_ERROR(CheckTls(peer_tls, "peer-", "listen-peer-urls", listen_peer_urls));
  KEEL_RETURN_IF_ERROR(CheckTls(peer_tls, "peer-", "initial-advertise-peer-urls", initial_advertise_peer_urls));
  for (const Url& url : listen_peer_urls) {
    if (url.port == 0 || std::ranges::count(listen_peer_urls, url.Target(), &Url::Target) == 1) continue;
    return absl::InvalidArgumentError(
        absl::StrCat("--listen-peer-urls names ", url.Target(), " twice; a peer port has either TLS or none"));
  }
  if (!peer_tls.files.allowed_common_names.empty() && !peer_tls.files.allowed_hostnames.empty()) {
    return absl::InvalidArgumentError(
        "--peer-cert-allowed-cn and --peer-cert-allowed-hostname are mutually exclusive; set one of them");
  }

  KEEL_RETURN_IF_ERROR(CheckJoinFlags(*this));
  initial_cluster_given = initial_cluster_given || !initial_cluster.empty();
  if (initial_cluster.empty()) initial_cluster = {{.name = name, .peer_urls = initial_advertise_peer_urls}};
  for (InitialMember& member : initial_cluster) {
    std::sort(member.peer_urls.begin(), member.peer_urls.end(),
              [](const Url& a, const Url& b) { return a.ToString() < b.ToString(); });
    KEEL_RETURN_IF_ERROR(CheckTls(peer_tls, "peer-", "initial-cluster", member.peer_urls));
  }
  FillZeros(this);
  KEEL_RETURN_IF_ERROR(CheckTexts(*this));
  KEEL_RETURN_IF_ERROR(CheckInitialCluster(*this));
  KEEL_RETURN_IF_ERROR(CheckTimers(*this));
  KEEL_RETURN_IF_ERROR(CheckLimits(*this));
  KEEL_RETURN_IF_ERROR(CheckArchiveFlags(*this));
  if (const auto retention = ParseRetention(auto_compaction_mode, auto_compaction_retention); !retention.ok()) {
    return retention.status();
  }
  return absl::OkStatus();
}

absl::Status Config::ValidateFirstStart() const {
  const auto self = std::find_if(initial_cluster.begin(), initial_cluster.end(),
                                 [this](const InitialMember& member) { return member.name == name; });
  if (self == initial_cluster.end()) {
    return absl::InvalidArgumentError(
        absl::StrCat("couldn't find local name \"", name, "\" in the initial cluster configuration"));
  }
  if (!AreSamePeers(self->peer_urls, initial_advertise_peer_urls)) {
    return absl::InvalidArgumentError(absl::StrCat(
        "--initial-cluster has ", FormatInitialCluster({*self}), " but missing from --initial-advertise-peer-urls=",
        CommaList(initial_advertise_peer_urls), " (both must name the same URLs for this member)"));
  }
  return absl::OkStatus();
}

absl::StatusOr<std::vector<InitialMember>> ParseInitialCluster(std::string_view text) {
  std::vector<InitialMember> members;
  for (absl::string_view part : absl::StrSplit(ToAbsl(text), ',', absl::SkipEmpty())) {
    std::vector<absl::string_view> name_url = absl::StrSplit(part, absl::MaxSplits('=', 1));
    for (absl::string_view& piece : name_url) piece = absl::StripAsciiWhitespace(piece);
    if (name_url.size() != 2 || name_url[0].empty()) {
      return absl::InvalidArgumentError(
          absl::StrCat("--initial-cluster: '", part, "' is not of the form name=http://host:port"));
    }
    absl::StatusOr<Url> url = ParseUrl(ToStd(name_url[1]));
    if (!url.ok()) return absl::InvalidArgumentError(absl::StrCat("--initial-cluster: ", url.status().message()));
    auto member = std::find_if(members.begin(), members.end(),
                               [&](const InitialMember& m) { return ToAbsl(m.name) == name_url[0]; });
    if (member == members.end()) member = members.insert(members.end(), {.name = std::string(name_url[0])});
    member->peer_urls.push_back(*std::move(url));
  }
  for (InitialMember& member : members) {
    std::sort(member.peer_urls.begin(), member.peer_urls.end(),
              [](const Url& a, const Url& b) { return a.ToString() < b.ToString(); });
  }
  return members;
}

std::string FormatInitialCluster(const std::vector<InitialMember>& members) {
  std::vector<std::string> parts;
  for (const InitialMember& member : members) {
    for (const Url& url : member.peer_urls) parts.push_back(absl::StrCat(member.name, "=", url.ToString()));
  }
  return absl::StrJoin(parts, ",");
}

}  // namespace keel::server
