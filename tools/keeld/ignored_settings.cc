#include "tools/keeld/ignored_settings.h"

#include <algorithm>
#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/strip.h"
#include "base/did_you_mean.h"
#include "storage/data_dir.h"
#include "tools/keeld/flag_table.h"
#include "tools/keeld/setting_text.h"

namespace keel::keeld {
namespace {

constexpr std::string_view kRiskySettings[] = {"data-dir",
                                               "wal-dir",
                                               "archive-dir",
                                               "archive-command",
                                               "archive-retention",
                                               "archive-recipient",
                                               "encryption-key-file",
                                               "initial-cluster",
                                               "initial-cluster-state",
                                               "join",
                                               "restore-from",
                                               "config-file"};

// A setting without which an empty member may found a cluster beside the data of its own.
struct Guide {
  const char* name;
  const char* stem = nullptr;  // Any unknown key at the top of a file that begins with this may be meant as it.
  bool is_etcds = false;       // Units for etcd have it beside a file, and rely on its being ignored.
};
constexpr Guide kGuides[] = {{.name = "config-file", .is_etcds = true},
                             {.name = "data-dir", .is_etcds = true},
                             {.name = "restore-from", .stem = "restor"},
                             {.name = "archive-dir", .stem = "archiv"},
                             {.name = "join"},
                             {.name = "initial-cluster", .is_etcds = true},
                             {.name = "initial-cluster-state", .is_etcds = true}};

// Returns the length of the prefix that settings have in the environment, or zero.
size_t PrefixSize(const std::string& variable) {
  for (const std::string_view prefix : {"ETCD_", "KEEL_", "KEELD_"}) {
    if (variable.starts_with(prefix)) return prefix.size();
  }
  return 0;
}

}  // namespace

std::string SpelledAsFlag(const std::string& key) {
  const std::string name = key.substr(key.rfind('.') + 1);  // A key may be in the wrong block.
  const std::string variable = absl::StrReplaceAll(absl::AsciiStrToUpper(absl::StripPrefix(name, "--")), {{"-", "_"}});
  return absl::StrReplaceAll(absl::AsciiStrToLower(variable.substr(PrefixSize(variable))), {{"_", "-"}});
}

std::string RiskySettingNear(const std::string& key) {
  // A name may also have been split into a block and a key.
  for (const std::string& spelled : {SpelledAsFlag(key), SpelledAsFlag(absl::StrReplaceAll(key, {{".", "-"}}))}) {
    if (spelled == "encryption-key") return "encryption-key-file";
    for (const std::string_view name : kRiskySettings) {
      // Two changes turn a short name into one of another meaning, such as "ssl-dir".
      if (TypingErrors(spelled, name) <= (name.size() < 8 ? 1U : 2U) || spelled == std::string(name) + "ectory")
        return std::string(name);
    }
  }
  return "";
}

std::string RestrictionNear(const std::string& key) {
  const std::vector<std::string> meant =
      NearestWords(absl::StrReplaceAll(absl::AsciiStrToLower(key), {{"_", "-"}}),
                   {"trusted-ca-file", "client-cert-auth", "allowed-cn", "allowed-hostname", "host-whitelist",
                    "peer-trusted-ca-file", "peer-client-cert-auth", "peer-cert-allowed-cn", "client-crl-file",
                    "certs-dir", "join-secret-file", "root-password-file"});
  return meant.empty() ? "" : meant[0];
}

std::string FindMeantAs(const char* setting, const std::vector<std::string>& names) {
  const auto meant = std::ranges::find(names, setting, RiskySettingNear);
  return meant != names.end() ? *meant : "";
}

bool IsSettingLike(const std::string& variable) {
  return PrefixSize(variable) != 0 && !variable.starts_with("KEEL_DEFAULT_");
}

std::vector<std::string> SettingLikeVariables(const Environment& environment) {
  std::vector<std::string> names;
  for (const auto& [name, value] : environment) {
    if (IsSettingLike(name) && !Unwrap(value).empty()) names.push_back(name);
  }
  return names;
}

bool IsMeantAsDrill(const std::string& key) { return TypingErrors(SpelledAsFlag(key), "drill") <= 1; }

absl::Status RefuseMistypedDrillVariable(const Environment& environment, const server::Config& config) {
  for (const std::string& name : SettingLikeVariables(environment)) {
    if (!config.drill && IsMeantAsDrill(name) && ReadBool(environment.at(name)).value_or(false))
      return absl::FailedPreconditionError(absl::StrCat(name, " is no setting; write ETCD_DRILL, or unset it"));
  }
  return absl::OkStatus();
}

void HoldRetention(const std::string& ignored, CommandLine* line) {
  if (ignored.empty() || line->config.archive_dir.empty()) return;
  line->config.archive_retention = absl::ZeroDuration();
  line->warnings.push_back(absl::StrCat(
      "the archive keeps all its files, because ", ignored,
      " may be meant as its retention, and is ignored; set archive-retention once, in the file if there is one"));
}

bool IsEmptyMember(server::Config config) {
  config.SetDefaultDataDir();
  return !storage::DataDir::HasIdentity(config.data_dir).value_or(true);
}

absl::Status RefuseMisledStart(const std::vector<std::string>& unknown, const std::vector<std::string>& overruled,
                               const std::set<std::string>& given, const server::Config& config) {
  for (const Guide& guide : kGuides) {
    if (given.contains(guide.name)) continue;
    std::string meant = FindMeantAs(guide.name, unknown);
    if (meant.empty() && !guide.is_etcds) meant = FindMeantAs(guide.name, overruled);
    // Only keeld reads its file, but scripts have variables of their own.
    for (const std::string& key : unknown) {
      if (!config.settings_file.empty() && guide.stem != nullptr && !key.contains('.') &&
          SpelledAsFlag(key).starts_with(guide.stem) && RiskySettingNear(key).empty())
        meant = key;
    }
    if (meant.empty() || !IsEmptyMember(config)) continue;
    return absl::FailedPreconditionError(
        absl::StrCat("the data directory is empty, and ", meant, " would be ignored; remove it, or write ",
                     config.settings_file.empty() ? EnvironmentName(guide.name)
                                                  : absl::StrCat(guide.name, " into ", config.settings_file)));
  }
  return absl::OkStatus();
}

}  // namespace keel::keeld
