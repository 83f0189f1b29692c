#include "tools/keelctl/import/zookeeper_config.h"

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "base/string_view.h"

namespace keel::ctl {
namespace {

// Each has a setting, and the flag that takes its value, after "--zookeeper-".
constexpr std::pair<const char*, const char*> kCopiedSettings[] = {
    {"java.security.auth.login.config", "jaas-file"},
    {"sasl.serverconfig", "jaas-section"},
    {"security.auth_to_local", "auth-to-local"},
    {"DigestAuthenticationProvider.superDigest", "super-digest"},
    {"DigestAuthenticationProvider.digestAlg", "digest-algorithm"},
    {"X509AuthenticationProvider.superUser", "super-certificate"}};
constexpr std::pair<const char*, const char*> kCopiedSwitches[] = {
    {"kerberos.removeHostFromPrincipal", "remove-principal-host"},
    {"kerberos.removeRealmFromPrincipal", "remove-principal-realm"},
    {"allowSaslFailedClients", "allow-failed-sasl"}};
// Each has a setting that Keel lacks, and what follows if it is set to anything but false.
constexpr std::pair<const char*, const char*> kLostSettings[] = {
    {"enforceQuota", "quotas will not be enforced; `keelctl namespace set` limits the whole tree"},
    {"reconfigEnabled", "`reconfig` will be refused; use `keelctl member`"},
    {"readonlymode.enabled", "a member without a quorum will serve no reads"},
    {"localSessionsEnabled", "all sessions will be global"},
    {"client.portUnification", "plain and TLS clients will need a port each"},
    {"secureClientPort", "Keel takes the certificates as PEM files, in --cert-file, --key-file and --trusted-ca-file"},
    {"ssl.authProvider", "a certificate will only prove its subject, in the scheme x509"},
    {"ensembleAuthName", "logins of the scheme ensemble will be refused"},
    {"SASLAuthenticationProvider.superPassword", "write this password into the JAAS file, as user_super"},
    {"letAnySaslUserDoX", "a SASL login will have only the rights that ACLs name"},
    {"java.security.krb5.conf", "name this file in keeld's variable KRB5_CONFIG"},
    {"maxCnxns", "--max-connections takes its place, for all ports together"},
    {"znode.container.maxNeverUsedIntervalMs", "a container that never had a child will stay"},
    {"audit.enable", "--audit-log takes its place, in another format"}};

// These system properties lack the prefix "zookeeper.", so zoo.cfg cannot set them.
bool IsJvmSetting(absl::string_view name) {
  const absl::string_view group = name.substr(0, name.find('.'));
  return group == "java" || group == "jute" || group == "znode" || group == "readonlymode";
}

// The rules for principals contain $0 to $9, which do not count.
bool NeedsShell(const std::string& value) {
  for (size_t i = 0; i + 1 < value.size(); ++i) {
    const char next = value[i + 1];
    if (value[i] == '`' || (value[i] == '$' && (absl::ascii_isalpha(next) || absl::StrContains("_{(", next))))
      return true;
  }
  return false;
}

void AddJavaOption(absl::string_view word, bool is_conditional, ZooKeeperSettings* settings,
                   std::vector<std::string>* warnings) {
  const std::string plain = absl::StrReplaceAll(absl::StripSuffix(word, ";"), {{"\"", ""}, {"'", ""}, {"\\", ""}});
  const size_t option = plain.find("-D");
  const size_t equals = plain.find('=', option);
  if (equals == std::string::npos) return;
  absl::string_view name = absl::string_view(plain).substr(option + 2, equals - option - 2);
  const bool has_prefix = absl::ConsumePrefix(&name, "zookeeper.");
  if (has_prefix == IsJvmSetting(name)) return;
  if (const std::string value = plain.substr(equals + 1); is_conditional || NeedsShell(value)) {
    warnings->push_back(
        absl::StrCat(name, ": it depends on the shell, and was left out; see the server's command line"));
  } else {
    (*settings)[std::string(name)] = value;
  }
}

class FlagTranslation {
 public:
  FlagTranslation(const ZooKeeperSettings& settings, std::vector<std::string>* warnings)
      : settings_(settings), warnings_(*warnings) {}

