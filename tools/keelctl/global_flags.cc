#include "tools/keelctl/global_flags.h"

#include <CLI/CLI.hpp>
#include <cstdint>
#include <cstdlib>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "tools/keelctl/duration_flag.h"

namespace keel::ctl {
namespace {

constexpr const char* kTlsFiles[] = {"cert", "key", "cacert"};

std::string VariableName(const std::string& flag) {
  return absl::AsciiStrToUpper(absl::StrReplaceAll(flag, {{"-", "_"}}));
}

std::string AsTyped(const std::string& flag) {
  for (const char* prefix : {"KEELCTL_", "ETCDCTL_"}) {
    const char* const set = std::getenv(absl::StrCat(prefix, VariableName(flag)).c_str());
    if (set != nullptr && *set != '\0') return set;
  }
  return "";
}

Outcome ReadDuration(const std::string& flag, const std::string& text, absl::Duration* out) {
  if (!ReadDurationFlag(text, out) || *out <= absl::ZeroDuration()) {
    return {kExitError,
            absl::StrCat("invalid argument \"", text, "\" for --", flag, ": write a duration such as 5s or 300ms")};
  }
  return Outcome::Ok();
}

// Leaves `out` as it is for no text and for 0.
Outcome ReadRequestLimit(const std::string& text, size_t* out) {
  int32_t bytes = 0;
  if (!text.empty() && (!absl::SimpleAtoi(text, &bytes) || bytes < 0)) {
    return Outcome::BadArguments(
        absl::StrCat("--max-request-bytes: '", text, "' is not a number of bytes from 0 to ", INT32_MAX));
  }
  if (bytes > 0) *out = static_cast<size_t>(bytes);
  return Outcome::Ok();
}

CLI::Option* AddText(CLI::App& app, const std::string& names, const std::string& flag, std::string& value,
                     const std::string& help, const std::string& type = "TEXT") {
  if (std::string set = FromEnvironment(flag); !set.empty()) value = set;
  CLI::Option* option = app.add_option(names, value, help)->take_last()->type_name(type);
  if (!value.empty()) option->capture_default_str();
  return option;
}

// What a person means by the value of a switch; nullopt: nothing that is known.
std::optional<bool> ReadSwitch(const std::string& text) {
  const std::string lower = absl::AsciiStrToLower(text);
  for (const char* yes : {"true", "t", "1", "yes", "y", "on"}) {
    if (lower == yes) return true;
  }
  for (const char* no : {"false", "f", "0", "no", "n", "off"}) {
    if (lower == no) return false;
  }
  return std::nullopt;
}

}  // namespace

std::string FromEnvironment(const std::string& flag) {
  for (const char* prefix : {"KEELCTL_", "ETCDCTL_"}) {
    const char* set = std::getenv(absl::StrCat(prefix, VariableName(flag)).c_str());
    absl::string_view value = absl::StripAsciiWhitespace(absl::NullSafeStringView(set));
    // `docker --env-file` and systemd's older releases leave the quotes of the file around the value.
    if (value.size() > 1 && value.front() == value.back() && (value.front() == '"' || value.front() == '\'')) {
      value = value.substr(1, value.size() - 2);
    }
    if (!value.empty()) return std::string(value);
  }
  return "";
}

ClientOptions GlobalFlags::client_options() const {
  return {.endpoints = endpoints,
          .timeout = command_timeout,
          .dial_timeout = dial_timeout,
          .keepalive_time = keepalive_time,
          .keepalive_timeout = keepalive_timeout,
          .send_bytes_max = request_bytes_max,
          .tls = tls,
          .user = user,
          .password = password,
          .token = token,
          .read_from = read_from,
          .min_revision = min_revision,
          .zone = zone};
}

std::string EndpointsAdvice(const GlobalFlags& flags, const std::string& error) {
  if (flags.endpoints_given) return "";  // Perhaps as a list without any.
  const std::string nobody = absl::StrCat("endpoint ", flags.endpoints.front(), ": connection refused");
  return !absl::StrContains(error, nobody) ? "" : "; start keeld there, or name the members with --endpoints";
}

std::optional<TlsOptions> RawTlsFlags::options() const {
  TlsOptions options{.ca_file = cacert, .cert_file = cert, .key_file = key, .skip_verify = insecure_skip_tls_verify};
  if (!wanted()) return std::nullopt;
  return options;
}

std::string RawTlsFlags::WithScheme(const std::string& endpoint) const {
  if (!wanted() || absl::StrContains(endpoint, "://")) return endpoint;
  return absl::StrCat("https://", endpoint);
}

std::vector<std::string> RawTlsFlags::Endpoints(const std::string& list) const {
  std::vector<std::string> endpoints;
  for (const absl::string_view endpoint : absl::StrSplit(list, ',', absl::SkipWhitespace())) {
    endpoints.push_back(WithScheme(std::string(absl::StripAsciiWhitespace(endpoint))));
  }
  return endpoints;
}

void RawFlags::AddSwitch(CLI::App& app, const std::string& flag, bool& value, const std::string& help) {
  if (const std::string set = FromEnvironment(flag); !set.empty()) {
    const std::optional<bool> read = ReadSwitch(set);
    if (!read) bad_switches_.push_back(absl::StrCat(VariableName(flag), "=", set));
    value = read.value_or(value);
  }
  app.add_flag("--" + flag, value, help);
}

void RawFlags::AddTo(CLI::App& app, bool base64) {
  app_ = &app;
  base64_ = base64;
  AddText(app, "--endpoints", "endpoints", endpoints_, "where the members answer, comma-separated", "LIST");
  AddText(app, "--context", "context", context_, "the saved context to use in place of the current one", "NAME");
  AddText(app, "--discovery-srv", "discovery-srv", discovery_srv_, "take the endpoints from SRV records", "DOMAIN");
  AddText(app, "--discovery-srv-name", "discovery-srv-name", discovery_srv_name_, "suffix of the SRV service");
  AddText(app, "-w,--write-out", "write-out", write_out_, "simple, json, fields, protobuf or table", "FORMAT");
  AddSwitch(app, "base64", base64_, "JSON with all keys and values in base64, as etcdctl prints it");
  AddSwitch(app, "hex", hex_, "print keys, values and ids in hexadecimal");
  AddText(app, "--command-timeout", "command-timeout", command_timeout_, "limit of one command", "DURATION");
  AddText(app, "--dial-timeout", "dial-timeout", dial_timeout_, "limit of one attempt to connect", "DURATION");
  AddText(app, "--keepalive-time", "keepalive-time", keepalive_time_, "ping a connection quiet for so long",
          "DURATION");
  AddText(app, "--keepalive-timeout", "keepalive-timeout", keepalive_timeout_,
          "give a connection up when the ping is not answered in this time", "DURATION");
  AddText(app, "--max-request-bytes", "max-request-bytes", max_request_bytes_,
          "largest request that is sent; 0 is the default, 2 MiB", "NUMBER");
  AddText(app, "--read-from", "read-from", read_from_, "endpoints for reads and watches: any, nearest or observers",
          "WHICH");
  AddText(app, "--min-revision", "min-revision", min_revision_, "reads and watches show no older revision", "NUMBER");
  AddText(app, "--zone", "zone", zone_, "reads and watches prefer the members of this zone", "NAME");
  AddText(app, "--certs-dir", "certs-dir", certs_dir_, "has ca.crt, and a pair named USER, client, root or tls", "DIR");
  AddText(app, "--cacert", "cacert", tls_.cacert, "the CA bundle that servers are checked with", "FILE");
  AddText(app, "--cert", "cert", tls_.cert, "this client's certificate", "FILE");
  AddText(app, "--key", "key", tls_.key, "the key of --cert", "FILE");
  // The help page must not show what the environment has set.
  AddText(app, "--user", "user", user_, "log in as NAME or NAME:PASSWORD; a missing password is asked for", "NAME")
      ->default_str("");
  AddText(app, "--password", "password", password_, "the password of --user")->default_str("");
  AddText(app, "--password-file", "password-file", password_file_, "a file with the password of --user", "FILE");
  AddText(app, "--auth-jwt-token", "auth-jwt-token", token_, "a token in place of --user", "TOKEN")->default_str("");
  AddSwitch(app, "insecure-transport", tls_.insecure_transport, "no TLS for endpoints without a scheme (the default)");
  AddSwitch(app, "insecure-skip-tls-verify", tls_.insecure_skip_tls_verify,
            "trust any server certificate; for tests only");
  AddSwitch(app, "debug", debug_, "print the flags in force to stderr");
}

Outcome RawFlags::Resolve(GlobalFlags* flags) {
  if (const absl::Status expanded = ExpandConnection(flags); !expanded.ok()) return Outcome::Of(expanded);
  for (const char* name : kTlsFiles) {
    const CLI::Option* option = app_->get_option(absl::StrCat("--", name));
    if (option->count() > 0 && option->as<std::string>().empty()) {
      return Outcome::BadArguments(absl::StrCat("empty string is passed to --", name, " option"));
    }
  }
  if (tls_.cert.empty() != tls_.key.empty()) {
    return Outcome::BadArguments("--cert and --key belong together: give both or neither");
  }
  if (!bad_switches_.empty()) {
    return {kExitError, absl::StrCat("the environment's ", bad_switches_.front(), " is neither true nor false")};
  }
  flags->endpoints = tls_.Endpoints(endpoints_);
  if (flags->endpoints.empty()) return Outcome::BadArguments("--endpoints: no endpoint given");
  flags->tls = tls_.options();
  flags->user = user_;
  // --user NAME:PASSWORD overrules a password in the environment.
  const bool is_complete = app_->count("--user") > 0 && absl::StrContains(user_, ":") && app_->count("--password") == 0;
  const bool is_from_file = !flags->password.empty();
  if (!is_from_file) flags->password = is_complete ? "" : password_;
  const std::pair unwrapped(flags->user, flags->password);
  if (app_->count("--user") == 0 && absl::StrContains(user_, ":")) flags->user = AsTyped("user");
  if (app_->count("--password") == 0 && !flags->password.empty() && !is_from_file) flags->password = AsTyped("password");
  if (std::pair(flags->user, flags->password) != unwrapped) flags->unwrapped_login = unwrapped;
  flags->token = token_;
  flags->zone = zone_;
  flags->hex = hex_;
  flags->base64 = base64_;
  flags->debug = debug_;
  constexpr struct {
    const char* name;
    Format format;
  } kFormats[] = {{"simple", Format::kSimple},
                  {"json", Format::kJson},
                  {"fields", Format::kFields},
                  {"protobuf", Format::kProtobuf},
                  {"table", Format::kTable}};
  bool known = false;
  for (const auto& [name, format] : kFormats) {
    if (write_out_ != name) continue;
    flags->format = format;
    known = true;
  }
  if (!known) {
    return {kExitBadFeature,
            absl::StrCat("unsupported output format '", write_out_, "'; use simple, json, fields, protobuf or table")};
  }
  for (const auto& [name, text, out] :
       {std::tuple("dial-timeout", &dial_timeout_, &flags->dial_timeout),
        std::tuple("command-timeout", &command_timeout_, &flags->command_timeout),
        std::tuple("keepalive-time", &keepalive_time_, &flags->keepalive_time),
        std::tuple("keepalive-timeout", &keepalive_timeout_, &flags->keepalive_timeout)}) {
    if (Outcome bad = ReadDuration(name, *text, out); bad.code != kExitOk) return bad;
  }
  if (read_from_ != "any" && read_from_ != "nearest" && read_from_ != "observers") {
    return Outcome::BadArguments(absl::StrCat("--read-from: '", read_from_, "' is not any, nearest or observers"));
  }
  if (read_from_ != "any") flags->read_from = read_from_ == "nearest" ? ReadFrom::kNearest : ReadFrom::kObservers;
  if (!min_revision_.empty() && (!absl::SimpleAtoi(min_revision_, &flags->min_revision) || flags->min_revision < 0)) {
    return Outcome::BadArguments(absl::StrCat("--min-revision: '", min_revision_, "' is no revision"));
  }
  if (Outcome bad = ReadRequestLimit(max_request_bytes_, &flags->request_bytes_max); bad.code != kExitOk) return bad;
  flags->command_timeout_given =
      app_->get_option("--command-timeout")->count() > 0 || !FromEnvironment("command-timeout").empty();
  return Outcome::Ok();
}

std::string RawFlags::Describe() const {
  std::string text;
  const auto line = [&](const std::string& flag, const std::string& value) {
    absl::StrAppend(&text, "KEELCTL_", VariableName(flag), "=", value, "\n");
  };
  line("endpoints", endpoints_);
  line("write-out", write_out_);
  line("base64", base64_ ? "true" : "false");
  line("hex", hex_ ? "true" : "false");
  line("command-timeout", command_timeout_);
  line("dial-timeout", dial_timeout_);
  line("keepalive-time", keepalive_time_);
  line("keepalive-timeout", keepalive_timeout_);
  if (!max_request_bytes_.empty()) line("max-request-bytes", max_request_bytes_);
  if (read_from_ != "any") line("read-from", read_from_);
  if (!min_revision_.empty()) line("min-revision", min_revision_);
  line("cacert", tls_.cacert);
  line("cert", tls_.cert);
  line("key", tls_.key);
  if (!user_.empty()) line("user", user_.substr(0, user_.find(':')));
  line("insecure-transport", tls_.insecure_transport ? "true" : "false");
  line("insecure-skip-tls-verify", tls_.insecure_skip_tls_verify ? "true" : "false");
  return text;
}

}  // namespace keel::ctl
