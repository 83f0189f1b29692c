#include "server/upkeep/archive/s3/settings.h"

#include <algorithm>
#include <cstdlib>
#include <initializer_list>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "base/small_file.h"
#include "base/status_macros.h"
#include "base/string_view.h"

namespace keel::server::archive::s3 {
namespace {

// Returns the first value that is not blank. It drops the newline that a value from a Kubernetes secret often has.
std::string FirstOf(std::initializer_list<std::string> values) {
  for (const std::string& value : values) {
    const absl::string_view stripped = absl::StripAsciiWhitespace(value);
    if (!stripped.empty()) return std::string(stripped);
  }
  return "";
}

absl::StatusOr<std::string> ReadSharedFile(const Variables& variable, const char* name, const char* in_home) {
  const std::string named = variable(name);
  const std::string home = variable("HOME");
  if (named.empty() && home.empty()) return std::string();
  const std::string path = named.empty() ? in_home : named;
  absl::StatusOr<std::string> text = ReadSmallFile(path.starts_with("~/") ? home + path.substr(1) : path);
  if (text.ok()) return text;
  // A service often may not enter its home directory.
  if (absl::IsNotFound(text.status()) || (named.empty() && absl::IsPermissionDenied(text.status()))) {
    return std::string();
  }
  return absl::FailedPreconditionError(text.status().message());
}

absl::StatusOr<Fields> ReadProfile(const Variables& variable) {
  KEEL_ASSIGN_OR_RETURN(const auto keys, ReadSharedFile(variable, "AWS_SHARED_CREDENTIALS_FILE", "~/.aws/credentials"));
  KEEL_ASSIGN_OR_RETURN(const auto config, ReadSharedFile(variable, "AWS_CONFIG_FILE", "~/.aws/config"));
  const std::string name = FirstOf({variable("AWS_PROFILE"), "default"});
  Fields profile = ParseSection(keys, name);
  profile.merge(ParseSection(config, absl::StrCat("profile ", name)));
  if (name == "default") {
    profile.merge(ParseSection(config, name));
  } else if (profile.empty()) {
    return absl::FailedPreconditionError(
        absl::StrCat("AWS_PROFILE is '", name, "', but neither the credentials file nor the config file has it"));
  }
  profile.merge(ParseSection(config, absl::StrCat("services ", profile["services"])));
  return profile;
}

absl::StatusOr<Endpoint> ParseServiceUrl(std::string url) {
  while (url.ends_with('/')) url.pop_back();
  if ((!url.starts_with("http://") && !url.starts_with("https://")) || url.find_first_of("@?# ") != std::string::npos) {
    return absl::FailedPreconditionError(
        absl::StrCat("the endpoint '", url.substr(url.rfind('@') + 1),
                     "' is not of the form https://HOST[:PORT]; check AWS_ENDPOINT_URL"));
  }
  const std::string origin = url.substr(0, url.find('/', url.find("://") + 3));
  return Endpoint{origin, url.substr(origin.size())};
}

// Takes all values from one source: keys in the environment, a token in the environment, or the profile.
absl::Status ChooseCredentials(const Variables& variable, Fields& profile, Settings* settings) {
  Credentials& keys = settings->credentials;
  WebIdentity& web = settings->web_identity;
  if (!FirstOf({variable("AWS_ACCESS_KEY_ID"), variable("AWS_SECRET_ACCESS_KEY")}).empty()) {
    keys = {FirstOf({variable("AWS_ACCESS_KEY_ID")}), FirstOf({variable("AWS_SECRET_ACCESS_KEY")}),
            FirstOf({variable("AWS_SESSION_TOKEN")})};
  } else if (!variable("AWS_WEB_IDENTITY_TOKEN_FILE").empty()) {
    web = {variable("AWS_WEB_IDENTITY_TOKEN_FILE"), variable("AWS_ROLE_ARN"), variable("AWS_ROLE_SESSION_NAME")};
  } else if (!profile["web_identity_token_file"].empty()) {
    web = {profile["web_identity_token_file"], profile["role_arn"], profile["role_session_name"]};
  } else {
    for (const char* other : {"role_arn", "credential_process", "sso_session", "sso_start_url"}) {
      if (!profile.contains(other)) continue;
      return absl::FailedPreconditionError(
          absl::StrCat("the profile uses ", other,
                       ", which is not supported; `aws configure export-credentials --format env` prints its keys"));
    }
    keys = {profile["aws_access_key_id"], profile["aws_secret_access_key"], profile["aws_session_token"]};
  }
  if (web.session_name.empty()) web.session_name = "keel";
  if (!web.role.empty() || (!keys.access_key.empty() && !keys.secret_key.empty())) return absl::OkStatus();
  return absl::FailedPreconditionError(
      "the credentials for S3 are missing or incomplete; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or "
      "AWS_WEB_IDENTITY_TOKEN_FILE and AWS_ROLE_ARN, or AWS_SHARED_CREDENTIALS_FILE (instance roles are not "
      "supported)");
}

bool IsHostLabel(const std::string& text) {
  return text.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-") == std::string::npos;
}

}  // namespace

void Settings::Route(const Address& address, Request* request) const {
  request->origin = s3.origin;
  // The server's wildcard certificate does not cover a bucket with a dot.
  if (is_path_style || !IsHostLabel(address.bucket)) {
    request->path = absl::StrCat(s3.path, "/", address.bucket, address.key.empty() ? "" : "/", address.key);
    return;
  }
  const size_t host = s3.origin.find("://") + 3;
  request->origin = absl::StrCat(s3.origin.substr(0, host), address.bucket, ".", s3.origin.substr(host));
  request->path = absl::StrCat(s3.path, "/", address.key);
}

std::string ProcessVariable(const char* name) {
  const char* value = std::getenv(name);
  return value == nullptr ? "" : value;
}

absl::StatusOr<Settings> LoadSettings(const Variables& variable) {
  KEEL_ASSIGN_OR_RETURN(Fields profile, ReadProfile(variable));
  Settings settings;
  settings.region = FirstOf({variable("AWS_REGION"), variable("AWS_DEFAULT_REGION"), profile["region"], "us-east-1"});
  if (!std::all_of(settings.region.begin(), settings.region.end(),
                   [](char c) { return absl::ascii_isalnum(c) || c == '-' || c == '_'; })) {
    return absl::FailedPreconditionError(absl::StrCat("'", settings.region, "' is no region; check AWS_REGION"));
  }
  const auto custom = [&](const char* own_variable, const char* own_setting) {
    return FirstOf(
        {variable(own_variable), variable("AWS_ENDPOINT_URL"), profile[own_setting], profile["endpoint_url"]});
  };
  const auto amazon = [&region = settings.region](const char* service) {
    return absl::StrCat("https://", service, ".", region, ".amazonaws.com", region.starts_with("cn-") ? ".cn" : "");
  };
  const std::string custom_s3 = custom("AWS_ENDPOINT_URL_S3", "s3.endpoint_url");
  const std::string custom_sts = custom("AWS_ENDPOINT_URL_STS", "sts.endpoint_url");
  KEEL_ASSIGN_OR_RETURN(settings.s3, ParseServiceUrl(FirstOf({custom_s3, amazon("s3")})));
  KEEL_ASSIGN_OR_RETURN(settings.sts, ParseServiceUrl(FirstOf({custom_sts, amazon("sts")})));
  const std::string style = profile["s3.addressing_style"];
  settings.is_path_style = style == "path" || (style != "virtual" && !custom_s3.empty());
  settings.ca_file = FirstOf({variable("AWS_CA_BUNDLE"), profile["ca_bundle"]});
  const std::string attempts = FirstOf({variable("AWS_MAX_ATTEMPTS"), profile["max_attempts"]});
  if (!attempts.empty() && (!absl::SimpleAtoi(attempts, &settings.attempts) || settings.attempts < 1)) {
    return absl::FailedPreconditionError(absl::StrCat("AWS_MAX_ATTEMPTS is '", attempts, "'; it must be 1 or more"));
  }
  KEEL_RETURN_IF_ERROR(ChooseCredentials(variable, profile, &settings));
  return settings;
}

Fields ParseSection(std::string_view text, const std::string& section) {
  Fields fields;
  bool is_inside = false;
  std::string parent;  // A setting without a value owns the lines that are indented further.
  size_t parent_indent = 0;
  for (absl::string_view line : absl::StrSplit(ToAbsl(text), '\n')) {
    const size_t indent = line.find_first_not_of(" \t");
    line = absl::StripAsciiWhitespace(line.substr(0, std::min(line.find(" #"), line.find(" ;"))));
    if (line.empty() || line.front() == '#' || line.front() == ';') continue;
    if (line.front() == '[') {
      std::string name(line.substr(1, line.find(']') - 1));
      absl::RemoveExtraAsciiWhitespace(&name);
      is_inside = name == section;
      parent.clear();
      continue;
    }
    const size_t equals = line.find('=');
    if (!is_inside || equals == absl::string_view::npos) continue;
    const std::string name = absl::AsciiStrToLower(absl::StripAsciiWhitespace(line.substr(0, equals)));
    const absl::string_view value = absl::StripAsciiWhitespace(line.substr(equals + 1));
    if (indent <= parent_indent) parent.clear();
    if (!value.empty()) {
      fields[parent + name] = std::string(value);
    } else if (parent.empty()) {
      parent = name + ".";
      parent_indent = indent;
    }
  }
  return fields;
}

}  // namespace keel::server::archive::s3
