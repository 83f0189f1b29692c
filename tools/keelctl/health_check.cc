#include "tools/keelctl/health_check.h"

#include <curl/curl.h>
#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cstring>
#include <memory>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "base/clock.h"
#include "base/status_macros.h"
#include "base/url.h"
#include "proto/health.pb.h"
#include "tools/keelctl/child_command.h"

namespace keel::ctl {
namespace {

constexpr size_t kCheckOutputBytesMax = 400;
constexpr size_t kGrpcFrameHeaderBytes = 5;

struct CheckAnswer {
  std::string body;  // The first bytes of the response.
  std::string grpc_status;
};

void KeepBeginning(const char* data, size_t size, std::string* kept) {
  kept->append(data, std::min(size, kCheckOutputBytesMax - kept->size()));
}

size_t TakeCheckBody(char* data, size_t size, size_t count, void* answer) {
  KeepBeginning(data, size * count, &static_cast<CheckAnswer*>(answer)->body);
  return size * count;
}

size_t TakeCheckHeader(char* data, size_t size, size_t count, void* answer) {
  absl::string_view line(data, size * count);
  if (absl::ConsumePrefix(&line, "grpc-status:")) {
    static_cast<CheckAnswer*>(answer)->grpc_status = std::string(absl::StripAsciiWhitespace(line));
  }
  return size * count;
}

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

std::string GrpcHealthRequest(const std::string& service) {
  grpc::health::v1::HealthCheckRequest request;
  request.set_service(service);
  const std::string message = request.SerializeAsString();
  std::string frame(1, '\0');
  for (int shift = 24; shift >= 0; shift -= 8) frame.push_back(static_cast<char>(message.size() >> shift));
  return frame + message;
}

absl::Status JudgeGrpcAnswer(const CheckAnswer& answer) {
  using Response = grpc::health::v1::HealthCheckResponse;
  if (answer.grpc_status == "5") return CheckFailed("the server does not know the service");
  if (answer.grpc_status == "12") return CheckFailed("the server does not implement grpc.health.v1.Health");
  if (!answer.grpc_status.empty() && answer.grpc_status != "0") return CheckFailed("gRPC status " + answer.grpc_status);
  Response response;
  if (answer.body.size() < kGrpcFrameHeaderBytes ||
      !response.ParseFromString(answer.body.substr(kGrpcFrameHeaderBytes))) {
    return CheckFailed("the answer is not gRPC");
  }
  if (response.status() == Response::SERVING) return absl::OkStatus();
  return CheckFailed("not serving", Response::ServingStatus_Name(response.status()));
}

// Runs an HTTP, gRPC or TCP check with libcurl. A gRPC check is one HTTP/2 POST, and a TCP check only connects.
absl::Status CheckOverNetwork(const HealthCheck& check, const CheckLimits& limits, const std::stop_token& cancel) {
  static const CURLcode initialised = curl_global_init(CURL_GLOBAL_DEFAULT);
  const std::unique_ptr<curl_slist, void (*)(curl_slist*)> grpc_headers(
      curl_slist_append(curl_slist_append(nullptr, "content-type: application/grpc"), "te: trailers"),
      curl_slist_free_all);
  const std::string grpc_request = GrpcHealthRequest(check.grpc_service);
  CheckAnswer answer;
  const std::unique_ptr<CURL, void (*)(CURL*)> handle(curl_easy_init(), curl_easy_cleanup);
  CURL* const curl = handle.get();
  if (initialised != CURLE_OK || curl == nullptr) return absl::InternalError("libcurl cannot be used");
  curl_easy_setopt(curl, CURLOPT_URL, check.url.c_str());
  curl_easy_setopt(curl, CURLOPT_PROXY, "");
  curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);
  curl_easy_setopt(curl, CURLOPT_USERAGENT, "keelctl-health-check");
  curl_easy_setopt(curl, CURLOPT_TIMEOUT_MS, static_cast<long>(absl::ToInt64Milliseconds(limits.timeout)));
  curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, TakeCheckBody);
  curl_easy_setopt(curl, CURLOPT_WRITEDATA, &answer);
  curl_easy_setopt(curl, CURLOPT_HEADERFUNCTION, TakeCheckHeader);
  curl_easy_setopt(curl, CURLOPT_HEADERDATA, &answer);
  curl_easy_setopt(curl, CURLOPT_XFERINFOFUNCTION, IsCheckCancelled);
  curl_easy_setopt(curl, CURLOPT_XFERINFODATA, &cancel);
  curl_easy_setopt(curl, CURLOPT_NOPROGRESS, 0L);
  if (!limits.ca_file.empty()) curl_easy_setopt(curl, CURLOPT_CAINFO, limits.ca_file.c_str());
  curl_easy_setopt(curl, CURLOPT_SSL_VERIFYPEER, limits.skip_verify ? 0L : 1L);
  curl_easy_setopt(curl, CURLOPT_SSL_VERIFYHOST, limits.skip_verify ? 0L : 2L);
  if (check.kind == HealthCheck::Kind::kTcp) curl_easy_setopt(curl, CURLOPT_CONNECT_ONLY, 1L);
  if (check.kind == HealthCheck::Kind::kGrpc) {
    curl_easy_setopt(curl, CURLOPT_HTTP_VERSION, static_cast<long>(CURL_HTTP_VERSION_2_PRIOR_KNOWLEDGE));
    curl_easy_setopt(curl, CURLOPT_HTTPHEADER, grpc_headers.get());
    curl_easy_setopt(curl, CURLOPT_POSTFIELDSIZE, static_cast<long>(grpc_request.size()));
    curl_easy_setopt(curl, CURLOPT_POSTFIELDS, grpc_request.data());
  }
  const CURLcode code = curl_easy_perform(curl);
  if (code == CURLE_OPERATION_TIMEDOUT) return CheckTimedOut(limits);
  if (code != CURLE_OK && answer.grpc_status.empty()) {
    // Reports a fixed error text. libcurl's detailed text includes the elapsed time, so every failed check would
    // rewrite the instance's catalog record.
    long error = 0;
    curl_easy_getinfo(curl, CURLINFO_OS_ERRNO, &error);
    return CheckFailed(error != 0 ? strerror(static_cast<int>(error)) : curl_easy_strerror(code));
  }
  if (check.kind == HealthCheck::Kind::kTcp) return absl::OkStatus();
  long status = 0;
  curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &status);
  if (status < 200 || status >= 400) return CheckFailed(absl::StrCat("HTTP status ", status), answer.body);
  return check.kind == HealthCheck::Kind::kGrpc ? JudgeGrpcAnswer(answer) : absl::OkStatus();
}

