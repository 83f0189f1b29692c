#pragma once

// A member's configuration: etcd's flags under etcd's names (docs/compatibility.md), checked as a whole.

#include <cstdint>
#include <cstdio>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "base/log.h"
#include "base/url.h"
#include "server/cluster/membership/ids.h"
#include "server/frontend/etcd/trace/trace_options.h"
#include "server/layers/settings.h"
#include "server/member/key_sources.h"
#include "server/member/tls_config.h"
#include "server/store/guard/client_limits.h"
#include "server/store/metrics.h"
#include "server/upkeep/auto_compactor.h"

namespace keel::server {

struct InitialMember {
  std::string name;
  std::vector<Url> peer_urls;  // Sorted.
};

enum class InitialClusterState { kNew, kExisting };

struct Config {
  std::string name = "default";
  std::string data_dir;  // Empty: "<name>.keel".
  std::string wal_dir;   // Empty: the Raft log is in the data directory.
  std::vector<Url> listen_client_urls;
  std::vector<Url> listen_client_http_urls;  // Validate() moves them to the client URLs.
  std::vector<Url> advertise_client_urls;
  std::vector<Url> listen_metrics_urls;  // Beside the client URLs; for probes and scrapers.
  LayerSettings layers;
  bool open_layer_records = false;
  // See HttpAccess.
  std::vector<std::string> cors;
  std::vector<std::string> host_whitelist;
  bool gateway = true;  // Serve /v3/, which the console needs too.
  bool console = true;  // Serve /ui/ on the client URLs.
  std::vector<Url> listen_peer_urls;
  std::vector<Url> initial_advertise_peer_urls;
  std::vector<InitialMember> initial_cluster;
  bool advertise_peer_urls_given = false;  // As opposed to the default. Set by Validate().
  // The operator named the cluster, as opposed to the default of this member alone. Set by Validate().
  bool initial_cluster_given = false;
  InitialClusterState initial_cluster_state = InitialClusterState::kNew;
  std::string initial_cluster_token = "etcd-cluster";
  bool initial_cluster_wait_for_all = false;
  bool strict_reconfig_check = true;
  int max_learners = 1;
  std::vector<std::string> replicate_from;  // Names, ids or peer URLs of the members that should feed this observer.
  std::string discovery_srv;
  std::string discovery_srv_name;
  bool force_new_cluster = false;  // Of the members in the data only this one is left.
  bool drill = false;              // The same for a copy of the data, which contacts no other member.
  std::string settings_file;       // The path of --config-file.
  bool has_run = false;            // The process restarts its member, so the directory cannot be new. Has no flag.

  // ExpandShorthands() turns these into URLs and TLS settings.
  std::string address;
  std::string certs_dir;
  std::string join_secret_file;
  std::vector<std::shared_ptr<std::FILE>> memory_files;  // Keeps the certificates of the join secret readable.

  // Joining (docs/joining.md).
  std::vector<std::string> join;
  int cluster_size = 0;
  std::string cluster_size_file;
  absl::Duration stabilization_time = absl::Seconds(10);
  absl::Duration remove_dead_after = absl::ZeroDuration();
  std::string recover;
  std::string recover_file;
  std::string restore_from;
  bool repeat_restore = false;
  std::vector<std::string> restore_identity;
  std::optional<absl::Duration> lock_grace;
  bool form_empty = false;
  std::string zone;
  std::vector<std::string> leader_zones;
  std::string root_password_file;

