#include <openssl/rand.h>

#include <memory>
#include <nlohmann/json.hpp>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/time/clock.h"
#include "base/status_macros.h"
#include "certificate/authority.h"
#include "certificate/host.h"
#include "server/frontend/ops/checkup/expiry.h"
#include "tools/keelctl/access/certificate_report.h"
#include "tools/keelctl/commands.h"
#include "tools/keelctl/json_line.h"

namespace keel::ctl {
namespace {

constexpr int kAuthorityDays = 3650;
constexpr int kPairDays = 365;
constexpr int kDaysMax = 36500;

struct CertArguments {
  std::string dir;
  std::string name;
  std::vector<std::string> hosts;
  int64_t days = 0;
  bool renew = false;
};

Outcome CheckDays(int64_t days) {
  if (days >= 1 && days <= kDaysMax) return Outcome::Ok();
  return Outcome::BadArguments(absl::StrCat("--days=", days, " must be 1 to ", kDaysMax));
}

// Prints the issued files or the error. `if_there` is the advice for files that exist already.
Outcome SayMade(Context& context, const CertArguments& arguments, const absl::StatusOr<Issued>& issued,
                const char* if_there) {
  const absl::Status& status = issued.status();
  if (absl::IsInvalidArgument(status)) return Outcome::Of(status);
  if (absl::IsFailedPrecondition(status)) {
    const std::string dir = arguments.dir == "." ? "" : absl::StrCat(" --dir=", arguments.dir);
    return {kExitIo, absl::StrCat(status.message(), "; make one with `keelctl cert ca", dir, "`, or name its --dir")};
  }
  if (absl::IsAlreadyExists(status)) return {kExitIo, absl::StrCat(status.message(), "; ", if_there)};
  if (!status.ok()) return Outcome::Of(status, kExitIo);
  const absl::Time now = absl::Now();
  const CertificateFacts& facts = issued->facts;
  if (context.flags.format == Format::kJson) {
    auto rows = nlohmann::ordered_json::array();
    AddReportJson({.file = issued->files.cert, .certificates = {facts}, .key_file = issued->files.key}, now, &rows);
    context.out << JsonLine(rows.front());
    return Outcome::Ok();
  }
  const std::string hosts = facts.hosts.empty() ? "" : absl::StrCat(" at ", absl::StrJoin(facts.hosts, ", "));
  const bool is_shorter = facts.not_after - now < arguments.days * absl::Hours(24);
  context.out << issued->files.cert << " and " << issued->files.key << ": " << facts.name << hosts << ", until "
              << DayText(facts.not_after) << (is_shorter ? ", when the authority ends" : "") << "\n";
  return Outcome::Ok();
}

Outcome RunCa(Context& context, const CertArguments& arguments) {
  if (Outcome bad = CheckDays(arguments.days); bad.code != kExitOk) return bad;
  return SayMade(context, arguments, CreateAuthority(arguments.dir, arguments.name, static_cast<int>(arguments.days)),
                 "a further authority goes into another --dir");
}

Outcome RunPair(Context& context, const CertArguments& arguments, bool is_client_only) {
  if (Outcome bad = CheckDays(arguments.days); bad.code != kExitOk) return bad;
  return SayMade(context, arguments,
                 IssueCertificate(arguments.dir, {.name = arguments.name,
                                                  .hosts = arguments.hosts,
                                                  .is_client_only = is_client_only,
                                                  .days = static_cast<int>(arguments.days),
                                                  .renews = arguments.renew}),
                 "--renew replaces the pair");
}

// Writes NAME.p12 beside the pair, and returns its random password.
absl::StatusOr<std::string> WriteBrowserBundle(const std::string& stem, const std::string& name) {
  KeyPair pair;
  KEEL_ASSIGN_OR_RETURN(pair.certificate, ReadPemFile(stem + ".crt"));
  KEEL_ASSIGN_OR_RETURN(pair.key, ReadPemFile(stem + ".key"));
  constexpr int kPasswordBytes = 12;
  std::string bytes(kPasswordBytes, '\0');
  if (RAND_bytes(reinterpret_cast<unsigned char*>(bytes.data()), kPasswordBytes) != 1)
    return absl::InternalError("the system has no randomness for a password");
  std::string password = absl::BytesToHexString(bytes);
  KEEL_ASSIGN_OR_RETURN(const std::string bundle, MakePkcs12(pair, name, password));
  KEEL_RETURN_IF_ERROR(WritePrivateFile(stem + ".p12", bundle));
  return password;
}

Outcome RunP12(Context& context, const CertArguments& arguments) {
  if (arguments.name == "ca")
    return Outcome::BadArguments(
        "the authority's key does not belong in a browser; import ca.crt, and name a client here");
  const std::string stem = absl::StrCat(arguments.dir, "/", arguments.name);
  const absl::StatusOr<std::string> password = WriteBrowserBundle(stem, arguments.name);
  if (!password.ok()) return Outcome::Of(password.status(), kExitIo);
  context.out << (context.flags.format == Format::kJson
                      ? JsonLine({{"file", stem + ".p12"}, {"password", *password}})
                      : absl::StrCat(stem, ".p12: for a browser, with the password ", *password, "\n"));
  return Outcome::Ok();
}

Outcome RunInit(Context& context, CertArguments member) {
  if (Outcome bad = CheckDays(member.days); bad.code != kExitOk) return bad;
  for (const std::string& host : member.hosts) {
    if (const auto parsed = ParseHost(host); !parsed.ok()) return Outcome::Of(parsed.status());
  }
  member.name = "member";
  const CertArguments root{.dir = member.dir, .name = "root", .days = member.days};
  Outcome made =
      RunCa(context, {.dir = member.dir, .name = "Keel CA", .days = std::max<int64_t>(kAuthorityDays, member.days)});
  if (made.code == kExitOk) made = RunPair(context, member, /*is_client_only=*/false);
  if (made.code == kExitOk) made = RunPair(context, root, /*is_client_only=*/true);
  return made.code == kExitOk ? RunP12(context, root) : made;
}

// --certs-dir is the default of --dir.
CertArguments WithDir(const Context& context, CertArguments arguments) {
  const auto given = context.flags.for_context.find("certs-dir");
  if (arguments.dir.empty()) arguments.dir = given == context.flags.for_context.end() ? "." : given->second;
  return arguments;
}

Outcome RunShow(Context& context, const std::vector<std::string>& names) {
  const absl::Time now = absl::Now();
  std::vector<std::string> errors;
  bool any_warning = false;
  auto rows = nlohmann::ordered_json::array();
  for (const std::string& name : names) {
    const auto file = ReadCertificateFile(name);
    if (!file.ok()) {
      errors.push_back(ErrorText(file.status()));
      continue;
    }
    any_warning = any_warning || !WarningsOf(*file, now).empty();
    if (context.flags.format == Format::kJson) {
      AddReportJson(*file, now, &rows);
    } else {
      context.out << ReportText(*file, now);
    }
  }
  if (context.flags.format == Format::kJson) context.out << JsonLine(rows);
  if (!errors.empty()) return {kExitIo, absl::StrJoin(errors, "; ")};
  return {any_warning ? kExitError : kExitOk};
}

void AddDirFlag(CLI::App* command, CertArguments* arguments) {
  command
      ->add_option("--dir", arguments->dir,
                   "the authority's directory, where the files go (default: --certs-dir, or .)")
      ->type_name("DIR");
}

void AddFlags(CLI::App* command, CertArguments* arguments, int days) {
  arguments->days = days;
  AddDirFlag(command, arguments);
  command->add_option("--days", arguments->days, "days for which the certificate is valid")->capture_default_str();
}

void AddPairCommand(CLI::App& cert, Context& context, Outcome& outcome, bool is_client_only) {
  auto arguments = std::make_shared<CertArguments>();
  CLI::App* command = AddCommand(
      cert, is_client_only ? "client" : "member",
      is_client_only
          ? "make a client's certificate and key, NAME.crt and NAME.key"
          : "make a member's certificate and key, NAME.crt and NAME.key, valid for its client and peer ports",
      Formats::kTextOrJson, context, outcome,
      [&context, arguments, is_client_only] { return RunPair(context, WithDir(context, *arguments), is_client_only); });
  command->add_option("name", arguments->name, "the common name: whom the certificate is for")->required();
  command->add_option("address", arguments->hosts,
                      is_client_only ? "host names and IP addresses, for --client-cert-allowed-hostname of the members"
                                     : "host names and IP addresses at which clients and members reach it, beside "
                                       "localhost, 127.0.0.1 and ::1");
  AddFlags(command, arguments.get(), kPairDays);
  command->add_flag("--renew", arguments->renew,
                    "replace the existing pair; it keeps its hosts unless others are given");
}

}  // namespace

void AddCertCommands(CLI::App& app, Context& context, Outcome& outcome) {
  CLI::App* cert = AddGroup(app, "cert", "certificates for TLS: a private authority, and what it signs");
  auto all = std::make_shared<CertArguments>();
  CLI::App* init = AddCommand(
      *cert, "init",
      "fill a directory for --certs-dir: an authority, one pair for all members, and one for root with a .p12",
      Formats::kTextOrJson, context, outcome, [&context, all] { return RunInit(context, WithDir(context, *all)); });
  init->add_option("address", all->hosts,
                   "the members' host names and IP addresses, beside localhost, 127.0.0.1 and ::1");
  AddFlags(init, all.get(), kPairDays);
  auto authority = std::make_shared<CertArguments>();
  authority->name = "Keel CA";
  CLI::App* ca = AddCommand(*cert, "ca",
                            "make a certificate authority: ca.crt, which everybody needs, and ca.key, which "
                            "signs and stays with you",
                            Formats::kTextOrJson, context, outcome,
                            [&context, authority] { return RunCa(context, WithDir(context, *authority)); });
  ca->add_option("--name", authority->name, "its common name")->capture_default_str();
  AddFlags(ca, authority.get(), kAuthorityDays);
  AddPairCommand(*cert, context, outcome, /*is_client_only=*/false);
  AddPairCommand(*cert, context, outcome, /*is_client_only=*/true);
  auto packed = std::make_shared<CertArguments>();
  CLI::App* p12 = AddCommand(*cert, "p12", "pack a client's pair into NAME.p12 for a browser, and print its password",
                             Formats::kTextOrJson, context, outcome,
                             [&context, packed] { return RunP12(context, WithDir(context, *packed)); });
  p12->add_option("name", packed->name, "the client")->required();
  AddDirFlag(p12, packed.get());

  auto files = std::make_shared<std::vector<std::string>>();
  AddCommand(*cert, "show", "show the owner, purpose and expiry of certificates; status 1: there is a warning",
             Formats::kTextOrJson, context, outcome, [&context, files] { return RunShow(context, *files); })
      ->add_option("file", *files, "certificates in PEM format")
      ->required();
}

}  // namespace keel::ctl
