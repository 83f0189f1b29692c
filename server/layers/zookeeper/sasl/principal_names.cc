#include "server/layers/zookeeper/sasl/principal_names.h"

#include <re2/re2.h>
#include <memory>
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"

namespace keel::server::zookeeper {
namespace {

// RULE:[COUNT:FORMAT](FILTER)s/FROM/TO/g, where the filter, the substitution and its g are optional.
struct RewriteRule {
  std::optional<std::string> operator()(const std::vector<std::string>& parts) const {
    if (parts.size() != count + 1) return std::nullopt;
    std::string name = absl::StrReplaceAll(format, {{"$0", parts[0]}, {"$1", parts[1]}, {"$2", parts.back()}});
    if (!filter->pattern().empty() && !RE2::FullMatch(name, *filter)) return std::nullopt;
    if (is_global) {
      RE2::GlobalReplace(&name, *from, to);
    } else {
      RE2::Replace(&name, *from, to);
    }
    return name;
  }

  size_t count = 0;
  std::string format;
  std::shared_ptr<const RE2> filter;
  std::shared_ptr<const RE2> from;
  std::string to;
  bool is_global = false;
};

std::optional<RewriteRule> TakeRewriteRule(re2::StringPiece* text) {
  static const LazyRE2 kSyntax = {R"(RULE:\[([12]):([^\]]*)\](?:\(([^)]*)\))?(?:s/([^/]*)/([^/]*)/(g?))?)"};
  RewriteRule rule;
  std::string filter, from, global, error;
  if (!RE2::Consume(text, *kSyntax, &rule.count, &rule.format, &filter, &from, &rule.to, &global)) return std::nullopt;
  rule.filter = std::make_shared<RE2>(filter, RE2::Quiet);
  rule.from = std::make_shared<RE2>(from, RE2::Quiet);
  rule.to = absl::StrReplaceAll(
      rule.to, {{"\\\\", "\\\\"}, {"\\$", "$"}, {"\\", ""}, {"$", "\\"}});  // Java writes a group as $1.
  rule.is_global = !global.empty();
  const bool names_own_parts = !RE2::PartialMatch(rule.format, absl::StrCat(R"(\$($|\d\d|[^0-)", rule.count, "])"));
  if (!names_own_parts || !rule.filter->ok() || !rule.from->ok() || !rule.from->CheckRewriteString(rule.to, &error))
    return std::nullopt;
  return rule;
}

}  // namespace

absl::StatusOr<PrincipalNames> PrincipalNames::Create(const Options& options, const std::string& default_realm) {
  PrincipalNames names;
  names.options_ = options;
  for (re2::StringPiece rest(options.rules); RE2::Consume(&rest, R"(\s*)") && !rest.empty();) {
    const std::string shown(rest.substr(0, rest.find(' ')));
    if (RE2::Consume(&rest, "DEFAULT")) {
      names.rules_.emplace_back([default_realm](const std::vector<std::string>& parts) {
        return parts[0] == default_realm ? std::optional(parts[1]) : std::nullopt;
      });
    } else if (std::optional<RewriteRule> rule = TakeRewriteRule(&rest); rule.has_value()) {
      names.rules_.emplace_back(*std::move(rule));
    } else {
      return absl::InvalidArgumentError(
          absl::StrCat("'", shown, "' is neither DEFAULT nor a rule such as RULE:[2:$1@$0](.*@EXAMPLE.COM)s/@.*//"));
    }
  }
  return names;
}

std::string PrincipalNames::IdOf(const std::string& principal) const {
  static const LazyRE2 kPrincipal = {R"(([^/@\\]+)(?:/([^/@\\]+))?@([^/@]+))"};
  std::string name, host, realm;
  if (!RE2::FullMatch(principal, *kPrincipal, &name, &host, &realm)) return principal;
  std::vector<std::string> parts = {realm, name};
  if (!host.empty()) parts.push_back(host);
  for (const Rule& rule : rules_) {
    const std::optional<std::string> id = rule(parts);
    if (!id.has_value()) continue;
    if (id->empty() || id->find_first_of("/@") != std::string::npos) break;
    return absl::StrCat(*id, host.empty() || options_.removes_host ? "" : "/" + host,
                        options_.removes_realm ? "" : "@" + realm);
  }
  return principal;
}

}  // namespace keel::server::zookeeper