  std::vector<std::string> Run() {
    AddPorts();
    AddLimits();
    for (const auto& [name, flag] : kCopiedSettings) Add(flag, Get(name));
    for (const auto& [name, flag] : kCopiedSwitches) Add(flag, IsOn(name) ? "true" : "");
    AddAccess();
    for (const auto& [name, effect] : kLostSettings) {
      if (!Get(name).empty() && !absl::EqualsIgnoreCase(Get(name), "false")) Warn(name, effect);
    }
    return std::move(flags_);
  }

 private:
  void AddPorts() {
    std::vector<std::string> addresses;
    const auto add = [&](const char* scheme, const std::string& host, const std::string& port) {
      const bool is_v6 = absl::StrContains(host, ':') && !host.starts_with('[');
      if (!port.empty())
        addresses.push_back(absl::StrCat(scheme,
                                         host.empty() ? "0.0.0.0"
                                         : is_v6      ? "[" + host + "]"
                                                      : host,
                                         ":", port));
    };
    std::string port = Get("clientPort");
    for (const auto& [name, value] : settings_) {
      if (port.empty() && name.starts_with("server.") && absl::StrContains(value, ';'))
        port = value.substr(value.find_last_of(";:") + 1);
    }
    add("", Get("clientPortAddress"), port);
    add("tls://", Get("secureClientPortAddress"), Get("secureClientPort"));
    if (addresses.empty())
      return Warn("clientPort", "it is not in these files; set --listen-zookeeper-addresses yourself");
    flags_.push_back("--listen-zookeeper-addresses=" + absl::StrJoin(addresses, ","));
  }

  void AddLimits() {
    constexpr int64_t kKeelsRequestBytes = 1536 << 10, kCommandOverheadBytes = 16 << 10, kTimeoutMillisMin = 1000;
    const int64_t tick = Number("tickTime", 3000);
    Add("min-session-timeout", absl::StrCat(std::max(Number("minSessionTimeout", 2 * tick), kTimeoutMillisMin), "ms"));
    Add("max-session-timeout", absl::StrCat(std::max(Number("maxSessionTimeout", 20 * tick), kTimeoutMillisMin), "ms"));
    if (const int64_t millis = Number("znode.container.checkIntervalMs", 0); millis > 0)
      Add("sweep-interval", absl::StrCat(std::max<int64_t>(millis, 100), "ms"));
    const int64_t bytes = Number("jute.maxbuffer", 0);
    if (bytes > 0) Add("max-request-bytes", absl::StrCat(bytes));
    if (bytes + kCommandOverheadBytes > kKeelsRequestBytes)
      flags_.push_back(absl::StrCat("--max-request-bytes=", bytes + kCommandOverheadBytes));
  }

  void AddAccess() {
    std::vector<std::string> supers;
    for (const auto& [name, value] : settings_) {
      if (name == "superUser" || name.starts_with("superUser.")) supers.push_back(value);
      if (name.starts_with("authProvider.")) CheckProvider(name, value.substr(value.rfind('.') + 1));
    }
    Add("super-users", absl::StrJoin(supers, ","));
    std::string schemes =
        IsOn("enforce.auth.enabled") ? absl::StrReplaceAll(Get("enforce.auth.schemes"), {{" ", ""}}) : "";
    if (absl::StrContains("," + schemes + ",", ",ip,")) schemes.clear();  // Every client has that scheme.
    Add("required-logins", IsOn("sessionRequireClientSASLAuth") ? "sasl" : schemes);
    if (Get("skipACL") == "yes") Warn("skipACL", "Keel will check ACLs, unless you add --zookeeper-skip-acls");
    if (Get("DigestAuthenticationProvider.enabled") == "false")
      Warn("DigestAuthenticationProvider.enabled", "logins of the scheme digest will be taken");
    const std::string words = Get("4lw.commands.whitelist");
    Add("list-sessions",
        words == "*" || absl::StrContains(words, "cons") || absl::StrContains(words, "dump") ? "true" : "");
  }

