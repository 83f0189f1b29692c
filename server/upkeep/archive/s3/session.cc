#include "server/upkeep/archive/s3/session.h"

#include <algorithm>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "base/clock.h"
#include "base/random.h"
#include "base/small_file.h"
#include "base/status_macros.h"
#include "server/upkeep/archive/s3/credential_process.h"
#include "server/upkeep/archive/s3/errors.h"
#include "server/upkeep/archive/s3/xml.h"

namespace keel::server::archive::s3 {
namespace {

constexpr absl::Duration kRereadInterval = absl::Minutes(1);
constexpr int kRedirectsMax = 3;

// Points the request to `location`. Returns false if that is no URL, or would give up TLS.
bool Redirect(const std::string& location, Request* request) {
  const absl::StatusOr<Endpoint> target = ParseServiceUrl(location.substr(0, location.find('?')));
  if (!target.ok() || (request->origin.starts_with("https:") && !target->origin.starts_with("https:"))) return false;
  request->origin = target->origin;
  request->path = target->path.empty() ? "/" : PercentDecoded(target->path);
  request->headers.erase("authorization");
  return true;
}

}  // namespace

absl::StatusOr<Response> Session::Call(const Address& address, const Request& request, const std::string& element) {
  const Address target = request.query.contains("prefix") ? Address{address.bucket} : address;
  for (int attempt = 1;; ++attempt) {
    absl::StatusOr<Response> response = Attempt(target, request, element);
    if (response.ok()) return response;
    const absl::Status& error = response.status();
    if (absl::IsUnauthenticated(error) || absl::IsPermissionDenied(error)) {
      absl::MutexLock lock(&mu_);
      // Thousands of forbidden objects must not each cost an exchange with STS.
      if (absl::IsUnauthenticated(error) || Clock::Real().Now() - refreshed_at_ >= absl::Seconds(1))
        refresh_at_ = expires_at_ = absl::InfinitePast();
    }
    if (attempt >= attempts_ || !(absl::IsUnavailable(error) || absl::IsUnauthenticated(error))) {
      return absl::Status(error.code(), absl::StrCat(request.method, " ", address.ToString(), ": ", error.message(),
                                                     attempt > 1 ? absl::StrCat(" (", attempt, " attempts)") : ""));
    }
    Pause(attempt);
  }
}

absl::StatusOr<Response> Session::Attempt(const Address& address, Request request, const std::string& element) {
  KEEL_ASSIGN_OR_RETURN(const Settings settings, Current());
  settings.Route(address, &request);
  if (request.creates_object()) request.headers.insert(settings.encryption.begin(), settings.encryption.end());
  for (int redirects = 0;; ++redirects) {
    Sign(settings.credentials, settings.region, absl::Now(), &request);
    KEEL_ASSIGN_OR_RETURN(Response response, http_.Send(request, settings.ca_file));
    if (response.status / 100 == 2 && (element.empty() || Xml(response.body).Has(element))) return response;
    // S3 redirects while the name of a new bucket spreads through DNS.
    if (response.status != 307 || redirects == kRedirectsMax || !Redirect(response.header("location"), &request))
      return ErrorIn(request, response);
  }
}

absl::StatusOr<Settings> Session::Current() {
  absl::MutexLock lock(&mu_);
  if (Clock::Real().Now() < refresh_at_) return settings_;
  if (absl::Status refreshed = Refresh(); !refreshed.ok()) {
    const absl::Time now = Clock::Real().Now();
    if (now >= expires_at_) return refreshed;
    refresh_at_ = std::min(now + kRereadInterval, expires_at_);
  }
  return settings_;
}

absl::Status Session::Refresh() {
  KEEL_ASSIGN_OR_RETURN(Settings settings, LoadSettings());
  attempts_ = settings.attempts;
  absl::Time expiry = absl::InfiniteFuture();
  if (!settings.credential_process.empty()) {
    KEEL_ASSIGN_OR_RETURN(expiry, RunCredentialProcess(settings.credential_process, cancelled_, &settings.credentials));
  } else if (settings.credentials.access_key.empty()) {
    KEEL_ASSIGN_OR_RETURN(expiry, AssumeRole(&settings));
  }
  const absl::Duration lifetime = expiry == absl::InfiniteFuture()
                                      ? 2 * kRereadInterval
                                      : std::clamp(expiry - absl::Now(), absl::ZeroDuration(), absl::Hours(12));
  const std::string sent = settings.credentials.access_key + settings.credentials.session_token;
  if (!std::all_of(sent.begin(), sent.end(), absl::ascii_isgraph)) {
    return absl::FailedPreconditionError("the access key or the session token has a space or a control character");
  }
  settings_ = std::move(settings);
  refreshed_at_ = Clock::Real().Now();
  expires_at_ = refreshed_at_ + lifetime;
  refresh_at_ = expires_at_ - lifetime / 2;
  return absl::OkStatus();
}

absl::StatusOr<absl::Time> Session::AssumeRole(Settings* settings) {
  const WebIdentity& web = settings->web_identity;
  const auto failed = [&web](const absl::Status& why) {
    return absl::Status(absl::IsUnavailable(why) ? why.code() : absl::StatusCode::kFailedPrecondition,
                        absl::StrCat("cannot assume the role ", web.role, ": ", why.message()));
  };
  // Kubernetes replaces the token, so it is read for each exchange.
  const absl::StatusOr<std::string> token = ReadSmallFile(web.token_file);
  if (!token.ok()) return failed(token.status());
  const std::string form = EncodeQuery({{"Action", "AssumeRoleWithWebIdentity"},
                                        {"Version", "2011-06-15"},
                                        {"RoleArn", web.role},
                                        {"RoleSessionName", web.session_name},
                                        {"WebIdentityToken", std::string(absl::StripAsciiWhitespace(*token))}});
  const Request request{.method = "POST",
                        .origin = settings->sts.origin,
                        .path = settings->sts.path + "/",
                        .headers = {{"content-type", "application/x-www-form-urlencoded"}},
                        .body = form};
  const absl::StatusOr<Response> response = http_.Send(request, settings->ca_file);
  if (!response.ok()) return failed(response.status());
  const Xml xml(response->body);
  const auto field = [&xml](const char* name) {
    constexpr char kPath[] = "/AssumeRoleWithWebIdentityResponse/AssumeRoleWithWebIdentityResult/Credentials/";
    return std::string(absl::StripAsciiWhitespace(xml.First(absl::StrCat(kPath, name))));
  };
  settings->credentials = {field("AccessKeyId"), field("SecretAccessKey"), field("SessionToken")};
  absl::Time expiry;
  if (response->status != 200 || settings->credentials.access_key.empty() ||
      !absl::ParseTime(absl::RFC3339_full, field("Expiration"), &expiry, nullptr)) {
    return failed(ErrorIn(request, *response));
  }
  return expiry;
}

// Backs off exponentially. The jitter keeps the members from trying again together.
void Session::Pause(int failed_attempts) const {
  Random random(Random::EntropySeed());
  const absl::Duration longest = absl::Milliseconds(250) * (1 << std::min(failed_attempts, 6));
  const absl::Time end = Clock::Real().Now() + longest * random.Between(50, 100) / 100;
  while (Clock::Real().Now() < end && !http_.is_cancelled()) absl::SleepFor(absl::Milliseconds(50));
}

}  // namespace keel::server::archive::s3
