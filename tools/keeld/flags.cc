#include "tools/keeld/flags.h"

#include <sys/utsname.h>
#include <unistd.h>

#include <algorithm>
#include <optional>
#include <set>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "base/did_you_mean.h"
#include "base/status_macros.h"
#include "base/string_view.h"
#include "base/version.h"
#include "storage/data_dir.h"
#include "tools/keeld/config_file.h"
#include "tools/keeld/flag_table.h"
#include "tools/keeld/ignored_settings.h"
#include "tools/keeld/setting_text.h"

namespace keel::keeld {
namespace {

struct Given {
  const Flag* flag = nullptr;
  std::string written;  // The name as written; an old spelling differs from flag->name.
  std::string value;
};

// ` (did you mean "--listen-client-urls"?)`, or nothing when no flag is near.
std::string SuggestFlag(std::string_view name) {
  std::vector<std::string> names = {"help", "version"};
  for (const Flag& flag : FlagTable()) {
    if (!flag.help.empty()) names.emplace_back(flag.name);
  }
  std::vector<std::string> nearest = NearestWords(name, names);
  for (std::string& each : nearest) each.insert(0, "--");
  return DidYouMean(std::move(nearest));
}

// Splits the arguments as Go's flag package does. Stops at the first thing that is not a flag.
absl::StatusOr<std::vector<Given>> SplitFlags(const std::vector<std::string>& args, CommandLine::Action* action) {
  std::vector<Given> given;
  for (size_t i = 0; i < args.size(); ++i) {
    absl::string_view text = args[i];
    if (text.size() < 2 || text[0] != '-') {
      if (text == "gateway" || text == "grpc-proxy") {
        return absl::FailedPreconditionError(absl::StrCat("'", text, "' is not available in this version of Keel"));
      }
      return absl::FailedPreconditionError(absl::StrCat("'", text, "' is not a valid flag"));
    }
    text.remove_prefix(text[1] == '-' ? 2 : 1);
    if (text.empty() || text[0] == '-' || text[0] == '=') {
      return absl::InvalidArgumentError(absl::StrCat("bad flag syntax: ", args[i].substr(0, args[i].find('='))));
    }
    std::optional<std::string> value;
    if (const size_t equals = text.find('='); equals != absl::string_view::npos) {
      value = std::string(text.substr(equals + 1));
      text = text.substr(0, equals);
    }
    if (text == "help" || text == "h") return *action = CommandLine::Action::kHelp, given;
    if (text == "version") {
      if (!value || *value == "true") *action = CommandLine::Action::kVersion;
      continue;
    }
    if (text == "check" && !value) {
      *action = CommandLine::Action::kCheck;
      continue;
    }
    const Flag* const flag = FindFlag(ToStd(text));
    if (flag == nullptr) {
      return absl::InvalidArgumentError(
          absl::StrCat("flag provided but not defined: -", text, SuggestFlag(ToStd(text))));
    }
    if (!value && flag->kind == FlagKind::kBool) value = "true";
    if (!value) {
      if (i + 1 == args.size()) return absl::InvalidArgumentError(absl::StrCat("flag needs an argument: -", text));
      value = args[++i];
    }
    if (flag->kind == FlagKind::kBool && !ReadBool(*value).has_value()) {
      return absl::InvalidArgumentError(
          absl::StrCat("invalid boolean value \"", *value, "\" for -", text, ": parse error"));
    }
    given.push_back({flag, std::string(text), *std::move(value)});
  }
  return given;
}

bool IsDefault(const Flag& flag, std::string_view value) {
  switch (flag.kind) {
    case FlagKind::kBool:
      return ReadBool(value) == (flag.default_text == "true");
    case FlagKind::kDuration:
      return ReadDuration(value) == ReadDuration(flag.default_text);
    case FlagKind::kValue:
      return value == flag.default_text;
  }
  return false;
}

// An earlier version took quotes around a value as part of it, so the member's data may lie in a directory of such a
// name; without it the member would start anew.
void KeepQuotedDirectory(const Given& given, CommandLine* line) {
  server::Config& config = line->config;
  std::string quoted = given.value;
  if (given.flag->name == "name" && config.data_dir.empty()) {
    quoted += ".keel";
  } else if (given.flag->name != "data-dir") {
    return;
  }
  if (access(absl::StrCat(quoted, "/", storage::kIdentityName).c_str(), F_OK) != 0) return;
  line->warnings.push_back(absl::StrCat("the data directory ", quoted,
                                        " has quotes in its name; rename it, and write --data-dir without them"));
  config.data_dir = std::move(quoted);
}

// Applies one setting; `source` names it in errors ("-name" or "ETCD_NAME").
absl::Status Apply(const Given& given, const std::string& source, absl::StatusCode bad_value, CommandLine* line) {
  const Flag& flag = *given.flag;
  const std::string_view value = Unwrap(given.value);
  if (flag.set != nullptr) {
    const absl::Status status = flag.set(value, &line->config);
    if (status.ok() && value != given.value) KeepQuotedDirectory(given, line);
    if (status.ok()) return status;
    if (absl::IsUnimplemented(status)) {
      line->warnings.push_back(absl::StrCat(source, ": ", status.message()));
      return absl::OkStatus();
    }
    if (absl::EndsWith(ToAbsl(flag.name), "urls") || flag.name == "initial-cluster") {
      bad_value = absl::StatusCode::kFailedPrecondition;  // The flags are well-formed, the addresses are not.
    }
    return absl::Status(bad_value,
                        absl::StrCat("invalid value \"", given.value, "\" for ", source, ": ", status.message()));
  }
  if (IsDefault(flag, value) || flag.silent) return absl::OkStatus();
  // A value may be a secret. Nobody has to read it here, but for a boolean's, which says what is meant.
  const std::string setting = flag.kind == FlagKind::kBool ? absl::StrCat(source, "=", given.value) : source;
  if (!flag.refusal.empty()) {
    return absl::FailedPreconditionError(absl::StrCat(setting, " is not supported: ", ToAbsl(flag.refusal)));
  }
  line->warnings.push_back(absl::StrCat(setting, " has no effect in Keel"));
  return absl::OkStatus();
}

absl::Status ApplyDefaults(const Environment& environment, const std::vector<Given>& given, CommandLine* line) {
  const auto is_set = [&](std::string_view name) {
    return environment.contains(EnvironmentName(name)) ||
           std::ranges::any_of(given, [name](const Given& setting) { return setting.flag->name == name; });
  };
  const bool derives_urls = is_set("address") || is_set("join") || is_set("certs-dir");
  for (const Flag& flag : FlagTable()) {
    if (derives_urls && flag.name.ends_with("-client-urls")) continue;
    const auto found = environment.find("KEEL_DEFAULT_" + EnvironmentName(flag.name).substr(kEnvironmentPrefix.size()));
    if (found == environment.end() || Unwrap(found->second).empty()) continue;
    KEEL_RETURN_IF_ERROR(
        Apply({&flag, found->first, found->second}, found->first, absl::StatusCode::kFailedPrecondition, line));
  }
  return absl::OkStatus();
}

// `keelctl member add` prints three variables that etcdctl and Keel 0.1 leave to the script that starts the member.
bool IsSuggestionOfMemberAdd(const Flag& flag, const Environment& environment) {
  const auto state = environment.find("ETCD_INITIAL_CLUSTER_STATE");
  return state != environment.end() && Unwrap(state->second) == "existing" &&
         (flag.name == "listen-peer-urls" || flag.name == "listen-client-urls" || flag.name == "advertise-client-urls");
}

// As in etcd, a flag whose value is missing takes the next flag for it, as after an unset variable in a script.
absl::Status NoteSwallowedFlags(const std::vector<Given>& given, std::vector<std::string>* ignored, CommandLine* line) {
  for (const Given& each : given) {
    const std::string next = each.value.substr(0, each.value.find('='));
    if (!next.starts_with("--") || FindFlag(next.substr(2)) == nullptr) continue;
    const std::string text = absl::StrCat("--", each.written, " lacks a value, and takes ", next,
                                          " for it; add the value, or remove the flag");
    const bool protects = IsMeantAsDrill(next) || !RestrictionNear(next.substr(2)).empty();
    if (protects || line->action == CommandLine::Action::kCheck || IsEmptyMember(line->config))
      return absl::FailedPreconditionError(text);
    line->warnings.push_back(text);
    ignored->push_back(next);
  }
  return absl::OkStatus();
}

absl::Status ApplyEnvironment(const Environment& environment, const std::vector<Given>& given, CommandLine* line) {
  std::set<std::string> known = {"ETCD_UNSUPPORTED_ARCH", "ETCD_CLIENT_DEBUG", "ETCD_VERIFY"};
  std::set<std::string> applied;
  for (const Given& each : given) applied.emplace(each.flag->name);
  for (const Flag& flag : FlagTable()) {
    // Both spellings of a flag that once was experimental.
    for (const std::string& spelling : {std::string(flag.name), absl::StrCat("experimental-", ToAbsl(flag.name))}) {
      const std::string variable = EnvironmentName(spelling);
      known.insert(variable);
      const auto found = environment.find(variable);
      if (found == environment.end() || Unwrap(found->second).empty()) continue;
      if (std::any_of(given.begin(), given.end(), [&](const Given& g) { return g.flag == &flag; })) {
        if (IsSuggestionOfMemberAdd(flag, environment)) {
          line->warnings.push_back(absl::StrCat(variable, " is overruled by --", ToAbsl(flag.name)));
          continue;
        }
        return absl::FailedPreconditionError(
            absl::StrCat("conflicting environment variable is shadowed by corresponding command-line flag (either "
                         "unset environment variable or disable flag): ",
                         variable));
      }
      if (flag.kind == FlagKind::kBool && !ReadBool(found->second).has_value()) {
        return absl::FailedPreconditionError(absl::StrCat("invalid value \"", found->second, "\" for ", variable,
                                                          ": parse error: neither true nor false"));
      }
      KEEL_RETURN_IF_ERROR(
          Apply({&flag, spelling, found->second}, variable, absl::StatusCode::kFailedPrecondition, line));
      applied.emplace(flag.name);
    }
  }
  for (const auto& [name, value] : environment) {
    const bool is_unknown = absl::StartsWith(name, kEnvironmentPrefix) && known.count(name) == 0;
    if (is_unknown) line->warnings.push_back(absl::StrCat("unrecognized environment variable: ", name));
    if (line->action != CommandLine::Action::kCheck || !IsSettingLike(name) || known.contains(name)) continue;
    // A script may pass a variable of its own on as a flag.
    const std::string meant = RiskySettingNear(name);
    if (!meant.empty() && !applied.contains(meant) && !environment.contains(EnvironmentName(meant)))
      return absl::FailedPreconditionError(
          absl::StrCat("a start would ignore ", name, "; write ", EnvironmentName(meant)));
  }
  std::vector<std::string> ignored = SettingLikeVariables(environment);
  KEEL_RETURN_IF_ERROR(NoteSwallowedFlags(given, &ignored, line));
  if (!applied.contains("archive-retention")) HoldRetention(FindMeantAs("archive-retention", ignored), line);
  return RefuseMisledStart(ignored, /*overruled=*/{}, applied, line->config);
}

// The configuration file that flag or environment names; empty: none.
std::string ConfigFilePath(const std::vector<Given>& given, const Environment& environment) {
  std::string path;
  for (const Given& setting : given) {
    if (setting.flag->name == "config-file") path = setting.value;
  }
  if (path.empty()) {
    const auto found = environment.find(EnvironmentName("config-file"));
    if (found != environment.end()) path = found->second;
  }
  return std::string(Unwrap(path));
}

// Returns the setting that an unknown key stands for, or an empty string.
std::string MeantSetting(const std::string& key) {
  const std::string spelled = SpelledAsFlag(key);
  return spelled != "config-file" && FindFlag(spelled) != nullptr ? spelled : RiskySettingNear(key);
}

// `ignored` names the flags and variables that the file replaces.
absl::Status ApplyFile(const std::string& path, std::vector<std::string> ignored, CommandLine* line) {
  const auto file = ReadConfigFile(path);
  if (!file.ok()) {
    return absl::FailedPreconditionError(absl::StrCat("configuration file ", path, ": ", file.status().message()));
  }
  if (file->settings.empty()) {
    line->warnings.push_back(absl::StrCat(path, " holds no setting; the member starts with the defaults"));
  }
  if (!file->warning.empty()) line->warnings.push_back(absl::StrCat(path, ": ", file->warning));
  for (const std::string& key : file->unknown_keys) {
    if (const std::string meant = MeantSetting(key); line->action == CommandLine::Action::kCheck && !meant.empty())
      return absl::FailedPreconditionError(absl::StrCat(path, ": a start would ignore ", key, "; write ", meant));
    line->warnings.push_back(absl::StrCat("unrecognized key in ", path, ": ", key));
  }
  std::set<std::string> seen;
  for (const auto& [name, value] : file->settings) {
    const Flag* const flag = FindFlag(name);
    if (!seen.insert(name).second) line->warnings.push_back(absl::StrCat(path, ": ", name, " is set more than once"));
    const absl::Duration time = ReadDuration(value).value_or(absl::ZeroDuration());
    int bytes = 0;
    if ((flag->kind == FlagKind::kDuration && time > absl::ZeroDuration() && time < absl::Milliseconds(1)) ||
        (absl::StrContains(name, "-bytes") && absl::SimpleAtoi(value, &bytes) && bytes > 0 && bytes < 1024)) {
      line->warnings.push_back(absl::StrCat(path, ": ", name, " is only ", value, "; its unit may be missing"));
    }
    if (flag->kind == FlagKind::kBool && !ReadBool(value).has_value()) {
      return absl::FailedPreconditionError(absl::StrCat(path, ": ", name, ": '", value, "' is neither true nor false"));
    }
    KEEL_RETURN_IF_ERROR(
        Apply({flag, name, value}, absl::StrCat(path, ": ", name), absl::StatusCode::kFailedPrecondition, line));
  }
  std::set<std::string> retentions;
  for (const auto& [name, value] : file->settings) {
    if (name == "archive-retention") retentions.insert(value);
  }
  KEEL_RETURN_IF_ERROR(RefuseMisledStart(file->unknown_keys, ignored, seen, line->config));
  ignored.insert(ignored.end(), file->unknown_keys.begin(), file->unknown_keys.end());
  std::string retention = FindMeantAs("archive-retention", ignored);
  for (const std::string& key : file->unknown_keys) {
    const std::string spelled = SpelledAsFlag(key);
    if (spelled.starts_with("archiv") || (spelled.contains("reten") && !spelled.contains("compact"))) retention = key;
  }
  if (retentions.size() != 1) HoldRetention(retentions.empty() ? retention : "one of two values", line);
  if (line->action == CommandLine::Action::kRun) {
    line->warnings.push_back(absl::StrCat("read ", path, "; other flags and environment variables are ignored"));
  }
  return absl::OkStatus();
}

// Like SplitFlags(), but passes over what is no flag.
std::vector<Given> SalvageFlags(const std::vector<std::string>& args, CommandLine::Action* action) {
  std::vector<Given> given;
  for (size_t i = 0; i < args.size(); ++i) {
    absl::StatusOr<std::vector<Given>> split = SplitFlags({args[i]}, action);
    if (!split.ok() && i + 1 < args.size()) split = SplitFlags({args[i], args[i + 1]}, action);
    if (!split.ok()) split = SplitFlags({args[i].substr(0, args[i].find('='))}, action);
    if (split.ok()) given.insert(given.end(), split->begin(), split->end());
  }
  return given;
}

}  // namespace

absl::StatusOr<CommandLine> ParseCommandLine(const std::vector<std::string>& args, const Environment& environment) {
  CommandLine line;
  KEEL_ASSIGN_OR_RETURN(const std::vector<Given> given, SplitFlags(args, &line.action));
  if (line.action == CommandLine::Action::kHelp || line.action == CommandLine::Action::kVersion) return line;
  if (const std::string path = ConfigFilePath(given, environment); !path.empty()) {
    line.config.settings_file = path;
    std::vector<std::string> ignored = SettingLikeVariables(environment);
    for (const Given& setting : given) ignored.push_back(absl::StrCat("--", ToAbsl(setting.flag->name)));
    KEEL_RETURN_IF_ERROR(ApplyFile(path, std::move(ignored), &line));
    // Without that flag, the process would be the real member.
    const bool asks_for_drill = environment.contains(EnvironmentName("drill")) ||
                                std::ranges::any_of(given, [](const Given& each) { return each.flag->name == "drill"; });
    if (asks_for_drill && !line.config.drill) {
      return absl::FailedPreconditionError(absl::StrCat(
          "--drill would be ignored beside the configuration file ", path,
          "; start the drill with flags alone, or with a file of its own that has `drill: true`"));
    }
    KEEL_RETURN_IF_ERROR(RefuseMistypedDrillVariable(environment, line.config));
    for (const Given& setting : given) {
      if (setting.flag->name != "config-file")
        line.warnings.push_back(absl::StrCat("--", ToAbsl(setting.flag->name), " is ignored, because there is a file"));
    }
    return line;
  }
  KEEL_RETURN_IF_ERROR(ApplyDefaults(environment, given, &line));
  for (const Given& setting : given) {
    KEEL_RETURN_IF_ERROR(Apply(setting, absl::StrCat("-", setting.written), absl::StatusCode::kInvalidArgument, &line));
  }
  KEEL_RETURN_IF_ERROR(ApplyEnvironment(environment, given, &line));
  KEEL_RETURN_IF_ERROR(RefuseMistypedDrillVariable(environment, line.config));
  return line;
}

bool AsksForCheck(const std::vector<std::string>& args) {
  CommandLine::Action action = CommandLine::Action::kRun;
  (void)SplitFlags(args, &action);
  return action == CommandLine::Action::kCheck;
}

std::optional<server::Config> SalvageConfig(const std::vector<std::string>& args, const Environment& environment) {
  CommandLine line;
  std::vector<Given> given = SalvageFlags(args, &line.action);
  if (line.action != CommandLine::Action::kRun) return std::nullopt;
  if (const std::string path = ConfigFilePath(given, environment); !path.empty()) {
    std::erase_if(given, [](const Given& each) { return each.flag->name != "drill"; });
    const ConfigFile file = SalvageConfigFile(path);
    if (file.settings.empty()) line.config.settings_file = path;
    for (const auto& [name, value] : file.settings) given.push_back({FindFlag(name), name, value});
  } else {
    ApplyDefaults(environment, given, &line).IgnoreError();
    for (const Flag& flag : FlagTable()) {
      const auto found = environment.find(EnvironmentName(flag.name));
      if (found != environment.end() && !Unwrap(found->second).empty())
        given.insert(given.begin(), {&flag, found->first, found->second});
    }
  }
  for (Given& setting : given) {
    if (setting.flag->kind == FlagKind::kBool && !ReadBool(setting.value).has_value()) setting.value = "true";
    Apply(setting, "", absl::StatusCode::kInvalidArgument, &line).IgnoreError();
  }
  return line.config;
}

Environment CurrentEnvironment() {
  Environment environment;
  for (char** entry = environ; *entry != nullptr; ++entry) {
    const std::string_view text = *entry;
    const size_t equals = text.find('=');
    if (equals != std::string_view::npos) environment.emplace(text.substr(0, equals), text.substr(equals + 1));
  }
  return environment;
}

std::string ShortUsage() {
  return "Usage:\n\n"
         "  keeld [flags]\n"
         "    Start a Keel member. With no flags: a store of one member in ./default.keel on ports 2379 and 2380.\n\n"
         "  keeld --check [flags]\n"
         "    Say what a start with these flags would refuse, in settings, certificates or the data's format. It does\n"
         "    not look for damage, and changes nothing; the member may run meanwhile.\n\n"
         "  keeld --version\n"
         "    Show the version.\n\n"
         "  keeld -h | --help\n"
         "    Show what the flags mean.\n";
}

std::string HelpText() {
  std::string text = ShortUsage();
  absl::StrAppend(&text, "\nFlags (ETCD_<FLAG> in the environment stands for a flag that is not given):\n\n");
  for (const Flag& flag : FlagTable()) {
    if (flag.help.empty()) continue;
    absl::StrAppend(&text, "  --", ToAbsl(flag.name));
    if (!flag.default_text.empty()) absl::StrAppend(&text, " '", ToAbsl(flag.default_text), "'");
    absl::StrAppend(&text, "\n    ", ToAbsl(flag.help), "\n");
  }
  return text;
}

std::string VersionText() {
  utsname machine{};
  uname(&machine);
  return absl::StrCat("keeld Version: ", kVersion, "\nProtocol Version: ", kProtocolVersion, "\nCompiler: g++ ",
                      __VERSION__, "\nOS/Arch: ", absl::AsciiStrToLower(machine.sysname), "/", machine.machine, "\n");
}

}  // namespace keel::keeld