  void CheckProvider(const std::string& name, absl::string_view provider) {
    absl::ConsumeSuffix(&provider, "AuthenticationProvider");
    if (provider == "SASL") {
      if (Get("java.security.auth.login.config").empty())
        Warn(name, "give keeld the JAAS file of ZooKeeper's JVM, as --zookeeper-jaas-file");
    } else if (provider != "X509" && provider != "Digest" && provider != "IP") {
      Warn(name, "this provider's logins will be refused, and its ACL entries will match nobody");
    }
  }

  std::string Get(const char* name) const { return settings_.contains(name) ? settings_.at(name) : ""; }
  bool IsOn(const char* name) const { return absl::EqualsIgnoreCase(Get(name), "true"); }

  int64_t Number(const char* name, int64_t usual) {
    const std::string text = Get(name);
    int32_t number = 0;
    if (text.starts_with("0x") ? absl::SimpleHexAtoi(text, &number) : absl::SimpleAtoi(text, &number))
      return number > 0 ? number : usual;
    if (!text.empty()) Warn(name, "it is not a number, and was left out");
    return usual;
  }

  void Add(const char* flag, const std::string& value) {
    if (!value.empty()) flags_.push_back(absl::StrCat("--zookeeper-", flag, "=", value));
  }

  void Warn(const std::string& name, const char* effect) { warnings_.push_back(absl::StrCat(name, ": ", effect)); }

  const ZooKeeperSettings& settings_;
  std::vector<std::string>& warnings_;
  std::vector<std::string> flags_;
};

}  // namespace

void ParseZooCfg(std::string_view text, ZooKeeperSettings* settings, std::vector<std::string>* warnings) {
  std::string line;
  for (absl::string_view part : absl::StrSplit(absl::StripPrefix(ToAbsl(text), "\xef\xbb\xbf"), '\n')) {
    part = absl::StripAsciiWhitespace(part);
    if (line.empty() && (part.empty() || part[0] == '#' || part[0] == '!')) continue;
    const bool goes_on = (part.size() - part.find_last_not_of('\\')) % 2 == 0;
    absl::StrAppend(&line, absl::StrReplaceAll(part, {{"\\\\", "\\"}, {"\\n", "\n"}, {"\\t", "\t"}, {"\\", ""}}));
    if (goes_on) continue;
    const std::string name = line.substr(0, line.find_first_of("=: \t"));
    absl::string_view value = absl::StripAsciiWhitespace(absl::StripPrefix(line, name));
    if (!absl::ConsumePrefix(&value, "=")) absl::ConsumePrefix(&value, ":");
    if (name.starts_with("zookeeper.") || IsJvmSetting(name)) {
      warnings->push_back(name + ": ZooKeeper ignores this name in zoo.cfg, so it was left out");
    } else {
      (*settings)[name] = std::string(absl::StripAsciiWhitespace(value));
    }
    line.clear();
  }
}

void ParseJavaOptions(std::string_view text, ZooKeeperSettings* settings, std::vector<std::string>* warnings) {
  int open_conditions = 0;
  bool is_for_clients = false;
  for (const absl::string_view line : absl::StrSplit(ToAbsl(text), '\n')) {
    bool follows_test = false;
    for (const absl::string_view word : absl::StrSplit(line, absl::ByAnyChar(" \t\r"), absl::SkipEmpty())) {
      if (word[0] == '#') break;
      if (word == "if" || word == "case") ++open_conditions;
      if (word == "fi" || word == "esac") --open_conditions;
      follows_test |= word == "&&" || word == "||";
      if (absl::ascii_isupper(word[0]) && absl::StrContains(word, '='))
        is_for_clients = absl::StartsWith(word, "CLIENT_");
      if (!is_for_clients) AddJavaOption(word, open_conditions > 0 || follows_test, settings, warnings);
    }
  }
}

std::vector<std::string> KeeldFlagsFor(const ZooKeeperSettings& settings, std::vector<std::string>* warnings) {
  return FlagTranslation(settings, warnings).Run();
}

}  // namespace keel::ctl
