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
#include "server/upkeep/archive/s3/partitions.h"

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

// The two files share a profile's settings, but its keys and their token come from only one.
struct Profile {
  Fields in_credentials;
  Fields in_config;
  Fields merged;
};

// A section inherits from [DEFAULT], as in every file that Python's configparser reads.
Fields SectionWithDefaults(const std::string& text, const std::string& section) {
  Fields fields = ParseSection(text, section);
  if (!fields.empty()) fields.merge(ParseSection(text, "DEFAULT"));
  return fields;
}

absl::StatusOr<Profile> ReadProfile(const Variables& variable) {
  KEEL_ASSIGN_OR_RETURN(const auto keys, ReadSharedFile(variable, "AWS_SHARED_CREDENTIALS_FILE", "~/.aws/credentials"));
  KEEL_ASSIGN_OR_RETURN(const auto config, ReadSharedFile(variable, "AWS_CONFIG_FILE", "~/.aws/config"));
  const char* const chooser = variable("AWS_DEFAULT_PROFILE").empty() ? "AWS_PROFILE" : "AWS_DEFAULT_PROFILE";
  const std::string name = FirstOf({variable(chooser), "default"});
  Profile profile{SectionWithDefaults(keys, name), SectionWithDefaults(config, "profile " + name)};
  for (const Fields* file : {&profile.in_credentials, &profile.in_config})
    profile.merged.insert(file->begin(), file->end());
  if (name != "default" && profile.merged.empty()) {
    return absl::FailedPreconditionError(
        absl::StrCat(chooser, " is '", name, "', but neither the credentials file nor the config file has it"));
  }
  profile.merged.merge(ParseSection(config, "services " + profile.merged["services"]));
  return profile;
}

Credentials KeysIn(Fields section) {
  return {section["aws_access_key_id"], section["aws_secret_access_key"],
          FirstOf({section["aws_security_token"], section["aws_session_token"]})};
}

absl::Status UnsupportedSource(const char* setting) {
  return absl::FailedPreconditionError(
      absl::StrCat("the profile uses ", setting,
                   ", which is not supported; use another profile with `credential_process = aws configure "
                   "export-credentials --profile NAME`"));
}

// Takes the first source in botocore's order. One that is not supported is an error, because the next would be
// somebody else's identity.
absl::Status ChooseCredentials(const Variables& variable, const Profile& files, Settings* settings) {
  Fields profile = files.merged;
  Credentials& keys = settings->credentials;
  WebIdentity& web = settings->web_identity;
  const std::string token_file = FirstOf({variable("AWS_WEB_IDENTITY_TOKEN_FILE"), profile["web_identity_token_file"]});
  if (const std::string id = FirstOf({variable("AWS_ACCESS_KEY_ID")}); !id.empty()) {
    keys = {id, FirstOf({variable("AWS_SECRET_ACCESS_KEY")}),
            FirstOf({variable("AWS_SECURITY_TOKEN"), variable("AWS_SESSION_TOKEN")})};
  } else if (profile.contains("role_arn") && profile["web_identity_token_file"].empty()) {
    return UnsupportedSource("role_arn");
  } else if (!token_file.empty()) {
    web = {token_file, FirstOf({variable("AWS_ROLE_ARN"), profile["role_arn"]}),
           FirstOf({variable("AWS_ROLE_SESSION_NAME"), profile["role_session_name"], "keel"})};
  } else if (profile.contains("sso_role_name") || profile.contains("sso_account_id")) {
    return UnsupportedSource(profile.contains("sso_session") ? "sso_session" : "sso_start_url");
  } else if (files.in_credentials.contains("aws_access_key_id")) {
    keys = KeysIn(files.in_credentials);
  } else if (profile.contains("login_session")) {
    return UnsupportedSource("login_session");
  } else if (profile.contains("credential_process")) {
    settings->credential_process = profile["credential_process"];
    return absl::OkStatus();
  } else {
    keys = KeysIn(files.in_config);
  }
  if (!web.role.empty() || (!keys.access_key.empty() && !keys.secret_key.empty())) return absl::OkStatus();
  return absl::FailedPreconditionError(
      "the credentials for S3 are missing or incomplete; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or "
      "AWS_WEB_IDENTITY_TOKEN_FILE and AWS_ROLE_ARN, or AWS_SHARED_CREDENTIALS_FILE (instance roles are not "
      "supported)");
}

