#include "certificate/authority.h"

#include <algorithm>
#include <filesystem>
#include <system_error>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "base/status_macros.h"
#include "certificate/host.h"

namespace keel {
namespace {

constexpr char kAuthorityName[] = "ca";
constexpr long kNameCharactersMax = 64;  // The longest common name that RFC 5280 allows.
constexpr absl::Duration kDay = absl::Hours(24);
// A verifier's clock may differ by this much in either direction.
constexpr absl::Duration kClockSkew = absl::Hours(1);

PairFiles FilesOf(const std::string& dir, const std::string& name) {
  const std::filesystem::path stem = (std::filesystem::path(dir) / name).lexically_normal();
  return {.cert = stem.string() + ".crt", .key = stem.string() + ".key"};
}

absl::Status CheckCommonName(const std::string& name) {
  const auto refused = [&](const char* why) { return absl::InvalidArgumentError(absl::StrCat("name '", name, why)); };
  if (absl::StripAsciiWhitespace(name).empty()) return refused("' is empty");
  const auto is_control = [](char c) { return absl::ascii_iscntrl(static_cast<unsigned char>(c)); };
  if (std::any_of(name.begin(), name.end(), is_control)) return refused("' has control characters");
  // Counts UTF-8 characters.
  const long characters = std::count_if(name.begin(), name.end(), [](char c) { return (c & 0xc0) != 0x80; });
  if (characters > kNameCharactersMax) return refused("' is too long: a certificate takes 64 characters");
  return absl::OkStatus();
}

// Checks that `name` is valid both as a common name and as a file name.
absl::Status CheckOwnerName(const std::string& name) {
  KEEL_RETURN_IF_ERROR(CheckCommonName(name));
  // Commas are refused because the flags that list allowed names use them as separators.
  if (name.find_first_of("/,") != std::string::npos || name.front() == '.' || name.front() == '-') {
    return absl::InvalidArgumentError(absl::StrCat(
        "name '", name,
        "' cannot be that of files and lists: write it without '/' and ',', and without '.' or '-' in front"));
  }
  if (name != kAuthorityName) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat("name '", name, "' is that of the authority's files: choose another"));
}

absl::StatusOr<CertificateFacts> FirstOf(const std::string& file, const std::string& pem) {
  const auto read = ReadCertificates(pem);
  if (!read.ok()) return absl::InvalidArgumentError(absl::StrCat(file, " ", read.status().message()));
  return read->front();
}

struct Authority {
  KeyPair pair;
  absl::Time ends;
};

absl::StatusOr<Authority> OpenAuthority(const PairFiles& files) {
  Authority authority;
  absl::StatusOr<std::string> certificate = ReadPemFile(files.cert);
  if (absl::IsNotFound(certificate.status())) {
    return absl::FailedPreconditionError(
        absl::StrCat("there is no certificate authority: ", files.cert, " is missing"));
  }
  KEEL_ASSIGN_OR_RETURN(authority.pair.certificate, std::move(certificate));
  KEEL_ASSIGN_OR_RETURN(authority.pair.key, ReadPemFile(files.key));
  KEEL_ASSIGN_OR_RETURN(const CertificateFacts facts, FirstOf(files.cert, authority.pair.certificate));
  if (!facts.is_authority) {
    return absl::InvalidArgumentError(absl::StrCat(files.cert, " is the certificate of ", facts.name,
                                                   ", who may not sign others: put the authority's there"));
  }
  if (facts.not_after <= absl::Now()) {
    return absl::InvalidArgumentError(
        absl::StrCat(files.cert, " has expired on ", absl::FormatTime("%Y-%m-%d", facts.not_after, absl::UTCTimeZone()),
                     ", and what it signs is refused with it: make a new authority in another directory"));
  }
  if (const absl::Status fits = CheckKeyBelongs(authority.pair.certificate, authority.pair.key); !fits.ok()) {
    return absl::InvalidArgumentError(absl::StrCat(files.key, " ", fits.message(), " (", files.cert, ")"));
  }
  authority.ends = facts.not_after;
  return authority;
}

void AddOnce(const std::string& host, std::vector<std::string>* hosts) {
  if (std::find(hosts->begin(), hosts->end(), host) == hosts->end()) hosts->push_back(host);
}

absl::StatusOr<std::vector<std::string>> HostsFor(const IssueRequest& request, const PairFiles& files) {
  std::vector<std::string> hosts;
  for (const std::string& text : request.hosts) {
    KEEL_ASSIGN_OR_RETURN(const std::string host, ParseHost(text));
    AddOnce(host, &hosts);
  }
  if (request.renews) {
    KEEL_ASSIGN_OR_RETURN(const std::string pem, ReadPemFile(files.cert));  // A renewal needs the old certificate.
    KEEL_ASSIGN_OR_RETURN(const CertificateFacts before, FirstOf(files.cert, pem));
    if (before.is_server == request.is_client_only) {
      return absl::InvalidArgumentError(absl::StrCat(files.cert, " is the certificate of a ",
                                                     before.is_server ? "member" : "client",
                                                     ": renew it as such, or take another name"));
    }
    if (hosts.empty()) return before.hosts;
  }
  if (!request.is_client_only) {
    for (const char* here : {"localhost", "127.0.0.1", "::1"}) AddOnce(here, &hosts);
  }
  return hosts;
}

absl::StatusOr<Issued> Write(const KeyPair& pair, const PairFiles& files, ExistingFiles existing) {
  KEEL_RETURN_IF_ERROR(WritePair(pair, files, existing));
  KEEL_ASSIGN_OR_RETURN(const CertificateFacts facts, FirstOf(files.cert, pair.certificate));
  return Issued{.files = files, .facts = facts};
}

}  // namespace

absl::StatusOr<Issued> CreateAuthority(const std::string& dir, const std::string& name, int days) {
  KEEL_RETURN_IF_ERROR(CheckCommonName(name));
  std::error_code error;
  std::filesystem::create_directories(dir, error);
  if (error) return absl::UnavailableError(absl::StrCat("cannot create ", dir, ": ", error.message()));
  const absl::Time now = absl::Now();
  KEEL_ASSIGN_OR_RETURN(const KeyPair pair, MakeCertificate({.common_name = name,
                                                             .is_authority = true,
                                                             .not_before = now - kClockSkew,
                                                             .not_after = now + days * kDay + kClockSkew},
                                                            /*issuer=*/nullptr));
  return Write(pair, FilesOf(dir, kAuthorityName), ExistingFiles::kRefuse);
}

absl::StatusOr<Issued> IssueCertificate(const std::string& dir, const IssueRequest& request) {
  KEEL_RETURN_IF_ERROR(CheckOwnerName(request.name));
  const PairFiles files = FilesOf(dir, request.name);
  KEEL_ASSIGN_OR_RETURN(const std::vector<std::string> hosts, HostsFor(request, files));
  KEEL_ASSIGN_OR_RETURN(const Authority authority, OpenAuthority(FilesOf(dir, kAuthorityName)));
  const absl::Time now = absl::Now();
  KEEL_ASSIGN_OR_RETURN(const KeyPair pair,
                        MakeCertificate({.common_name = request.name,
                                         .hosts = hosts,
                                         .not_before = now - kClockSkew,
                                         .not_after = std::min(now + request.days * kDay + kClockSkew, authority.ends),
                                         .is_client_only = request.is_client_only},
                                        &authority.pair));
  return Write(pair, files, request.renews ? ExistingFiles::kReplace : ExistingFiles::kRefuse);
}

}  // namespace keel
