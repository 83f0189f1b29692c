#include "tools/keelctl/service/health_check.h"

#include <curl/curl.h>
#include <fcntl.h>
#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <cstring>
#include <memory>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/clock.h"
#include "base/status_macros.h"
#include "base/url.h"
#include "server/layers/discovery/checks/probe.h"
#include "tools/keelctl/child_command.h"

namespace keel::ctl {
namespace {

constexpr size_t kCheckOutputBytesMax = 400;
constexpr int kOutputReadsMax = 256;  // The timeout is checked after this many reads.
constexpr size_t kCommandOutputBytesMax = 4096;

int IsCheckCancelled(void* cancel, curl_off_t, curl_off_t, curl_off_t, curl_off_t) {
  return static_cast<const std::stop_token*>(cancel)->stop_requested() ? 1 : 0;
}

absl::Status CheckFailed(const std::string& why, const std::string& output = "") {
  const absl::string_view text = absl::StripAsciiWhitespace(output);
  return absl::UnavailableError(text.empty() ? why : absl::StrCat(why, ": ", text));
}

absl::Status CheckTimedOut(const CheckLimits& limits) {
  return CheckFailed(absl::StrCat("no answer within ", absl::FormatDuration(limits.timeout)));
}

// Runs an HTTP, gRPC or TCP check.
absl::Status CheckOverNetwork(const HealthCheck& check, const CheckLimits& limits, const std::stop_token& cancel) {
  using server::Probe;
  const bool is_tcp = check.kind == HealthCheck::Kind::kTcp;
  Probe probe({.kind = is_tcp                                   ? Probe::Kind::kTcp
                       : check.kind == HealthCheck::Kind::kGrpc ? Probe::Kind::kGrpc
                                                                : Probe::Kind::kHttp,
               .url = check.url,
               .grpc_service = check.grpc_service,
               .timeout = limits.timeout,
               .ca_file = limits.ca_file,
               .skips_verify = limits.skip_verify,
               .user_agent = "keelctl-health-check",
               .body_bytes_max = kCheckOutputBytesMax});
  curl_easy_setopt(probe.handle(), CURLOPT_XFERINFOFUNCTION, IsCheckCancelled);
  curl_easy_setopt(probe.handle(), CURLOPT_XFERINFODATA, &cancel);
  curl_easy_setopt(probe.handle(), CURLOPT_NOPROGRESS, 0L);
  const Probe::Outcome outcome = probe.Finish(curl_easy_perform(probe.handle()));
  if (!outcome.failure.empty()) return CheckFailed(outcome.failure);
  if (is_tcp || (outcome.http_status >= 200 && outcome.http_status < 400)) return absl::OkStatus();
  return CheckFailed(absl::StrCat("HTTP status ", outcome.http_status), outcome.body);
}

absl::Status CheckByCommand(const HealthCheck& check, const CheckLimits& limits, const std::stop_token& cancel) {
  std::string output;
  const auto end = RunCheckCommand({"sh", "-c", check.text}, limits.timeout, cancel, &output);
  KEEL_RETURN_IF_ERROR(end.status());
  output.resize(std::min(output.size(), kCheckOutputBytesMax));
  if (!end->by_itself) return CheckTimedOut(limits);
  if (end->signal != 0) return CheckFailed(absl::StrCat("ended by signal ", end->signal), output);
  return end->exit_code == 0 ? absl::OkStatus() : CheckFailed(absl::StrCat("exit status ", end->exit_code), output);
}

// Returns the URL without its user and password, because the text is published in the service catalog.
std::string WithoutLogin(std::string url) {
  const size_t host = url.find("://") + 3;
  const size_t at = url.rfind('@', url.find('/', host));
  if (at != std::string::npos && at >= host) url.erase(host, at + 1 - host);
  return url.substr(0, url.find('?'));
}

}  // namespace

absl::StatusOr<HealthCheck> ParseCheckUrl(const std::string& text) {
  absl::Status invalid = absl::InvalidArgumentError(
      absl::StrCat("--check: '", text,
                   "' is not http://HOST[:PORT]/PATH, https://..., tcp://HOST:PORT, grpc://HOST:PORT[/SERVICE] or "
                   "grpcs://...; for a command, use --check-command"));
  const size_t scheme_end = text.find("://");
  if (scheme_end == std::string::npos) return invalid;
  const std::string scheme = absl::AsciiStrToLower(text.substr(0, scheme_end));
  if (scheme == "http" || scheme == "https") {
    if (server::HostOfUrl(text).empty()) return invalid;
    return HealthCheck{.kind = HealthCheck::Kind::kHttp, .text = text, .url = text};
  }
  const std::string rest = text.substr(scheme_end + 3);
  const size_t slash = std::min(rest.find('/'), rest.size());
  const std::string target = rest.substr(0, slash);
  const std::string path = rest.substr(std::min(slash + 1, rest.size()));
  if (!ParseUrl("http://" + target).ok()) return invalid;
  if (scheme == "tcp" && path.empty())
    return HealthCheck{.kind = HealthCheck::Kind::kTcp, .text = text, .url = "http://" + target};
  if (scheme != "grpc" && scheme != "grpcs") return invalid;
  return HealthCheck{.kind = HealthCheck::Kind::kGrpc,
                     .text = text,
                     .url = absl::StrCat(scheme == "grpc" ? "http://" : "https://", target),
                     .grpc_service = path};
}

absl::StatusOr<CommandEnd> RunCheckCommand(const std::vector<std::string>& argv, absl::Duration timeout,
                                           const std::stop_token& cancel, std::string* output) {
  int ends[2];
  if (pipe2(ends, O_CLOEXEC) != 0) return CheckFailed("pipe", strerror(errno));
  fcntl(ends[0], F_SETFL, O_NONBLOCK);
  const auto read_output = [&] {
    char buffer[65536];
    // A command with much output would otherwise wait at a full pipe for most of its time.
    pollfd more{.fd = ends[0], .events = POLLIN};
    for (int reads = 0; reads < kOutputReadsMax; ++reads) {
      const ssize_t size = read(ends[0], buffer, sizeof buffer);
      if (size <= 0) break;
      output->append(buffer, std::min(static_cast<size_t>(size), kCommandOutputBytesMax - output->size()));
      if (output->size() == kCommandOutputBytesMax) poll(&more, 1, /*timeout=*/1);
    }
  };
  const absl::Time deadline = Clock::Real().Now() + timeout;
  bool has_exited = false;
  auto end = RunChildCommand(
      argv, {},
      [&] {
        read_output();
        return has_exited || cancel.stop_requested() || Clock::Real().Now() >= deadline ? Verdict::kKill
                                                                                        : Verdict::kRun;
      },
      absl::ZeroDuration(), {.is_detached = true, .output_fd = ends[1], .on_exit = [&] { has_exited = true; }});
  read_output();
  close(ends[0]);
  close(ends[1]);
  return end;
}

absl::Status RunHealthCheck(const HealthCheck& check, const CheckLimits& limits, const std::stop_token& cancel) {
  const bool is_command = check.kind == HealthCheck::Kind::kCommand;
  absl::Status status = is_command ? CheckByCommand(check, limits, cancel) : CheckOverNetwork(check, limits, cancel);
  if (status.ok()) return status;
  // Names the check without its arguments or login, which may be secret.
  const std::string name = is_command ? check.text.substr(0, check.text.find_first_of(" =")) : WithoutLogin(check.text);
  return absl::UnavailableError(absl::StrCat(name, ": ", status.message()));
}

}  // namespace keel::ctl