  int64_t heartbeat_ms = 100;
  int64_t election_ms = 1000;
  uint64_t snapshot_count = 10000;
  uint64_t snapshot_catchup_entries = 5000;
  uint64_t log_segment_bytes = 64u << 20;  // Of the Raft log's files. Has no flag: smaller only where disks are tiny.
  size_t max_request_bytes = 1572864;
  size_t max_txn_ops = 128;
  uint32_t max_concurrent_streams = 4294967295u;
  ClientLimits client_limits;
  size_t max_reply_bytes = 128u << 20;     // Of one request.
  size_t reply_memory_bytes = 256u << 20;  // Of all replies to reads that are being made and sent.
  int64_t quota_backend_bytes = 0;
  AutoCompactionMode auto_compaction_mode = AutoCompactionMode::kPeriodic;
  std::string auto_compaction_retention = "0";
  int64_t compaction_batch_limit = 1000;
  absl::Duration compaction_sleep_interval = absl::Milliseconds(10);
  absl::Duration corrupt_check_time = absl::ZeroDuration();
  bool initial_corrupt_check = false;  // Compare with the other members before serving.
  absl::Duration compact_hash_check_time = absl::Seconds(5);
  std::string accept_data_loss;  // The token of one incident (repair/damage_note.h).
  absl::Duration scrub_interval = absl::Hours(24);
  uint64_t scrub_bytes_per_second = 16u << 20;
  absl::Duration downgrade_check_time = absl::Seconds(5);
  absl::Duration watch_progress_notify_interval = absl::Minutes(10);
  absl::Duration grpc_keepalive_min_time = absl::Seconds(5);
  absl::Duration grpc_keepalive_interval = absl::Hours(2);
  absl::Duration grpc_keepalive_timeout = absl::Seconds(20);

  TlsConfig client_tls;  // Of client and metrics URLs that ask for it.
  TlsConfig peer_tls;    // Of peer URLs, this member's and the others'.
  bool peer_skip_client_san_verification = false;
  bool peer_accept_client_certificates = false;
  TlsLimits tls_limits;

  std::string auth_token = "simple";
  uint32_t auth_token_ttl = 300;  // Seconds.
  int bcrypt_cost = 10;
  std::string audit_log;  // Empty: none.
  bool audit_reads = false;
  KeySources encryption;

  // Continuous archiving (server/upkeep/archive), into the directory or through the command; both empty: none.
  std::string archive_dir;
  std::string archive_command;
  std::vector<std::string> archive_recipients;  // The archive is encrypted to these age public keys.
  absl::Duration archive_command_timeout = absl::Minutes(5);
  absl::Duration archive_interval = absl::Seconds(10);
  absl::Duration archive_base_interval = absl::Hours(24);
  absl::Duration archive_retention = absl::Hours(168);
  uint64_t archive_backlog_bytes = uint64_t{1} << 30;

  MetricsDetail metrics = MetricsDetail::kBasic;
  absl::Duration warning_apply_duration = absl::Milliseconds(100);
  TraceOptions trace;
  LogLevel log_level = LogLevel::kInfo;
  LogFormat log_format = LogFormat::kJson;
  std::vector<std::string> log_outputs = {"default"};
  LogRotation log_rotation;

  // kInvalidArgument says which flag, which value and what to do. Fills what was left empty: data_dir, the URLs
  // (localhost:2379 and 2380) and initial_cluster (this member alone). Call it once; nothing on disk or network is
  // touched.
  absl::Status Validate();
  void SetDefaultDataDir();  // It is a part of Validate().
  // Returns the URLs at which clients can change data, whatever their protocol.
  std::vector<Url> DataUrls() const;
  // Returns how long another member gets to answer a question, the setup of the connection included.
  absl::Duration AskTimeout() const { return absl::Milliseconds(election_ms > 1000 ? election_ms : 1000); }
  // What only a first start needs: initial_cluster names this member, at the URLs it advertises. A member that has data
  // knows its cluster from there and these flags are not looked at any more.
  // REQUIRES: Validate() was OK.
  absl::Status ValidateFirstStart() const;
};

// "n1=http://a:2380,n1=http://b:2380,n2=...": members in the order they first appear.
absl::StatusOr<std::vector<InitialMember>> ParseInitialCluster(std::string_view text);
std::string FormatInitialCluster(const std::vector<InitialMember>& members);

}  // namespace keel::server
