#include "server/transport/net/self_signed.h"

#include <filesystem>
#include <system_error>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/time/clock.h"
#include "absl/time/time.h"
#include "base/log.h"
#include "base/status_macros.h"
#include "certificate/certificate_facts.h"
#include "certificate/certificate_maker.h"
#include "certificate/pair_files.h"

namespace keel::server {
namespace {

constexpr absl::Duration kRenewBefore = absl::Hours(24 * 30);
constexpr absl::Duration kClockSkew = absl::Hours(1);  // A client's clock may be behind by this much.
constexpr absl::Duration kYear = absl::Hours(24 * 365);

bool IsStillGood(const std::string& path) {
  const auto pem = ReadPemFile(path);
  const auto there = pem.ok() ? ReadCertificates(*pem) : pem.status();
  return there.ok() && there->front().not_after - absl::Now() >= kRenewBefore;
}

}  // namespace

absl::Status EnsureSelfSigned(const std::string& dir, const std::vector<std::string>& hosts, int years) {
  const std::string cert_file = dir + "/cert.pem";
  const std::string key_file = dir + "/key.pem";
  std::error_code error;
  if (IsStillGood(cert_file) && std::filesystem::exists(key_file, error)) return absl::OkStatus();
  std::filesystem::create_directories(dir, error);
  if (error) return absl::UnavailableError(absl::StrCat("cannot create ", dir, ": ", error.message()));
  std::filesystem::permissions(dir, std::filesystem::perms::owner_all, error);
  const absl::Time now = absl::Now();
  KEEL_ASSIGN_OR_RETURN(const KeyPair pair, MakeCertificate({.common_name = "keel",
                                                             .hosts = hosts,
                                                             .not_before = now - kClockSkew,
                                                             .not_after = now + years * kYear,
                                                             .curve = "P-521"},
                                                            /*issuer=*/nullptr));
  KEEL_RETURN_IF_ERROR(WritePair(pair, {.cert = cert_file, .key = key_file}, ExistingFiles::kReplace));
  KEEL_LOG_INFO("made a self-signed certificate", {{"file", cert_file}, {"hosts", absl::StrJoin(hosts, ",")}});
  return absl::OkStatus();
}

}  // namespace keel::server
