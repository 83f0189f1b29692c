#include "server/member/joining/shorthands.h"

#include <arpa/inet.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>
#include <algorithm>
#include <array>
#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "certificate/pair_files.h"
#include "storage/disk.h"

namespace keel::server {
namespace {

constexpr uint16_t kDefaultClientPort = 2379;
constexpr size_t kJoinSecretBytesMin = 16;
constexpr size_t kJoinSecretsMax = 4;

std::string OwnHostName() {
  std::array<char, 256> name{};
  return gethostname(name.data(), name.size() - 1) == 0 ? name.data() : "localhost";
}

bool IsWildcardHost(const std::string& host) { return host == "0.0.0.0" || host == "::"; }

bool CanBindTo(const std::string& host) {
  in_addr address{};
  return host == "localhost" || host.find(':') != std::string::npos || inet_pton(AF_INET, host.c_str(), &address) == 1;
}

absl::Status ExpandCertsDir(Config* config) {
  const std::string& dir = config->certs_dir;
  const std::optional<PairFiles> pair = FindPair(dir, {config->name, "member", "tls"});
  if (!pair.has_value()) {
    return absl::InvalidArgumentError(absl::StrCat("--certs-dir=", dir, " has no ", config->name,
                                                   ".crt, member.crt or tls.crt; run `keelctl cert init --dir ", dir,
                                                   " HOST...`, or `keelctl cert member` if it has an authority"));
  }
  for (TlsOptions* const files : {&config->client_tls.files, &config->peer_tls.files}) {
    if (files->cert_file.empty() && files->key_file.empty()) {
      files->cert_file = pair->cert;
      files->key_file = pair->key;
    }
    if (files->trusted_ca_file.empty()) files->trusted_ca_file = dir + "/ca.crt";
    if (files->crl_file.empty() && access((dir + "/ca.crl").c_str(), F_OK) == 0) files->crl_file = dir + "/ca.crl";
    files->client_cert_auth = true;
  }
  return absl::OkStatus();
}

// Derives each list that is empty from the other one, or from `own`.
void FillUrls(const Url& own, std::vector<Url>* listen, std::vector<Url>* advertise) {
  if (advertise->empty()) {
    *advertise = listen->empty() ? std::vector{own} : *listen;
    for (Url& url : *advertise) {
      if (IsWildcardHost(url.host)) url.host = own.host;
    }
  }
  if (!listen->empty()) return;
  for (Url url : *advertise) {
    if (!url.is_unix() && !CanBindTo(url.host)) url.host = "0.0.0.0";
    if (std::ranges::count(*listen, url) == 0) listen->push_back(url);
  }
}

absl::Status ExpandAddress(Config* config) {
  const std::string text = config->address.empty() ? OwnHostName() : config->address;
  absl::StatusOr<Url> own = ParseHostAndPort(text, kDefaultClientPort);
  if (!own.ok() || IsWildcardHost(own->host) || own->port == UINT16_MAX) {
    return absl::InvalidArgumentError(absl::StrCat(
        "--address=", text, " is not usable; write the HOST or HOST:PORT at which clients reach this member"));
  }
  const auto fill = [&](bool has_tls, std::vector<Url>* listen, std::vector<Url>* advertise) {
    Url url = *own;
    url.scheme = has_tls ? Url::Scheme::kHttps : Url::Scheme::kHttp;
    // Only --address and --join open a port to other machines that no flag names.
    if (config->address.empty() && config->join.empty() && listen->empty()) url.host = "localhost";
    FillUrls(url, listen, advertise);
  };
  fill(config->client_tls.any_certificate(), &config->listen_client_urls, &config->advertise_client_urls);
  ++own->port;
  fill(config->peer_tls.any_certificate() || !config->join_secret_file.empty(), &config->listen_peer_urls,
       &config->initial_advertise_peer_urls);
  return absl::OkStatus();
}

// Returns the path of a file in memory, so that a derived key never reaches a disk.
absl::StatusOr<std::string> MemoryFileOf(const std::string& bytes, Config* config) {
  const int fd = memfd_create("join-secret", MFD_CLOEXEC);
  std::FILE* const file = fd < 0 ? nullptr : fdopen(fd, "w");
  if (file != nullptr) config->memory_files.emplace_back(file, std::fclose);
  if (file == nullptr || fchmod(fd, 0600) != 0 || std::fputs(bytes.c_str(), file) < 0 || std::fflush(file) != 0) {
    return storage::ErrnoStatus(errno, "keep the certificates of --join-secret-file in memory");
  }
  return absl::StrCat("/proc/self/fd/", fd);
}

absl::Status ExpandJoinSecret(Config* config) {
  const std::string& path = config->join_secret_file;
  TlsOptions& files = config->peer_tls.files;
  if (config->peer_tls.any_certificate() || !files.trusted_ca_file.empty()) {
    return absl::InvalidArgumentError(
        "--join-secret-file takes the place of --certs-dir and of the peer port's certificates; set only one of them");
  }
  KEEL_ASSIGN_OR_RETURN(std::vector<std::string> secrets, ReadTextLines(path));
  for (std::string& secret : secrets) absl::StripAsciiWhitespace(&secret);
  if (secrets.empty() || secrets.size() > kJoinSecretsMax ||
      std::ranges::any_of(secrets, [](const std::string& secret) { return secret.size() < kJoinSecretBytesMin; })) {
    return absl::InvalidArgumentError(absl::StrCat("--join-secret-file=", path, " must hold 1 to ", kJoinSecretsMax,
                                                   " lines of at least ", kJoinSecretBytesMin,
                                                   " characters; make one with `openssl rand -hex 32`"));
  }
  WarnIfWorldReadable(path, "the join secret");
  std::vector<KeyPair> authorities;
  std::string bundle;
  for (const std::string& secret : secrets) {
    KEEL_ASSIGN_OR_RETURN(authorities.emplace_back(), DeriveAuthority(secret));
    bundle += authorities.back().certificate;
  }
  CertificateRequest request{.common_name = "keel-member", .not_before = kDerivedFrom, .not_after = kDerivedUntil};
  for (const Url& url : config->initial_advertise_peer_urls)
    request.hosts.push_back(url.is_unix() ? "localhost" : url.host);
  KEEL_ASSIGN_OR_RETURN(const KeyPair pair, MakeCertificate(request, &authorities.front()));
  KEEL_ASSIGN_OR_RETURN(files.trusted_ca_file, MemoryFileOf(bundle, config));
  KEEL_ASSIGN_OR_RETURN(files.cert_file, MemoryFileOf(pair.certificate, config));
  KEEL_ASSIGN_OR_RETURN(files.key_file, MemoryFileOf(pair.key, config));
  // Host names in peer certificates prove nothing here, because any holder of the secret can issue one for any host.
  config->peer_skip_client_san_verification = true;
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<Url> ParseHostAndPort(const std::string& text, uint16_t default_port) {
  const std::string host = std::ranges::count(text, ':') > 1 && !text.starts_with('[') ? "[" + text + "]" : text;
  const bool has_port = host.find(':') != std::string::npos && !host.ends_with(']');
  absl::StatusOr<Url> url = ParseUrl(absl::StrCat("https://", host, has_port ? "" : absl::StrCat(":", default_port)));
  if (url.ok() && url->port != 0 && !url->host.empty() && url->host.find_first_of("/= ,@") == std::string::npos)
    return url;
  return absl::InvalidArgumentError(absl::StrCat("'", text, "' is not of the form HOST or HOST:PORT"));
}

absl::Status ExpandShorthands(Config* config) {
  if (config->join.empty() && config->address.empty() && config->certs_dir.empty() && config->join_secret_file.empty())
    return absl::OkStatus();
  if (!config->join.empty() && config->name == Config().name) {
    // The data directory keeps its usual name, so that it is found again after a change of the host's name.
    config->SetDefaultDataDir();
    config->name = OwnHostName();
  }
  if (!config->certs_dir.empty()) KEEL_RETURN_IF_ERROR(ExpandCertsDir(config));
  KEEL_RETURN_IF_ERROR(ExpandAddress(config));
  return config->join_secret_file.empty() ? absl::OkStatus() : ExpandJoinSecret(config);
}

}  // namespace keel::server