absl::StatusOr<Fields> EncryptionHeaders(const Variables& variable, Fields& profile) {
  const std::string key = FirstOf({variable("AWS_SSE_KMS_KEY_ID"), profile["s3.sse_kms_key_id"]});
  const std::string kind = FirstOf(
      {variable("AWS_SERVER_SIDE_ENCRYPTION"), profile["s3.server_side_encryption"], key.empty() ? "" : "aws:kms"});
  if (kind.empty()) return Fields();
  if (kind != "aws:kms" && kind != "aws:kms:dsse" && (kind != "AES256" || !key.empty())) {
    return absl::FailedPreconditionError(
        absl::StrCat("AWS_SERVER_SIDE_ENCRYPTION is '", kind,
                     "'; it must be aws:kms, aws:kms:dsse or, without AWS_SSE_KMS_KEY_ID, AES256"));
  }
  if (!std::ranges::all_of(key, absl::ascii_isgraph))
    return absl::FailedPreconditionError("AWS_SSE_KMS_KEY_ID has a space or a control character");
  Fields headers = {{"x-amz-server-side-encryption", kind}};
  if (!key.empty()) headers["x-amz-server-side-encryption-aws-kms-key-id"] = key;
  return headers;
}

// Returns the name in a line such as [profile "my team"], without the quotes.
std::string SectionName(absl::string_view line) {
  std::string name(line.substr(1, line.rfind(']') - 1));
  absl::RemoveExtraAsciiWhitespace(&name);
  const size_t word = name.find(' ') + 1;
  if (word > 0 && word + 1 < name.size() && name[word] == name.back() && (name.back() == '"' || name.back() == '\''))
    name.erase(word, 1).pop_back();
  return name;
}

absl::Status ChooseEndpoints(const Variables& variable, Fields& profile, Settings* settings) {
  const auto is_on = [&](const char* name, const char* setting) {
    return absl::EqualsIgnoreCase(FirstOf({variable(name), profile[setting]}), "true");
  };
  const auto custom = [&](const char* own_variable, const char* own_setting) {
    if (is_on("AWS_IGNORE_CONFIGURED_ENDPOINT_URLS", "ignore_configured_endpoint_urls")) return std::string();
    return FirstOf(
        {variable(own_variable), variable("AWS_ENDPOINT_URL"), profile[own_setting], profile["endpoint_url"]});
  };
  AmazonRegion amazon{settings->region, is_on("AWS_USE_FIPS_ENDPOINT", "use_fips_endpoint"),
                      is_on("AWS_USE_DUALSTACK_ENDPOINT", "use_dualstack_endpoint")};
  KEEL_ASSIGN_OR_RETURN(
      settings->sts, ParseServiceUrl(FirstOf({custom("AWS_ENDPOINT_URL_STS", "sts.endpoint_url"), amazon.StsUrl()})));
  const std::string custom_s3 = custom("AWS_ENDPOINT_URL_S3", "s3.endpoint_url");
  if (custom_s3.empty() && amazon.uses_fips && amazon.name.starts_with("cn-"))
    return absl::FailedPreconditionError(amazon.name + " has no FIPS endpoint; unset AWS_USE_FIPS_ENDPOINT");
  amazon.is_dual_stack |= absl::EqualsIgnoreCase(profile["s3.use_dualstack_endpoint"], "true");
  KEEL_ASSIGN_OR_RETURN(settings->s3, ParseServiceUrl(FirstOf({custom_s3, amazon.S3Url()})));
  const std::string& style = profile["s3.addressing_style"];
  settings->is_path_style = style == "path" || (style != "virtual" && !custom_s3.empty());
  return absl::OkStatus();
}

bool IsHostLabel(const std::string& text) {
  return text.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-") == std::string::npos;
}

}  // namespace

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
  KEEL_ASSIGN_OR_RETURN(const Profile files, ReadProfile(variable));
  Fields profile = files.merged;
  Settings settings;
  settings.region = FirstOf({variable("AWS_REGION"), variable("AWS_DEFAULT_REGION"), profile["region"], "us-east-1"});
  if (!std::all_of(settings.region.begin(), settings.region.end(),
                   [](char c) { return absl::ascii_isalnum(c) || c == '-' || c == '_'; })) {
    return absl::FailedPreconditionError(absl::StrCat("'", settings.region, "' is no region; check AWS_REGION"));
  }
  KEEL_RETURN_IF_ERROR(ChooseEndpoints(variable, profile, &settings));
  KEEL_ASSIGN_OR_RETURN(settings.encryption, EncryptionHeaders(variable, profile));
  settings.ca_file = FirstOf({variable("AWS_CA_BUNDLE"), profile["ca_bundle"]});
  const std::string attempts = FirstOf({variable("AWS_MAX_ATTEMPTS"), profile["max_attempts"]});
  if (!attempts.empty() && (!absl::SimpleAtoi(attempts, &settings.attempts) || settings.attempts < 1)) {
    return absl::FailedPreconditionError(absl::StrCat("AWS_MAX_ATTEMPTS is '", attempts, "'; it must be 1 or more"));
  }
  KEEL_RETURN_IF_ERROR(ChooseCredentials(variable, files, &settings));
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
      const std::string name = SectionName(line);
      is_inside = name == section || (name == "default" && section == "profile default");
      // The sections [default] and [profile default] name one profile, and the later one replaces the earlier.
      if (is_inside && fields[""] != name) fields = {{"", name}};
      parent.clear();
      continue;
    }
    const size_t equals = line.find_first_of("=:");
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
