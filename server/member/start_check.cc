#include "server/member/start_check.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <optional>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "base/links.h"
#include "base/log.h"
#include "base/processors.h"
#include "base/status_macros.h"
#include "server/cluster/healing/decision.h"
#include "server/member/bootstrap.h"
#include "server/member/joining/first_state.h"
#include "server/member/joining/join_flags.h"
#include "server/member/joining/opening.h"
#include "server/member/joining/shorthands.h"
#include "server/member/joining/waiting_log.h"
#include "server/member/layer_list.h"
#include "server/member/member_auth.h"
#include "server/member/member_encryption.h"
#include "server/member/member_tls.h"
#include "server/member/returning_member.h"
#include "server/member/start/last_place.h"
#include "server/member/start/lost_identity.h"
#include "server/member/start/other_paths.h"
#include "server/transport/http/client_listener.h"
#include "server/transport/net/listen_socket.h"
#include "storage/data_dir.h"
#include "storage/data_files.h"
#include "storage/log/log_format.h"
#include "storage/log_link.h"
#include "storage/mount_table.h"
#include "storage/state/current_files.h"
#include "storage/state/state_format.h"

namespace keel::server {
namespace {

// Checks that the member could write to `path`, or create it. With `makes_parents`, parent directories may be missing
// too.
absl::Status CheckWritable(const char* flag, const std::string& path, bool is_directory, bool makes_parents) {
  if (path.empty() || FollowLinks(path).descriptor.has_value()) return absl::OkStatus();
  std::error_code error;
  std::filesystem::path existing = std::filesystem::absolute(path, error);
  for (int level = 0; access(existing.c_str(), W_OK) != 0; ++level) {
    if (errno != ENOENT || (level > 0 && !makes_parents) || !existing.has_relative_path()) {
      return storage::ErrnoStatus(errno, absl::StrCat(flag, "=", path, ": write to ", existing.string()));
    }
    existing = existing.parent_path();
    is_directory = true;
  }
  if (std::filesystem::is_directory(existing, error) == is_directory) return absl::OkStatus();
  return absl::FailedPreconditionError(
      absl::StrCat(flag, "=", path, is_directory ? " is not a directory" : " is a directory; name a file"));
}

bool IsStandardStream(const std::string& output) {
  return output == "default" || output == "stderr" || output == "stdout";
}

absl::Status CheckPaths(const Config& config) {
  KEEL_RETURN_IF_ERROR(CheckWritable("--data-dir", config.data_dir, /*is_directory=*/true, /*makes_parents=*/true));
  KEEL_RETURN_IF_ERROR(CheckWritable("--wal-dir", config.wal_dir, /*is_directory=*/true, /*makes_parents=*/true));
  for (const std::string& output : config.log_outputs) {
    if (IsStandardStream(output)) continue;
    KEEL_RETURN_IF_ERROR(CheckWritable("--log-outputs", output, /*is_directory=*/false, /*makes_parents=*/true));
  }
  return CheckWritable("--audit-log", config.audit_log, /*is_directory=*/false,
                       /*makes_parents=*/std::filesystem::path(config.audit_log).parent_path() / "" ==
                           std::filesystem::path(config.data_dir) / "");
}

// A member that cannot write to one of these waits at its start. They get another owner when root has run keeld.
absl::Status CheckOwnFiles(const Config& config) {
  const std::filesystem::path dir(config.data_dir);
  std::vector<std::filesystem::path> paths;
  for (const char* const name : {storage::kVoteName, storage::kAppliedName, storage::kFoundingName, "log", "state"})
    paths.push_back(dir / name);
  std::error_code error;
  for (std::filesystem::directory_iterator part(dir / "state", error); part != end(part); part.increment(error)) {
    const std::string name = part->path().filename();
    if (name == "incoming" || name.starts_with("gen-")) paths.push_back(part->path());
  }
  for (const std::filesystem::path& path : paths) {
    if (access(path.c_str(), R_OK | W_OK) != 0 && errno != ENOENT)
      return storage::ErrnoStatus(errno, absl::StrCat("--data-dir=", config.data_dir, ": write to ", path.string()));
  }
  return absl::OkStatus();
}

// The archive may be mounted late, so it stops no start.
void WarnOfUnwritableArchive(const Config& config) {
  if (config.archive_dir.starts_with("s3://")) return;
  const absl::Status writable =
      CheckWritable("--archive-dir", config.archive_dir, /*is_directory=*/true, /*makes_parents=*/true);
  if (!writable.ok()) KEEL_LOG_WARN("the member would serve, but archive nothing", {{"error", writable}});
}

bool Collide(const Url& a, const Url& b) {
  if (a.is_unix() || b.is_unix()) return a.path == b.path;
  const auto host = [](const Url& url) {
    return url.host == "localhost" ? "127.0.0.1" : url.host == "::" ? "0.0.0.0" : url.host;
  };
  return a.port != 0 && a.port == b.port && (host(a) == host(b) || host(a) == "0.0.0.0" || host(b) == "0.0.0.0");
}

absl::Status CheckPorts(const Config& config) {
  std::vector<Url> earlier;
  std::vector<std::vector<Url>> ports = {config.listen_client_urls, config.listen_metrics_urls,
                                         config.listen_peer_urls};
  for (LayerPort& port : PortsOfLayers(config.layers)) ports.push_back(std::move(port.urls));
  for (const std::vector<Url>& urls : ports) {
    for (const Url& url : OnePerPort(urls)) {
      for (const Url& other : earlier) {
        if (!Collide(url, other)) continue;
        return absl::FailedPreconditionError(
            absl::StrCat(other.ToString(), " and ", url.ToString(), " need the same port; change or remove one"));
      }
      earlier.push_back(url);
      KEEL_RETURN_IF_ERROR(CheckWritable("socket", url.path, /*is_directory=*/false, /*makes_parents=*/false));
      // Accepts a port that is in use if the member is running, because the member itself may hold it.
      absl::Status bound = CheckListenAddress(url);
      if (!bound.ok() && !(absl::IsAlreadyExists(bound) && storage::DataDir::IsInUse(config.data_dir))) return bound;
    }
  }
  return absl::OkStatus();
}

// Config::Validate() compares only the texts of the URLs.
absl::Status CheckFoundersDiffer(const Config& config) {
  std::vector<Url> earlier;
  for (const InitialMember& member : config.initial_cluster) {
    for (const Url& url : member.peer_urls) {
      const auto same = std::ranges::find_if(earlier, [&url](const Url& other) { return Collide(url, other); });
      if (same == earlier.end()) continue;
      return absl::InvalidArgumentError(absl::StrCat("--initial-cluster has two members at one address, ",
                                                     same->ToString(), " and ", url.ToString(), "; give each its own"));
    }
    earlier.insert(earlier.end(), member.peer_urls.begin(), member.peer_urls.end());
  }
  return absl::OkStatus();
}

absl::StatusOr<std::optional<storage::MemberIdentity>> IdentityAtStart(const Config& config) {
  JoinFile join_file(config.data_dir);
  const auto lost = join_file.Read().ok() ? FindLostIdentity(config, join_file.record()) : std::nullopt;
  return lost.has_value() ? lost : storage::DataDir::ReadIdentity(config.data_dir);
}

// REQUIRES: the data directory is a DrillCopy, because opening its state changes it.
absl::Status CheckPortsOfDrill(const Config& config) {
  JoinFile join_file(config.data_dir);
  KEEL_RETURN_IF_ERROR(join_file.Read());
  const auto store = storage::StateStore::Open({.dir = config.data_dir + "/state"});
  const std::string shared = FindSharedAddress(config, join_file.record(), store.ok() ? store->get() : nullptr);
  return shared.empty() ? absl::OkStatus() : absl::FailedPreconditionError(SharedAddressText(shared));
}

}  // namespace

absl::Status CheckFreeDescriptors() {
  constexpr size_t kForThreadsAndPorts = 40;
  const size_t needed = ClientListener::Options().descriptors_kept_for_else + kForThreadsAndPorts + UsableProcessors();
  std::vector<int> opened;
  while (opened.size() < needed) {
    const int fd = open("/", O_PATH | O_CLOEXEC);
    if (fd < 0) break;
    opened.push_back(fd);
  }
  for (const int fd : opened) close(fd);
  if (opened.size() == needed) return absl::OkStatus();
  return absl::ResourceExhaustedError(absl::StrCat(
      "Too many open files: the member needs ", needed, " more file descriptors, but ", opened.size(),
      " are left of its limit of ", sysconf(_SC_OPEN_MAX), "; raise the limit (ulimit -n, or LimitNOFILE)"));
}

void AwaitFreeDescriptors() {
  WaitingLog log("the member is waiting");
  for (absl::Status free = CheckFreeDescriptors(); !free.ok(); free = CheckFreeDescriptors()) {
    log.Say(std::string(free.message()));
    absl::SleepFor(absl::Milliseconds(500));
  }
}

absl::Status CheckStart(Config config) {
  KEEL_RETURN_IF_ERROR(ExpandShorthands(&config));
  KEEL_RETURN_IF_ERROR(config.Validate());
  KEEL_RETURN_IF_ERROR(ReadClusterSize(config).status());
  KEEL_RETURN_IF_ERROR(HashRootPassword(config, kBcryptCostMin).status());
  MemberTls tls(&config);
  KEEL_RETURN_IF_ERROR(tls.ReadFiles());
  if (config.initial_cluster.size() > 1 || !config.join.empty()) KEEL_RETURN_IF_ERROR(tls.CheckPeerCertificates());
  KEEL_RETURN_IF_ERROR(ReadAuthOptions(config).status());
  KEEL_ASSIGN_OR_RETURN(const std::optional<storage::MemberIdentity> identity, IdentityAtStart(config));
  KEEL_RETURN_IF_ERROR(CheckPaths(config));
  WarnOfUnusableRestore(config);
  WarnOfUnwritableArchive(config);
  KEEL_RETURN_IF_ERROR(
      storage::CheckLogLink(config.data_dir, config.wal_dir, identity.has_value() && identity->starts > 0));
  KEEL_RETURN_IF_ERROR(CheckPorts(config));
  KEEL_ASSIGN_OR_RETURN(const storage::Keyring keys, LoadKeys(config.encryption));
  KEEL_ASSIGN_OR_RETURN(const std::unique_ptr<storage::KeyScope> key_scope, UnlockDataDir(config, keys));
  if (!identity.has_value()) {
    KEEL_RETURN_IF_ERROR(CheckFoundersDiffer(config));
    if (const std::optional<std::string> other = FindPassedOverPath(config, 0); other.has_value())
      KEEL_LOG_WARN("--data-dir is empty, but another one has served at this address", {{"other-data-dir", *other}});
    return CheckFirstStart(config);
  }
  KEEL_RETURN_IF_ERROR(CheckFlagsAhead(config, *identity));
  KEEL_RETURN_IF_ERROR(CheckOwnFiles(config));
  KEEL_RETURN_IF_ERROR(storage::CheckLogFormat(config.data_dir + "/log"));
  if (storage::CanRepairCurrentFiles(config.data_dir + "/state")) return absl::OkStatus();
  KEEL_RETURN_IF_ERROR(storage::CheckStateFormat(config.data_dir + "/state"));
  return config.drill ? CheckPortsOfDrill(config) : absl::OkStatus();
}

absl::Status CheckDrillsLogOutputs(Config config) {
  if (!config.drill) return absl::OkStatus();
  KEEL_RETURN_IF_ERROR(ExpandShorthands(&config));
  KEEL_RETURN_IF_ERROR(config.Validate());
  config.log_outputs.push_back(config.audit_log);
  for (const std::string& output : config.log_outputs) {
    if (output.empty() || IsStandardStream(output)) continue;
    // The log and the state may be links to other volumes.
    const auto is_in = [&](const char* part) {
      return storage::RealDir(output).starts_with(storage::RealDir(config.data_dir + part));
    };
    if (is_in("") || is_in("/log") || is_in("/state")) {
      return absl::FailedPreconditionError(
          absl::StrCat("--drill only reads --data-dir, but is to log into ", output, "; choose a file elsewhere"));
    }
  }
  return absl::OkStatus();
}

}  // namespace keel::server
