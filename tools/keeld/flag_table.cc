#include "tools/keeld/flag_table.h"

#include <algorithm>
#include <limits>
#include <optional>
#include <type_traits>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "base/duration.h"
#include "base/status_macros.h"
#include "base/string_view.h"
#include "document/yaml.h"
#include "server/cluster/joining/layout.h"
#include "server/member/layer_list.h"
#include "tools/keeld/setting_text.h"

namespace keel::keeld {
namespace {

using server::Config;
using server::TlsConfig;
using server::TlsLimits;
using server::TlsOptions;
using server::TlsVersion;
using server::TraceOptions;

absl::Status Bad(std::string_view why) { return absl::InvalidArgumentError(ToAbsl(why)); }

template <std::string Config::*field>
absl::Status SetText(std::string_view text, Config* config) {
  config->*field = std::string(text);
  return absl::OkStatus();
}

template <typename Number>
absl::Status ReadNumberInto(std::string_view text, Number* field) {
  KEEL_ASSIGN_OR_RETURN(const WholeNumber number, ReadWholeNumber(text));
  constexpr auto kMax = static_cast<uint64_t>(std::numeric_limits<Number>::max());
  const bool fits = number.negative ? std::is_signed_v<Number> && number.magnitude <= kMax : number.magnitude <= kMax;
  if (!fits && number.magnitude > 0) return Bad(absl::StrCat("value out of range; the largest is ", kMax));
  const auto magnitude = static_cast<Number>(number.magnitude);
  *field = number.negative ? static_cast<Number>(0 - magnitude) : magnitude;
  return absl::OkStatus();
}

template <auto field>
absl::Status SetNumber(std::string_view text, Config* config) {
  return ReadNumberInto(text, &(config->*field));
}

// Sets a field that counts time in units of `unit_ms` milliseconds, from a count or from a duration.
template <auto field, int unit_ms>
absl::Status SetTimeCount(std::string_view text, Config* config) {
  const std::optional<int64_t> count = WholeUnitsOfText(Unwrap(text), absl::Milliseconds(unit_ms));
  return SetNumber<field>(count.has_value() ? absl::StrCat(*count) : std::string(text), config);
}

template <uint32_t server::ClientLimits::*field>
absl::Status SetClientLimit(std::string_view text, Config* config) {
  KEEL_ASSIGN_OR_RETURN(const WholeNumber number, ReadWholeNumber(text));
  if (number.negative || number.magnitude > UINT32_MAX) return Bad(absl::StrCat("must be within 0 to ", UINT32_MAX));
  config->client_limits.*field = static_cast<uint32_t>(number.magnitude);
  return absl::OkStatus();
}

absl::Status ReadSwitch(std::string_view text, bool* field) {
  const std::optional<bool> on = ReadBool(text);
  if (!on.has_value()) return Bad("parse error: neither true nor false");
  *field = *on;
  return absl::OkStatus();
}

template <bool Config::*field>
absl::Status SetBool(std::string_view text, Config* config) {
  return ReadSwitch(text, &(config->*field));
}

absl::Status ReadDurationInto(std::string_view text, absl::Duration* field) {
  const std::optional<absl::Duration> duration = ReadDuration(text);
  if (!duration.has_value()) return Bad("parse error: no duration, which is written like 300ms, 5s or 1h30m");
  *field = *duration;
  return absl::OkStatus();
}

template <absl::Duration Config::*field>
absl::Status SetDuration(std::string_view text, Config* config) {
  return ReadDurationInto(text, &(config->*field));
}

// A duration that is not positive stands for the default.
absl::Status ReadIntervalInto(std::string_view text, absl::Duration default_value, absl::Duration* field) {
  KEEL_RETURN_IF_ERROR(ReadDurationInto(text, field));
  if (*field <= absl::ZeroDuration()) *field = default_value;
  return absl::OkStatus();
}

absl::Status SetLockGrace(std::string_view text, Config* config) {
  config->lock_grace.reset();
  if (text.empty()) return absl::OkStatus();
  absl::Duration& grace = config->lock_grace.emplace();
  KEEL_RETURN_IF_ERROR(ReadDurationInto(text, &grace));
  // A settings file takes a number without a unit for nanoseconds.
  if (grace == absl::ZeroDuration() || grace >= absl::Milliseconds(1)) return absl::OkStatus();
  return absl::InvalidArgumentError("it must be 0s or at least 1ms; give a unit, as in 60s");
}

absl::Status SetDowngradeCheckTime(std::string_view text, Config* config) {
  return ReadIntervalInto(text, Config().downgrade_check_time, &config->downgrade_check_time);
}

absl::Status SetSlowRequest(std::string_view text, Config* config) {
  return ReadIntervalInto(text, TraceOptions().slow_request, &config->trace.slow_request);
}

absl::Status SetTracing(std::string_view text, Config* config) { return ReadSwitch(text, &config->trace.enabled); }

template <std::string TraceOptions::*field>
absl::Status SetTraceText(std::string_view text, Config* config) {
  config->trace.*field = std::string(text);
  return absl::OkStatus();
}

absl::Status SetSamplingRate(std::string_view text, Config* config) {
  KEEL_ASSIGN_OR_RETURN(const WholeNumber number, ReadWholeNumber(text));
  if (number.magnitude > (number.negative ? 0 : 1000000)) return Bad("must be within 0 to 1000000");
  config->trace.samples_per_million = static_cast<int64_t>(number.magnitude);
  return absl::OkStatus();
}

absl::Status ReadUrlsInto(std::string_view text, std::vector<Url>* field) {
  auto urls = ParseUrlList(absl::StrJoin(SplitList(text), ","));
  if (!urls.ok()) return urls.status();
  if (urls->empty()) return Bad("no valid URLs given");
  *field = *std::move(urls);
  return absl::OkStatus();
}

template <std::vector<Url> Config::*field>
absl::Status SetUrls(std::string_view text, Config* config) {
  return ReadUrlsInto(text, &(config->*field));
}

template <std::vector<std::string> Config::*field>
absl::Status SetNames(std::string_view text, Config* config) {
  config->*field = SplitList(text);
  return absl::OkStatus();
}

// An empty value, as from an unset shell variable, must not leave the data plain.
template <auto field>
absl::Status SetKeySource(std::string_view text, Config* config) {
  if (text.empty()) return absl::InvalidArgumentError("it is empty; name the key, or leave the setting out");
  config->encryption.*field = std::string(text);
  return absl::OkStatus();
}

absl::Status SetOldKeyFiles(std::string_view text, Config* config) {
  config->encryption.old_files = SplitList(text);
  return absl::OkStatus();
}

// A path or a missing scheme would make it match no page at all.
absl::Status SetOrigins(std::string_view text, Config* config) {
  const std::vector<std::string> origins = SplitList(text);
  for (const std::string& origin : origins) {
    const size_t scheme = origin.find("://");
    const bool is_origin = scheme != std::string::npos && scheme > 0 && scheme + 3 < origin.size() &&
                           origin.find_first_of("/ *?#", scheme + 3) == std::string::npos;
    if (origin != "*" && !is_origin) {
      return Bad(absl::StrCat("'", origin, "' is no origin; write it as https://host or https://host:port"));
    }
  }
  config->cors = origins;
  return absl::OkStatus();
}

absl::Status SetInitialCluster(std::string_view text, Config* config) {
  auto members = server::ParseInitialCluster(absl::StrJoin(SplitList(text), ","));
  if (!members.ok()) return members.status();
  config->initial_cluster = *std::move(members);
  return absl::OkStatus();
}

absl::Status SetClusterSize(std::string_view text, Config* config) {
  KEEL_RETURN_IF_ERROR(SetNumber<&Config::cluster_size>(text, config));
  return server::CheckClusterSize(config->cluster_size);
}

absl::Status SetInitialClusterState(std::string_view text, Config* config) {
  if (text == "new") {
    config->initial_cluster_state = server::InitialClusterState::kNew;
  } else if (text == "existing") {
    config->initial_cluster_state = server::InitialClusterState::kExisting;
  } else {
    return Bad("must be one of new, existing");
  }
  return absl::OkStatus();
}

absl::Status SetAutoCompactionMode(std::string_view text, Config* config) {
  if (text == "periodic") {
    config->auto_compaction_mode = server::AutoCompactionMode::kPeriodic;
  } else if (text == "revision") {
    config->auto_compaction_mode = server::AutoCompactionMode::kRevision;
  } else {
    return Bad("must be one of periodic, revision");
  }
  return absl::OkStatus();
}

absl::Status SetMetrics(std::string_view text, Config* config) {
  if (text == "basic") {
    config->metrics = server::MetricsDetail::kBasic;
  } else if (text == "extensive") {
    config->metrics = server::MetricsDetail::kExtensive;
  } else {
    return Bad("must be one of basic, extensive");
  }
  return absl::OkStatus();
}

absl::Status SetFeatureGates(std::string_view text, Config* config) {
  static constexpr std::string_view kGates[] = {"StopGRPCServiceOnDefrag",
                                                "InitialCorruptCheck",
                                                "CompactHashCheck",
                                                "LeaseCheckpoint",
                                                "LeaseCheckpointPersist",
                                                "TxnModeWriteWithSharedBuffer",
                                                "SetMemberLocalAddr",
                                                "FastLeaseKeepAlive",
                                                "PriorityRequest",
                                                "AllAlpha",
                                                "AllBeta"};
  for (const std::string& gate : SplitList(text)) {
    const std::pair<std::string, std::string> parts = absl::StrSplit(gate, absl::MaxSplits('=', 1));
    const std::string name(absl::StripAsciiWhitespace(parts.first));
    if (std::find(std::begin(kGates), std::end(kGates), name) == std::end(kGates)) {
      return Bad(absl::StrCat("unrecognized feature gate: ", name));
    }
    const std::optional<bool> on = ReadBool(parts.second);
    if (!on.has_value()) {
      return Bad(
          absl::StrCat("invalid value of ", name, ": '", parts.second, "'; write ", name, "=true or ", name, "=false"));
    }
    if (name == "InitialCorruptCheck") config->initial_corrupt_check = *on;
  }
  return absl::OkStatus();
}

absl::Status SetLogLevel(std::string_view text, Config* config) {
  auto level = ParseLogLevel(absl::AsciiStrToLower(ToAbsl(text)));
  if (!level.ok()) return level.status();
  config->log_level = *level;
  return absl::OkStatus();
}

absl::Status SetLogFormat(std::string_view text, Config* config) {
  if (text == "json") {
    config->log_format = LogFormat::kJson;
  } else if (text == "console") {
    config->log_format = LogFormat::kConsole;
  } else {
    return Bad("must be one of json, console");
  }
  return absl::OkStatus();
}

absl::Status SetLogOutputs(std::string_view text, Config* config) {
  std::vector<std::string> outputs = SplitList(text);
  if (outputs.empty()) return Bad("names no output");
  for (std::string& output : outputs) {
    if (output == "systemd/journal") output = "stderr";  // A unit sends that to the journal.
    if (output == "default" && outputs.size() > 1) return Bad("default cannot be combined with other outputs");
  }
  config->log_outputs = outputs;
  return absl::OkStatus();
}

absl::Status SetLogRotation(std::string_view text, Config* config) {
  return ReadSwitch(text, &config->log_rotation.enabled);
}

absl::Status SetLogRotationLimits(std::string_view text, Config* config) {
  KEEL_ASSIGN_OR_RETURN(const auto documents, document::ParseYaml(text));  // JSON is YAML too.
  if (documents.empty()) return absl::OkStatus();
  if (documents[0]->kind != document::YamlNode::Kind::kMapping)
    return Bad(R"(write an object such as {"maxsize": 100})");
  absl::Status ignored;
  for (const auto& [key, value] : documents[0]->entries) {
    const std::string name = absl::AsciiStrToLower(key->text);
    if (name != "maxsize" && name != "maxbackups" && name != "maxage") {
      if (value->text != "false") ignored = absl::UnimplementedError(absl::StrCat(key->text, " has no effect in Keel"));
      continue;
    }
    KEEL_ASSIGN_OR_RETURN(const WholeNumber number, ReadWholeNumber(value->text));
    if (number.negative || number.magnitude > 100000) return Bad(absl::StrCat(name, " must be within 0 to 100000"));
    if (number.magnitude == 0) continue;
    if (name == "maxsize") config->log_rotation.file_bytes = number.magnitude << 20;
    if (name == "maxbackups") config->log_rotation.files_kept = number.magnitude;
    if (name == "maxage") config->log_rotation.days_kept = static_cast<int>(number.magnitude);
  }
  return ignored;
}

absl::Status SetKeepConnections(std::string_view text, Config* config) {
  return ReadSwitch(text, &config->tls_limits.keeps_connections);
}

// For a list of URLs whose default is empty.
template <std::vector<Url> Config::*field>
absl::Status SetOptionalUrls(std::string_view text, Config* config) {
  return text.empty() ? absl::OkStatus() : SetUrls<field>(text, config);
}

absl::Status ReadPortInto(std::string_view text, const server::PortSetting& port) {
  if (port.usual_port == 0) return text.empty() ? absl::OkStatus() : ReadUrlsInto(text, port.urls);
  port.urls->clear();
  for (const absl::string_view each : absl::StrSplit(ToAbsl(text), ',', absl::SkipWhitespace())) {
    absl::string_view target = absl::StripAsciiWhitespace(each);
    const bool is_tls = absl::ConsumePrefix(&target, "tls://");
    const absl::StatusOr<Url> address = ParseUrl(absl::StrCat(is_tls ? "https://" : "http://", target));
    if (!address.ok() || address->port == 0) {
      return Bad(absl::StrCat("must be addresses with ports, such as 127.0.0.1:", port.usual_port));
    }
    port.urls->push_back(*address);
  }
  return absl::OkStatus();
}

absl::Status SetLogger(std::string_view text, Config*) {
  return text == "zap" ? absl::OkStatus() : Bad("must be zap, the only format of log lines");
}

constexpr uint64_t kSelfSignedYearsMax = 100;

// Of one port: `tls` says which.
template <TlsConfig Config::*tls, std::string TlsOptions::*field>
absl::Status SetTlsFile(std::string_view text, Config* config) {
  (config->*tls).files.*field = std::string(text);
  return absl::OkStatus();
}

template <TlsConfig Config::*tls, std::string TlsConfig::*field>
absl::Status SetTlsText(std::string_view text, Config* config) {
  (config->*tls).*field = std::string(text);
  return absl::OkStatus();
}

template <TlsConfig Config::*tls>
absl::Status SetClientCertAuth(std::string_view text, Config* config) {
  return ReadSwitch(text, &(config->*tls).files.client_cert_auth);
}

template <TlsConfig Config::*tls>
absl::Status SetAutoTls(std::string_view text, Config* config) {
  return ReadSwitch(text, &(config->*tls).auto_tls);
}

template <TlsConfig Config::*tls, std::vector<std::string> TlsOptions::*field>
absl::Status SetAllowedNames(std::string_view text, Config* config) {
  (config->*tls).files.*field = SplitList(text);
  return absl::OkStatus();
}

absl::Status SetSelfSignedYears(std::string_view text, Config* config) {
  KEEL_ASSIGN_OR_RETURN(const WholeNumber years, ReadWholeNumber(text));
  if (years.negative || years.magnitude > kSelfSignedYearsMax) return Bad("value out of range");
  config->tls_limits.self_signed_years = static_cast<int>(years.magnitude);
  return absl::OkStatus();
}

absl::Status SetCipherSuites(std::string_view text, Config* config) {
  config->tls_limits.cipher_suites = SplitList(text);
  return absl::OkStatus();
}

template <TlsVersion TlsLimits::*field>
absl::Status SetTlsVersion(std::string_view text, Config* config) {
  KEEL_ASSIGN_OR_RETURN(config->tls_limits.*field, server::ParseTlsVersion(text));
  return absl::OkStatus();
}

constexpr std::string_view kNoDiscovery = "Keel has no discovery service; use --join or --initial-cluster";
constexpr FlagKind kBool = FlagKind::kBool;
constexpr FlagKind kDuration = FlagKind::kDuration;

// Order: as in the help.
const Flag kFlags[] = {
    {.name = "config-file", .help = "YAML file of settings; all other flags and variables are then ignored."},
    // Identity, storage, timing.
    {.name = "name",
     .default_text = "default",
     .help = "Human-readable name of this member.",
     .set = SetText<&Config::name>},
    {.name = "data-dir", .help = "Directory of all data (default: <name>.keel).", .set = SetText<&Config::data_dir>},
    {.name = "wal-dir",
     .help = "Directory of the Raft log (default: <data-dir>/log).",
     .set = SetText<&Config::wal_dir>},
    {.name = "address",
     .help = "HOST[:PORT] at which clients reach this member; peers use the next port. It stands for the four URL "
             "flags (default with --join: the host name, and port 2379).",
     .set = SetText<&Config::address>},
    {.name = "join",
     .help = "Peer addresses, as HOST[:PORT], at which this member looks for its cluster. A DNS name stands for "
             "all its addresses. It needs --certs-dir, peer certificates or --join-secret-file.",
     .set = SetNames<&Config::join>},
    {.name = "cluster-size",
     .help = "Number of voters with --join: 1, 3, 5, 7 or 9. Further members become observers.",
     .set = SetClusterSize},
    {.name = "cluster-size-file",
     .help = "File that holds the value of --cluster-size. A change takes effect without a restart.",
     .set = SetText<&Config::cluster_size_file>},
    {.name = "join-secret-file",
     .help = "File with a secret that all members share, from which they derive the peer port's certificates. "
             "Secrets on further lines are accepted too.",
     .set = SetText<&Config::join_secret_file>},
    {.name = "stabilization-time",
     .kind = kDuration,
     .default_text = "10s",
     .help = "How long a member must be healthy before it gets a vote by --join, or the leadership by "
             "--leader-zones.",
     .set = SetDuration<&Config::stabilization_time>},
    {.name = "remove-dead-after",
     .kind = kDuration,
     .default_text = "0s",
     .help = "With --join, remove a member that has been away for this long, and a voter only once it is "
             "replaced; 0 keeps it.",
     .set = SetDuration<&Config::remove_dead_after>},
    {.name = "recover",
     .help = "The token with which `keelctl doctor` advises a way out of an outage. It ends at the next leader.",
     .set = SetText<&Config::recover>},
    {.name = "recover-file",
     .help = "File that holds the value of --recover. A change takes effect without a restart.",
     .set = SetText<&Config::recover_file>},
    {.name = "restore-from",
     .help = "With --join, the backup or archive that a new cluster begins with. It has no effect while any member "
             "has data.",
     .set = SetText<&Config::restore_from>},
    {.name = "repeat-restore",
     .kind = kBool,
     .default_text = "false",
     .help = "Load the data of --restore-from whenever all members are empty, even if they have served with it. "
             "It also takes the last cluster of an archive that may lack the writes of another one, and renews a "
             "--form-empty that the cluster in the archive has had. Leave it set only in a test fixture.",
     .set = SetBool<&Config::repeat_restore>},
    {.name = "restore-identity",
     .help = "Files with the age secret keys that decrypt --restore-from. Take them off the members afterwards.",
     .set = SetNames<&Config::restore_identity>},
    {.name = "lock-grace",
     .help = "How long new locks wait after a restore or recovery; set it to the longest TTL of a holder. By default "
             "it follows the locks that are left, between 1m and 10m.",
     .set = SetLockGrace},
    {.name = "form-empty",
     .kind = kBool,
     .default_text = "false",
     .help = "Form an empty cluster even if --archive-dir or an absent member may hold an earlier one.",
     .set = SetBool<&Config::form_empty>},
    {.name = "zone", .help = "Name of this member's failure zone.", .set = SetText<&Config::zone>},
    {.name = "leader-zones",
     .help = "Zones that should have the leader, the first choice first.",
     .set = SetNames<&Config::leader_zones>},
    {.name = "certs-dir",
     .help = "Directory with ca.crt and this member's pair (<name>, member or tls; .crt and .key). It turns on TLS "
             "with client certificates for both ports.",
     .set = SetText<&Config::certs_dir>},
    {.name = "root-password-file",
     .help = "File with root's first password. A cluster that has never had a user gets root and enables "
             "authentication before it serves clients.",
     .set = SetText<&Config::root_password_file>},
    {.name = "heartbeat-interval",
     .default_text = "100",
     .help = "Milliseconds between heartbeats.",
     .set = SetTimeCount<&Config::heartbeat_ms, 1>},
    {.name = "election-timeout",
     .default_text = "1000",
     .help = "Milliseconds without a leader before an election; at least 5 heartbeats.",
     .set = SetTimeCount<&Config::election_ms, 1>},
    {.name = "snapshot-count",
     .default_text = "10000",
     .help = "Accepted; Keel decides by the bytes of its log when to make its state durable.",
     .set = SetNumber<&Config::snapshot_count>},
    {.name = "snapshot-catchup-entries",
     .default_text = "5000",
     .help = "Log entries kept for slow followers.",
     .set = SetNumber<&Config::snapshot_catchup_entries>},
    {.name = "quota-backend-bytes",
     .default_text = "0",
     .help = "Bytes of data at which writes are refused; 0: when the disk is nearly full, negative: no limit.",
     .set = SetNumber<&Config::quota_backend_bytes>},
    {.name = "max-txn-ops",
     .default_text = "128",
     .help = "Operations permitted in a transaction.",
     .set = SetNumber<&Config::max_txn_ops>},
    {.name = "max-request-bytes",
     .default_text = "1572864",
     .help = "Largest client request in bytes.",
     .set = SetNumber<&Config::max_request_bytes>},
    {.name = "max-concurrent-streams",
     .default_text = "4294967295",
     .help = "Concurrent streams of one client connection.",
     .set = SetNumber<&Config::max_concurrent_streams>},
    {.name = "max-connections",
     .default_text = "50000",
     .help = "Client connections to this member; nobody may hold more than remain free. 0: no limit.",
     .set = SetClientLimit<&server::ClientLimits::connections>},
    {.name = "max-streams",
     .default_text = "80000",
     .help = "Watch, keep-alive and other streams at this member; nobody may hold more than remain free. 0: no limit.",
     .set = SetClientLimit<&server::ClientLimits::streams>},
    {.name = "max-watchers",
     .default_text = "1000000",
     .help = "Watchers at this member; nobody may hold more than remain free. 0: no limit.",
     .set = SetClientLimit<&server::ClientLimits::watchers>},
    {.name = "max-waiters",
     .default_text = "100000",
     .help = "Calls that wait at this member, as for a lock; nobody may hold more than remain free. 0: no limit.",
     .set = SetClientLimit<&server::ClientLimits::waiters>},
    {.name = "max-leases",
     .default_text = "2000000",
     .help = "Leases in the cluster; nobody may hold more than remain free. 0: no limit.",
     .set = SetClientLimit<&server::ClientLimits::leases>},
    {.name = "max-reply-bytes",
     .default_text = "134217728",
     .help = "Memory for one reply; a larger range is sent in parts if it is in key order, and refused otherwise.",
     .set = SetNumber<&Config::max_reply_bytes>},
    {.name = "reply-memory-bytes",
     .default_text = "268435456",
     .help = "Memory for all replies to reads that are being made and sent; beyond it reads wait.",
     .set = SetNumber<&Config::reply_memory_bytes>},
    // Listening and advertising.
    {.name = "listen-client-urls",
     .default_text = "http://localhost:2379",
     .help = "URLs to listen on for clients.",
     .set = SetUrls<&Config::listen_client_urls>},
    {.name = "advertise-client-urls",
     .default_text = "http://localhost:2379",
     .help = "URLs at which clients reach this member.",
     .set = SetUrls<&Config::advertise_client_urls>},
    {.name = "listen-metrics-urls",
     .help = "Further URLs that serve only /metrics and the health checks.",
     .set = SetOptionalUrls<&Config::listen_metrics_urls>},
    {.name = "open-layer-records",
     .kind = kBool,
     .default_text = "false",
     .help = "Let etcd's clients see the private records of other protocols in wider ranges, and write them by name.",
     .set = SetBool<&Config::open_layer_records>},
    {.name = "listen-client-http-urls",
     .help = "Further URLs to listen on for clients. Keel serves HTTP and gRPC on all of them.",
     .set = SetOptionalUrls<&Config::listen_client_http_urls>},
    {.name = "enable-grpc-gateway",
     .kind = kBool,
     .default_text = "true",
     .help = "Serve the JSON gateway at /v3/, which the console needs too.",
     .set = SetBool<&Config::gateway>},
    {.name = "cors",
     .help = "Comma-separated origins whose web pages may use this member; *: all (default: only its own).",
     .set = SetOrigins},
    {.name = "host-whitelist",
     .help =
         "Comma-separated names under which plain HTTP requests may ask for this member; *: all (default: local and "
         "advertised names if it listens only on loopback, otherwise all).",
     .set = SetNames<&Config::host_whitelist>},
    {.name = "console",
     .kind = kBool,
     .default_text = "true",
     .help = "Serve the web console at /ui/ of the client URLs.",
     .set = SetBool<&Config::console>},
    {.name = "listen-peer-urls",
     .default_text = "http://localhost:2380",
     .help = "URLs to listen on for the other members.",
     .set = SetUrls<&Config::listen_peer_urls>},
    {.name = "initial-advertise-peer-urls",
     .default_text = "http://localhost:2380",
     .help = "URLs at which the other members reach this one.",
     .set = SetUrls<&Config::initial_advertise_peer_urls>},
    {.name = "grpc-keepalive-min-time",
     .kind = kDuration,
     .default_text = "5s",
     .help = "Shortest interval at which clients may ping.",
     .set = SetDuration<&Config::grpc_keepalive_min_time>},
    {.name = "grpc-keepalive-interval",
     .kind = kDuration,
     .default_text = "2h0m0s",
     .help = "Interval of pings to clients.",
     .set = SetDuration<&Config::grpc_keepalive_interval>},
    {.name = "grpc-keepalive-timeout",
     .kind = kDuration,
     .default_text = "20s",
     .help = "Time in which a client must answer a ping.",
     .set = SetDuration<&Config::grpc_keepalive_timeout>},
    // TLS.
    {.name = "cert-file",
     .help = "Certificate of the client URLs, with its chain (PEM).",
     .set = SetTlsFile<&Config::client_tls, &TlsOptions::cert_file>},
    {.name = "key-file",
     .help = "Private key of --cert-file.",
     .set = SetTlsFile<&Config::client_tls, &TlsOptions::key_file>},
    {.name = "trusted-ca-file",
     .help = "Authorities of clients' certificates; clients must then have one.",
     .set = SetTlsFile<&Config::client_tls, &TlsOptions::trusted_ca_file>},
    {.name = "client-cert-auth",
     .kind = kBool,
     .default_text = "false",
     .help = "Clients must have a certificate. Without --trusted-ca-file, the system's authorities are trusted.",
     .set = SetClientCertAuth<&Config::client_tls>},
    {.name = "client-crl-file",
     .help = "Revocation list for clients' certificates.",
     .set = SetTlsFile<&Config::client_tls, &TlsOptions::crl_file>},
    {.name = "client-cert-allowed-hostname",
     .help = "Comma-separated; only clients whose certificate is for one of these names are let in.",
     .set = SetAllowedNames<&Config::client_tls, &TlsOptions::allowed_hostnames>},
    {.name = "client-cert-allowed-cn",
     .help = "Comma-separated; only clients whose certificate has one of these common names are let in.",
     .set = SetAllowedNames<&Config::client_tls, &TlsOptions::allowed_common_names>},
    {.name = "auto-tls",
     .kind = kBool,
     .default_text = "false",
     .help = "Serve the client URLs with a certificate that the member makes for itself.",
     .set = SetAutoTls<&Config::client_tls>},
    {.name = "self-signed-cert-validity",
     .default_text = "1",
     .help = "Years for which a certificate of --auto-tls or --peer-auto-tls is valid.",
     .set = SetSelfSignedYears},
    {.name = "client-cert-file",
     .help = "Certificate of this member where it is a client; default: --cert-file.",
     .set = SetTlsText<&Config::client_tls, &TlsConfig::client_cert_file>},
    {.name = "client-key-file",
     .help = "Private key of --client-cert-file.",
     .set = SetTlsText<&Config::client_tls, &TlsConfig::client_key_file>},
    {.name = "peer-cert-file",
     .help = "Certificate of this member towards the others, with its chain (PEM).",
     .set = SetTlsFile<&Config::peer_tls, &TlsOptions::cert_file>},
    {.name = "peer-key-file",
     .help = "Private key of --peer-cert-file.",
     .set = SetTlsFile<&Config::peer_tls, &TlsOptions::key_file>},
    {.name = "peer-trusted-ca-file",
     .help = "Authorities of the members' certificates; whoever calls the peer URLs must then have one.",
     .set = SetTlsFile<&Config::peer_tls, &TlsOptions::trusted_ca_file>},
    {.name = "peer-client-cert-auth",
     .kind = kBool,
     .default_text = "false",
     .help = "Peers must have a certificate. Without --peer-trusted-ca-file, the system's authorities are trusted.",
     .set = SetClientCertAuth<&Config::peer_tls>},
    {.name = "peer-client-cert-file",
     .help = "Certificate with which this member calls the others; default: --peer-cert-file.",
     .set = SetTlsText<&Config::peer_tls, &TlsConfig::client_cert_file>},
    {.name = "peer-client-key-file",
     .help = "Private key of --peer-client-cert-file.",
     .set = SetTlsText<&Config::peer_tls, &TlsConfig::client_key_file>},
    {.name = "peer-auto-tls",
     .kind = kBool,
     .default_text = "false",
     .help = "Members make certificates for themselves: encrypts, but proves nothing.",
     .set = SetAutoTls<&Config::peer_tls>},
    {.name = "peer-crl-file",
     .help = "Revocation list for members' certificates.",
     .set = SetTlsFile<&Config::peer_tls, &TlsOptions::crl_file>},
    {.name = "peer-cert-allowed-cn",
     .help = "Comma-separated; only certificates with one of these common names are accepted from members.",
     .set = SetAllowedNames<&Config::peer_tls, &TlsOptions::allowed_common_names>},
    {.name = "peer-cert-allowed-hostname",
     .help = "Comma-separated; only certificates for one of these names are accepted from members.",
     .set = SetAllowedNames<&Config::peer_tls, &TlsOptions::allowed_hostnames>},
    {.name = "peer-skip-client-san-verification",
     .kind = kBool,
     .default_text = "false",
     .help = "Members may call from addresses that their certificates are not for.",
     .set = SetBool<&Config::peer_skip_client_san_verification>},
    {.name = "peer-accept-client-certificates",
     .kind = kBool,
     .default_text = "false",
     .help = "Admit at the peer port even certificates that were made for clients. Their holders can take over the "
             "cluster.",
     .set = SetBool<&Config::peer_accept_client_certificates>},
    {.name = "tls-keep-connections",
     .kind = kBool,
     .default_text = "false",
     .help = "Keep a connection open when the other side's certificate expires or is revoked.",
     .set = SetKeepConnections},
    {.name = "cipher-suites",
     .help = "Comma-separated cipher suites for TLS 1.2 (default: ECDHE with AES or ChaCha20).",
     .set = SetCipherSuites},
    {.name = "tls-min-version",
     .default_text = "TLS1.2",
     .help = "Oldest TLS version to accept: TLS1.2 or TLS1.3.",
     .set = SetTlsVersion<&TlsLimits::min_version>},
    {.name = "tls-max-version",
     .help = "Newest TLS version to accept (default: no limit).",
     .set = SetTlsVersion<&TlsLimits::max_version>},
    // Authentication.
    {.name = "auth-token",
     .default_text = "simple",
     .help = "'simple', or 'jwt,sign-method=ES256,priv-key=FILE[,pub-key=FILE][,ttl=5m]'; the same on all members.",
     .set = SetText<&Config::auth_token>},
    {.name = "auth-token-ttl",
     .default_text = "300",
     .help = "Seconds for which a simple token stays valid without being used.",
     .set = SetTimeCount<&Config::auth_token_ttl, 1000>},
    {.name = "bcrypt-cost",
     .default_text = "10",
     .help = "Cost of hashing a new password, 4 to 31; each step doubles the time.",
     .set = SetNumber<&Config::bcrypt_cost>},
    {.name = "audit-log",
     .help = "File that gets a JSON line for each write, login, administrative call and refusal.",
     .set = SetText<&Config::audit_log>},
    {.name = "audit-reads",
     .kind = kBool,
     .default_text = "false",
     .help = "The audit log also gets reads, watches and lease renewals.",
     .set = SetBool<&Config::audit_reads>},
    // Archiving.
    {.name = "archive-dir",
     .help = "Directory or s3://BUCKET/PREFIX that gets every change, for `keelctl restore`; members may share it.",
     .set = SetText<&Config::archive_dir>},
    {.name = "archive-recipient",
     .help = "Comma-separated age public keys (age1...) to which the archive is encrypted.",
     .set = SetNames<&Config::archive_recipients>},
    {.name = "archive-command",
     .help = "Shell command that stores the file %p under the name %f instead; status 0 only when it is stored.",
     .set = SetText<&Config::archive_command>},
    {.name = "archive-command-timeout",
     .kind = kDuration,
     .default_text = "5m0s",
     .help = "After this time, and a second for each MiB of the file, the command is killed and tried again.",
     .set = SetDuration<&Config::archive_command_timeout>},
    {.name = "archive-interval",
     .kind = kDuration,
     .default_text = "10s",
     .help = "Longest time between two pieces of the archive.",
     .set = SetDuration<&Config::archive_interval>},
    {.name = "archive-base-interval",
     .kind = kDuration,
     .default_text = "24h0m0s",
     .help = "Time between two base snapshots in the archive.",
     .set = SetDuration<&Config::archive_base_interval>},
    {.name = "archive-retention",
     .kind = kDuration,
     .default_text = "168h0m0s",
     .help = "How far back --archive-dir can be restored; older files are removed. 0: keep all.",
     .set = SetDuration<&Config::archive_retention>},
    {.name = "archive-backlog-bytes",
     .default_text = "1073741824",
     .help = "Bytes of pieces that may wait on this member's disk while the archive takes none.",
     .set = SetNumber<&Config::archive_backlog_bytes>},
    // Forming a cluster.
    {.name = "initial-cluster",
     .help = "Members of a new cluster: name=url,name=url,... (default: this member alone).",
     .set = SetInitialCluster},
    {.name = "initial-cluster-state",
     .default_text = "new",
     .help = "'new' or 'existing'; with data there, 'new' only has --initial-cluster checked against them. With "
             "'existing', an empty member never founds a cluster, also with --join.",
     .set = SetInitialClusterState},
    {.name = "initial-cluster-token",
     .default_text = "etcd-cluster",
     .help = "Mixed into the ids of a new cluster.",
     .set = SetText<&Config::initial_cluster_token>},
    {.name = "discovery-srv",
     .help = "DNS domain whose SRV records stand for --initial-cluster.",
     .set = SetText<&Config::discovery_srv>},
    {.name = "discovery-srv-name",
     .help = "Suffix of the SRV service of --discovery-srv.",
     .set = SetText<&Config::discovery_srv_name>},
    {.name = "initial-cluster-wait-for-all",
     .kind = kBool,
     .default_text = "false",
     .help = "Found a cluster only when every member of --initial-cluster has answered that it is empty. Otherwise a "
             "majority is enough.",
     .set = SetBool<&Config::initial_cluster_wait_for_all>},
    {.name = "strict-reconfig-check",
     .kind = kBool,
     .default_text = "true",
     .help = "Refuse changes of members that would cost the cluster its quorum.",
     .set = SetBool<&Config::strict_reconfig_check>},
    {.name = "max-learners",
     .default_text = "1",
     .help = "Learners the cluster may have.",
     .set = SetNumber<&Config::max_learners>},
    {.name = "replicate-from",
     .default_text = "",
     .help = "For an observer: comma-separated names, ids or peer URLs of the members to take the log from, the first "
             "choice first. Empty: the nearest follower.",
     .set = SetNames<&Config::replicate_from>},
    {.name = "force-new-cluster",
     .kind = kBool,
     .default_text = "false",
     .help = "Go on with this member's data as the only member; when the others are lost for good. It works once, and "
             "not while a majority or a newer log answers.",
     .set = SetBool<&Config::force_new_cluster>},
    {.name = "drill",
     .kind = kBool,
     .default_text = "false",
     .help = "Serve a temporary copy of --data-dir as a cluster of its own, which contacts no other member.",
     .set = SetBool<&Config::drill>},
    // Compaction, watch.
    {.name = "auto-compaction-mode",
     .default_text = "periodic",
     .help = "'periodic' or 'revision'.",
     .set = SetAutoCompactionMode},
    {.name = "auto-compaction-retention",
     .default_text = "0",
     .help = "History to keep: a duration or hours (periodic), or a number of revisions; 0: off.",
     .set = SetText<&Config::auto_compaction_retention>},
    {.name = "watch-progress-notify-interval",
     .kind = kDuration,
     .default_text = "10m0s",
     .help = "Interval of progress notifications on idle watches.",
     .set = SetDuration<&Config::watch_progress_notify_interval>},
    {.name = "compaction-batch-limit",
     .default_text = "1000",
     .help = "Revisions that one step of the background compaction looks at.",
     .set = SetNumber<&Config::compaction_batch_limit>},
    {.name = "compaction-sleep-interval",
     .kind = kDuration,
     .default_text = "10ms",
     .help = "Pause between two steps of the background compaction.",
     .set = SetDuration<&Config::compaction_sleep_interval>},
    {.name = "encryption-key-file",
     .help = "Encrypt the data directory with the key in this file: 32 random bytes, raw or in base64.",
     .set = SetKeySource<&server::KeySources::file>},
    {.name = "encryption-key-command",
     .help = "Shell command that prints the encryption key at every start, in place of --encryption-key-file.",
     .set = SetKeySource<&server::KeySources::command>},
    {.name = "encryption-old-key-file",
     .help = "Comma-separated files of earlier encryption keys. Their data is rewritten under the current key, or in "
             "plain if there is none.",
     .set = SetOldKeyFiles},
    {.name = "encryption-old-key-command",
     .help = "Shell command that prints an earlier encryption key.",
     .set = SetKeySource<&server::KeySources::old_command>},
    {.name = "scrub-interval",
     .kind = kDuration,
     .default_text = "24h0m0s",
     .help = "Interval at which this member reads and checks all its files; 0: only for `keelctl scrub`.",
     .set = SetDuration<&Config::scrub_interval>},
    {.name = "scrub-bytes-per-second",
     .default_text = "16777216",
     .help = "Highest rate at which a scrub reads; 0: no limit.",
     .set = SetNumber<&Config::scrub_bytes_per_second>},
    {.name = "accept-data-loss",
     .help = "Go on with damaged data that no majority can repair. Takes the token from `keelctl doctor` or the log.",
     .set = SetText<&Config::accept_data_loss>},
    {.name = "corrupt-check-time",
     .kind = kDuration,
     .default_text = "0s",
     .help = "Interval at which all members read and compare their whole history; 0: never.",
     .set = SetDuration<&Config::corrupt_check_time>},
    {.name = "compact-hash-check-time",
     .kind = kDuration,
     .default_text = "5s",
     .help = "Interval at which the members compare the running hashes of their states; 0: never.",
     .set = SetDuration<&Config::compact_hash_check_time>},
    // Logs and metrics.
    {.name = "log-level",
     .default_text = "info",
     .help = "debug, info, warn, error, panic or fatal.",
     .set = SetLogLevel},
    {.name = "log-format", .default_text = "json", .help = "'json' or 'console'.", .set = SetLogFormat},
    {.name = "log-outputs",
     .default_text = "default",
     .help = "Comma-separated: default (stderr), stderr, stdout, or file paths.",
     .set = SetLogOutputs},
    {.name = "enable-log-rotation",
     .kind = kBool,
     .default_text = "false",
     .help = "Rotate the files of --log-outputs: keel.log becomes keel.1.log, and so on.",
     .set = SetLogRotation},
    {.name = "log-rotation-config-json",
     .default_text = R"({"maxsize": 100, "maxbackups": 1000, "maxage": 0})",
     .help = "MiB of one log file, the number of old files, and the days for which they are kept.",
     .set = SetLogRotationLimits},
    {.name = "metrics",
     .default_text = "basic",
     .help = "'basic' has grpc_server_handling_seconds of unary calls; 'extensive' also of streams, Lock and Campaign.",
     .set = SetMetrics},
    {.name = "warning-apply-duration",
     .kind = kDuration,
     .default_text = "100ms",
     .help = "A command that takes longer to apply is logged, and counted as slow.",
     .set = SetDuration<&Config::warning_apply_duration>},
    {.name = "warning-unary-request-duration",
     .kind = kDuration,
     .default_text = "300ms",
     .help = "A request that takes longer is logged with its user, its keys and where its time went.",
     .set = SetSlowRequest},
    {.name = "enable-distributed-tracing",
     .kind = kBool,
     .default_text = "false",
     .help = "Sends traces of requests to an OpenTelemetry collector.",
     .set = SetTracing},
    {.name = "distributed-tracing-address",
     .default_text = "localhost:4317",
     .help = "Host and port at which the collector takes OTLP over gRPC.",
     .set = SetTraceText<&TraceOptions::address>},
    {.name = "distributed-tracing-service-name",
     .default_text = "etcd",
     .help = "The service.name of the traces.",
     .set = SetTraceText<&TraceOptions::service_name>},
    {.name = "distributed-tracing-instance-id",
     .help = "The service.instance.id of the traces.",
     .set = SetTraceText<&TraceOptions::instance_id>},
    {.name = "distributed-tracing-sampling-rate",
     .default_text = "0",
     .help = "How many of a million requests are traced, beside those that the client has sampled.",
     .set = SetSamplingRate},
    {.name = "downgrade-check-time",
     .kind = kDuration,
     .default_text = "5s",
     .help = "How often a member whose version is not recorded yet is asked for it.",
     .set = SetDowngradeCheckTime},
    {.name = "logger", .default_text = "zap", .set = SetLogger},

    {.name = "feature-gates",
     .help = "InitialCorruptCheck=true: compare the data with the other members' before serving, and do not start when "
             "it differs. Other gates name what is always so here, or does not exist.",
     .set = SetFeatureGates},
    {.name = "experimental-initial-corrupt-check",
     .kind = kBool,
     .default_text = "false",
     .help = "As --feature-gates=InitialCorruptCheck=true.",
     .set = SetBool<&Config::initial_corrupt_check>},

    // Accepted; what they tune does not exist here, or is always so.
    {.name = "max-wals", .default_text = "5"},
    {.name = "max-snapshots", .default_text = "5"},
    {.name = "initial-election-tick-advance", .kind = kBool, .default_text = "true"},
    {.name = "backend-batch-interval", .kind = kDuration, .default_text = "0s"},
    {.name = "backend-batch-limit", .default_text = "0"},
    {.name = "backend-bbolt-freelist-type", .default_text = "map"},
    {.name = "bootstrap-defrag-threshold-megabytes", .default_text = "0"},
    {.name = "raft-read-timeout", .kind = kDuration, .default_text = "5s"},
    {.name = "raft-write-timeout", .kind = kDuration, .default_text = "5s"},
    {.name = "socket-reuse-address", .kind = kBool, .default_text = "false"},
    {.name = "memory-mlock", .kind = kBool, .default_text = "false"},
    {.name = "enable-pprof", .kind = kBool, .default_text = "false"},
    {.name = "v2-deprecation"},
    {.name = "experimental-compact-hash-check-enabled", .kind = kBool, .default_text = "false"},
    {.name = "experimental-enable-lease-checkpoint", .kind = kBool, .default_text = "true"},
    {.name = "experimental-enable-lease-checkpoint-persist", .kind = kBool, .default_text = "true"},
    {.name = "experimental-txn-mode-write-with-shared-buffer", .kind = kBool, .default_text = "true"},
    {.name = "experimental-stop-grpc-service-on-defrag", .kind = kBool, .default_text = "false"},
    {.name = "socket-reuse-port", .kind = kBool, .default_text = "false"},
    {.name = "enable-v2", .kind = kBool, .default_text = "false"},
    {.name = "pre-vote", .kind = kBool, .default_text = "true"},
    {.name = "unsafe-no-fsync", .kind = kBool, .default_text = "false"},

    // Settings that had lost their meaning before Keel began.
    {.name = "cluster-active-size", .silent = true},
    {.name = "cluster-remove-delay", .silent = true},
    {.name = "cluster-sync-interval", .silent = true},
    {.name = "config", .silent = true},
    {.name = "force", .kind = kBool, .silent = true},
    {.name = "max-result-buffer", .kind = kBool, .silent = true},
    {.name = "max-retry-attempts", .silent = true},
    {.name = "peer-heartbeat-interval", .silent = true},
    {.name = "peer-election-timeout", .silent = true},
    {.name = "retry-interval", .silent = true},
    {.name = "snapshot", .kind = kBool, .silent = true},
    {.name = "v", .kind = kBool, .silent = true},
    {.name = "vv", .kind = kBool, .silent = true},

    // How discovery and the proxy of old work, none of which is on: without a meaning, as elsewhere.
    {.name = "discovery-dial-timeout", .kind = kDuration, .silent = true},
    {.name = "discovery-request-timeout", .kind = kDuration, .silent = true},
    {.name = "discovery-keepalive-time", .kind = kDuration, .silent = true},
    {.name = "discovery-keepalive-timeout", .kind = kDuration, .silent = true},
    {.name = "discovery-insecure-transport", .kind = kBool, .silent = true},
    {.name = "discovery-insecure-skip-tls-verify", .kind = kBool, .silent = true},
    {.name = "discovery-cert", .silent = true},
    {.name = "discovery-key", .silent = true},
    {.name = "discovery-cacert", .silent = true},
    {.name = "discovery-proxy", .silent = true},
    {.name = "discovery-fallback", .silent = true},
    {.name = "proxy-failure-wait", .silent = true},
    {.name = "proxy-refresh-interval", .silent = true},
    {.name = "proxy-dial-timeout", .silent = true},
    {.name = "proxy-write-timeout", .silent = true},
    {.name = "proxy-read-timeout", .silent = true},

    // Refused unless they are at their default: ignoring them would be less safe or less than what was asked for.
    {.name = "discovery-token", .refusal = kNoDiscovery},
    {.name = "discovery-endpoints", .refusal = kNoDiscovery},
    {.name = "discovery-user", .refusal = kNoDiscovery},
    {.name = "discovery-password", .refusal = kNoDiscovery},
    {.name = "discovery", .refusal = kNoDiscovery},
    {.name = "proxy", .default_text = "off", .refusal = "Keel is no proxy"},
};

absl::Status SetLayerSetting(size_t position, std::string_view text, Config* config) {
  const auto field = server::SettingsOfLayers(&config->layers)[position].field;
  if (const auto* port = std::get_if<server::PortSetting>(&field)) return ReadPortInto(text, *port);
  if (const auto* on = std::get_if<bool*>(&field)) return ReadSwitch(text, *on);
  if (const auto* number = std::get_if<uint32_t*>(&field)) return ReadNumberInto(text, *number);
  if (const auto* number = std::get_if<uint64_t*>(&field)) return ReadNumberInto(text, *number);
  if (const auto* duration = std::get_if<absl::Duration*>(&field)) return ReadDurationInto(text, *duration);
  if (const auto* names = std::get_if<std::vector<std::string>*>(&field)) {
    **names = SplitList(text);
  } else {
    *std::get<std::string*>(field) = text;
  }
  return absl::OkStatus();
}

std::vector<Flag> WithFlagsOfLayers() {
  std::vector<Flag> flags(std::begin(kFlags), std::end(kFlags));
  server::LayerSettings defaults;
  for (size_t position = 0; const server::LayerSetting& setting : server::SettingsOfLayers(&defaults)) {
    Flag flag{.name = setting.name, .default_text = setting.default_text, .help = setting.help};
    if (std::holds_alternative<bool*>(setting.field)) flag.kind = kBool;
    if (std::holds_alternative<absl::Duration*>(setting.field)) flag.kind = kDuration;
    flag.set = std::bind_front(SetLayerSetting, position++);
    flags.push_back(std::move(flag));
  }
  return flags;
}

}  // namespace

std::span<const Flag> FlagTable() {
  static const auto& flags = *new std::vector<Flag>(WithFlagsOfLayers());
  return flags;
}

std::string EnvironmentName(std::string_view flag) {
  return absl::StrCat(kEnvironmentPrefix, absl::AsciiStrToUpper(absl::StrReplaceAll(ToAbsl(flag), {{"-", "_"}})));
}

const Flag* FindFlag(std::string_view name) {
  const auto find = [](std::string_view wanted) -> const Flag* {
    const auto found = std::ranges::find(FlagTable(), wanted, &Flag::name);
    return found == FlagTable().end() ? nullptr : &*found;
  };
  if (const Flag* flag = find(name); flag != nullptr) return flag;
  constexpr std::string_view kOldPrefix = "experimental-";
  return name.substr(0, kOldPrefix.size()) == kOldPrefix ? find(name.substr(kOldPrefix.size())) : nullptr;
}

}  // namespace keel::keeld
