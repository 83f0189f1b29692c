#include "tools/keelctl/access/certificate_report.h"

#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "base/status_macros.h"
#include "certificate/pair_files.h"
#include "server/frontend/ops/checkup/expiry.h"

namespace keel::ctl {
namespace {

std::string KeyFileBeside(const std::string& file) {
  const std::filesystem::path path(file);
  std::vector<std::filesystem::path> names = {std::filesystem::path(path).replace_extension(".key")};
  if (path.extension() == ".pem") names.push_back(path.parent_path() / (path.stem().string() + "-key.pem"));
  if (path.filename() == "cert.pem") names.push_back(path.parent_path() / "key.pem");
  for (const std::filesystem::path& name : names) {
    if (name != path && access(name.c_str(), F_OK) == 0) return name.string();
  }
  return "";
}

const char* UseOf(const CertificateFacts& facts) {
  if (facts.is_authority) return "authority";
  if (facts.is_server && facts.is_client) return "server and client";
  return facts.is_server ? "server" : facts.is_client ? "client" : "neither server nor client";
}

std::string PairText(const CertificateFile& file) {
  if (file.key_file.empty()) return "none beside it";
  return absl::StrCat(file.key_file, file.key.ok() ? " belongs to it" : absl::StrCat(" ", file.key.message()));
}

std::string ReportLine(const char* title, const std::string& text) {
  return absl::StrFormat("  %-8s %s\n", title, text);
}

}  // namespace

absl::StatusOr<CertificateFile> ReadCertificateFile(const std::string& file) {
  CertificateFile read{.file = file};
  KEEL_ASSIGN_OR_RETURN(const std::string pem, ReadPemFile(file));
  auto certificates = ReadCertificates(pem);
  if (!certificates.ok()) {
    return absl::Status(certificates.status().code(), absl::StrCat(file, " ", certificates.status().message()));
  }
  read.certificates = *std::move(certificates);
  read.key_file = KeyFileBeside(file);
  if (read.key_file.empty()) return read;
  struct stat facts{};
  read.key_is_open = stat(read.key_file.c_str(), &facts) == 0 && (facts.st_mode & S_IROTH) != 0;
  const auto key = ReadPemFile(read.key_file);
  read.key = key.ok() ? CheckKeyBelongs(pem, *key) : absl::PermissionDeniedError("cannot be read by you");
  return read;
}

std::vector<std::string> WarningsOf(const CertificateFile& file, absl::Time now) {
  std::vector<std::string> warnings;
  for (const CertificateFacts& facts : file.certificates) {
    if (facts.not_before > now) {
      warnings.push_back(absl::StrCat(facts.name, " is valid from ", DayText(facts.not_before),
                                      " on only: until then it is refused; is the clock right?"));
    } else if (facts.not_after - now < kRenewSoon) {
      warnings.push_back(absl::StrCat(
          facts.name, " ", ExpiryText(facts.not_after, now),
          facts.is_authority ? ": replace the authority, and all that it has signed" : ": make a new one"));
    }
  }
  const CertificateFacts& own = file.certificates.front();
  if (own.is_server && !own.is_authority && own.hosts.empty()) {
    warnings.push_back(
        absl::StrCat(own.name, " is for no host name or address: clients refuse a server that shows it"));
  }
  if (!file.key.ok() && !absl::IsPermissionDenied(file.key)) {
    warnings.push_back(absl::StrCat(file.key_file, " ", file.key.message(), ": no member or client takes the pair"));
  }
  if (file.key_is_open) {
    warnings.push_back(absl::StrCat("everybody on this machine can read ", file.key_file, ": chmod 600 it"));
  }
  return warnings;
}

std::string ReportText(const CertificateFile& file, absl::Time now) {
  std::string text;
  for (const CertificateFacts& facts : file.certificates) {
    const bool is_first = text.empty();
    absl::StrAppend(&text, file.file, is_first ? "" : ", further certificate", "\n", ReportLine("name", facts.name),
                    ReportLine("use", UseOf(facts)));
    if (!facts.hosts.empty()) absl::StrAppend(&text, ReportLine("hosts", absl::StrJoin(facts.hosts, ", ")));
    absl::StrAppend(&text, ReportLine("issuer", facts.issuer), ReportLine("expiry", ExpiryText(facts.not_after, now)));
    if (is_first) absl::StrAppend(&text, ReportLine("key", PairText(file)));
  }
  for (const std::string& warning : WarningsOf(file, now)) absl::StrAppend(&text, ReportLine("warning", warning));
  return text;
}

void AddReportJson(const CertificateFile& file, absl::Time now, nlohmann::ordered_json* rows) {
  const auto time = [](absl::Time at) { return absl::FormatTime("%Y-%m-%dT%H:%M:%SZ", at, absl::UTCTimeZone()); };
  for (const CertificateFacts& facts : file.certificates) {
    const bool is_first = &facts == &file.certificates.front();
    nlohmann::ordered_json row = {{"file", file.file},
                                  {"name", facts.name},
                                  {"use", UseOf(facts)},
                                  {"hosts", facts.hosts},
                                  {"issuer", facts.issuer},
                                  {"not_before", time(facts.not_before)},
                                  {"not_after", time(facts.not_after)},
                                  {"days_left", DaysLeft(facts.not_after, now)}};
    if (is_first && !file.key_file.empty()) row["key_file"] = file.key_file;
    if (is_first) row["warnings"] = WarningsOf(file, now);
    rows->push_back(std::move(row));
  }
}

}  // namespace keel::ctl