absl::Status CheckByCommand(const HealthCheck& check, const CheckLimits& limits, const std::stop_token& cancel) {
  int ends[2];
  if (pipe2(ends, O_CLOEXEC) != 0) return CheckFailed("pipe", strerror(errno));
  fcntl(ends[0], F_SETFL, O_NONBLOCK);
  std::string output;
  const auto read_output = [&] {
    char buffer[65536];
    const ssize_t size = read(ends[0], buffer, sizeof buffer);
    if (size > 0) KeepBeginning(buffer, static_cast<size_t>(size), &output);
  };
  const absl::Time deadline = Clock::Real().Now() + limits.timeout;
  bool has_exited = false;
  const auto end = RunChildCommand(
      {"sh", "-c", check.text}, {},
      [&] {
        read_output();
        return has_exited || cancel.stop_requested() || Clock::Real().Now() >= deadline ? Verdict::kKill
                                                                                        : Verdict::kRun;
      },
      absl::ZeroDuration(), {.is_detached = true, .output_fd = ends[1], .on_exit = [&] { has_exited = true; }});
  read_output();
  close(ends[0]);
  close(ends[1]);
  KEEL_RETURN_IF_ERROR(end.status());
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
  const absl::Status invalid = absl::InvalidArgumentError(
      absl::StrCat("--check: '", text,
                   "' is not http://HOST[:PORT]/PATH, https://..., tcp://HOST:PORT, grpc://HOST:PORT[/SERVICE] or "
                   "grpcs://...; for a command, use --check-command"));
  const size_t scheme_end = text.find("://");
  if (scheme_end == std::string::npos) return invalid;
  const std::string scheme = absl::AsciiStrToLower(text.substr(0, scheme_end));
  if (scheme == "http" || scheme == "https") {
    const std::unique_ptr<CURLU, void (*)(CURLU*)> url(curl_url(), curl_url_cleanup);
    if (curl_url_set(url.get(), CURLUPART_URL, text.c_str(), 0) != CURLUE_OK) return invalid;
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
  return HealthCheck{
      .kind = HealthCheck::Kind::kGrpc,
      .text = text,
      .url = absl::StrCat(scheme == "grpc" ? "http://" : "https://", target, "/grpc.health.v1.Health/Check"),
      .grpc_service = path};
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
