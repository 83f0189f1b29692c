#include "server/member/joining/join_flags.h"

#include <algorithm>
#include <utility>
#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/strip.h"
#include "base/status_macros.h"
#include "base/utf8.h"
#include "certificate/pair_files.h"
#include "server/cluster/joining/layout.h"
#include "server/member/joining/shorthands.h"

namespace keel::server {
namespace {

constexpr size_t kZoneBytesMax = 128;

// A list of this member alone is the default that Config::Validate() fills in, so it conflicts with nothing.
bool ListsOtherMembers(const Config& config) {
  return std::any_of(config.initial_cluster.begin(), config.initial_cluster.end(),
                     [&](const InitialMember& member) { return member.name != config.name; });
}

absl::Status CheckWithoutJoin(const Config& config) {
  for (const auto& [flag, is_set] :
       {std::pair("cluster-size", config.cluster_size != 0 || !config.cluster_size_file.empty()),
        std::pair("remove-dead-after", config.remove_dead_after != absl::ZeroDuration()),
        std::pair("restore-from", !config.restore_from.empty())}) {
    if (is_set) return absl::InvalidArgumentError(absl::StrCat("--", flag, " needs --join"));
  }
  return absl::OkStatus();
}

absl::Status CheckPeersAreAuthenticated(const Config& config) {
  if (config.peer_tls.files.cert_file.empty() || config.peer_tls.files.trusted_ca_file.empty()) {
    return absl::InvalidArgumentError(
        "--join needs a way to tell members from strangers: set --certs-dir, or --peer-cert-file with "
        "--peer-trusted-ca-file, or --join-secret-file (`openssl rand -hex 32 > FILE`)");
  }
  for (const auto* const urls : {&config.listen_peer_urls, &config.initial_advertise_peer_urls}) {
    for (const Url& url : *urls) {
      if (url.scheme == Url::Scheme::kHttps) continue;
      return absl::InvalidArgumentError(
          absl::StrCat("with --join the peer port has TLS, also by a join secret; write the peer URL ", url.ToString(),
                       " with https://, or use --address"));
    }
  }
  return absl::OkStatus();
}

}  // namespace

absl::Status CheckJoinFlags(const Config& config) {
  const auto bad = [](const auto&... words) { return absl::InvalidArgumentError(absl::StrCat(words...)); };
  if (config.zone.size() > kZoneBytesMax || !IsUtf8(config.zone) || config.zone.find(',') != std::string::npos)
    return bad("--zone must be one name of at most ", kZoneBytesMax, " bytes of UTF-8");
  if (config.stabilization_time < absl::Seconds(1))
    return bad("--stabilization-time=", absl::FormatDuration(config.stabilization_time), " must be at least 1s");
  if (int{!config.join.empty()} + int{!config.discovery_srv.empty()} + int{ListsOtherMembers(config)} > 1) {
    return bad(
        "multiple discovery or bootstrap flags are set; choose one of --join, --discovery-srv and --initial-cluster");
  }
  if (!config.recover.empty() && !config.recover_file.empty()) return bad("set either --recover or --recover-file");
  if (config.drill && (!config.join.empty() || !config.wal_dir.empty() || !config.archive_dir.empty() ||
                       !config.archive_command.empty())) {
    return bad(
        "--drill takes no --join, --wal-dir, --archive-dir or --archive-command, because they lead to the original");
  }
  if (config.join.empty()) return CheckWithoutJoin(config);
  if ((config.cluster_size == 0) == config.cluster_size_file.empty())
    return bad("--join needs either --cluster-size or --cluster-size-file");
  if (!config.restore_from.empty() && config.form_empty) return bad("set either --restore-from or --form-empty");
  if (config.force_new_cluster)
    return bad("with --join, use --recover in place of --force-new-cluster; `keelctl doctor` names its value");
  if (config.remove_dead_after != absl::ZeroDuration() && config.remove_dead_after < config.stabilization_time) {
    return bad("--remove-dead-after=", absl::FormatDuration(config.remove_dead_after),
               " is below --stabilization-time; choose more than a restart takes, such as 24h");
  }
  KEEL_RETURN_IF_ERROR(CheckPeersAreAuthenticated(config));
  return JoinAddresses(config).status();
}

absl::StatusOr<std::vector<Url>> JoinAddresses(const Config& config) {
  std::vector<Url> urls;
  for (const std::string& text : config.join) {
    const absl::StatusOr<Url> url =
        ParseHostAndPort(std::string(absl::StripSuffix(absl::StripPrefix(text, "https://"), "/")),
                         config.initial_advertise_peer_urls.front().port);
    if (!url.ok()) return absl::InvalidArgumentError(absl::StrCat("--join: ", url.status().message()));
    urls.push_back(*url);
  }
  return urls;
}

absl::StatusOr<uint32_t> ReadClusterSize(const Config& config) {
  if (config.cluster_size_file.empty()) return config.cluster_size;
  KEEL_ASSIGN_OR_RETURN(const std::vector<std::string> lines, ReadTextLines(config.cluster_size_file));
  int size = 0;
  const absl::Status valid = lines.size() == 1 && absl::SimpleAtoi(lines.front(), &size)
                                 ? CheckClusterSize(size)
                                 : absl::InvalidArgumentError("it must hold one number, such as 3");
  if (valid.ok()) return size;
  return absl::InvalidArgumentError(
      absl::StrCat("--cluster-size-file=", config.cluster_size_file, ": ", valid.message()));
}

std::string ReadRecoveryToken(const Config& config) {
  if (config.recover_file.empty()) return config.recover;
  const auto lines = ReadTextLines(config.recover_file);  // The file need not exist until a recovery.
  return lines.ok() ? std::string(absl::StripAsciiWhitespace(absl::StrJoin(*lines, " "))) : "";
}

}  // namespace keel::server
