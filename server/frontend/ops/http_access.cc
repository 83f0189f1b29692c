#include "server/frontend/ops/http_access.h"

#include <algorithm>
#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"

namespace keel::server {
namespace {

std::string HostNameOf(absl::string_view host) {
  host = host.substr(0, absl::StartsWith(host, "[") ? host.find(']') + 1 : host.find(':'));
  return absl::AsciiStrToLower(absl::StripSuffix(host, "."));
}

// Normalizes an origin as browsers do: lower case, without the default port.
std::string NormalOrigin(absl::string_view origin) {
  const std::string lower = absl::AsciiStrToLower(origin);
  return std::string(absl::StripSuffix(lower, lower.starts_with("https://") ? ":443" : ":80"));
}

bool Lists(const std::vector<std::string>& list, const std::string& wanted, std::string (*normal)(absl::string_view)) {
  return std::ranges::any_of(list,
                             [&](const std::string& each) { return each == "*" || normal(each) == normal(wanted); });
}

bool HasLocalHost(const HttpRequest& request) {
  const std::string name = HostNameOf(HeaderOf(request, "Host"));
  return name == "localhost" || name.ends_with(".localhost") || name.starts_with('[') ||
         name.find_first_not_of("0123456789.") == std::string::npos ||
         (request.origin != nullptr && request.origin->address == "@");
}

// Returns true if the request comes from a page that this member served. A proxy may terminate TLS, so an https origin
// is accepted on a plain connection. A proxy may also change the host name, so "Sec-Fetch-Site: same-origin" is
// accepted too. A page cannot forge that header.
bool IsSameOrigin(const HttpRequest& request) {
  const std::string origin = NormalOrigin(HeaderOf(request, "Origin"));
  const std::string host = HeaderOf(request, "Host");
  return origin == NormalOrigin("https://" + host) || (!request.is_tls && origin == NormalOrigin("http://" + host)) ||
         HeaderOf(request, "Sec-Fetch-Site") == "same-origin";
}

}  // namespace

std::optional<HttpResponse> HttpAccess::Refusal(const HttpRequest& request) const {
  const std::string host = HeaderOf(request, "Host");
  if (!request.is_tls && !hosts.empty() && !Lists(hosts, host, HostNameOf) &&
      !(admits_local_hosts && HasLocalHost(request))) {
    return ErrorText(421, absl::StrCat("this member is not known as '", host,
                                       "'; name it in --host-whitelist, or ask under a name that is there"));
  }
  const std::string origin = HeaderOf(request, "Origin");
  if (origin.empty() || Lists(origins, origin, NormalOrigin) || IsSameOrigin(request)) return std::nullopt;
  return ErrorText(403, absl::StrCat("pages of ", origin, " are not in --cors"));
}

std::string HttpAccess::AllowedOrigin(const HttpRequest& request) const {
  const std::string origin = HeaderOf(request, "Origin");
  // Like etcd, answers "*" by default if there is no Origin header. That is safe, because cross-origin scripts send
  // one.
  if (Lists(origins, "*", NormalOrigin) || (origins.empty() && origin.empty())) return "*";
  return Lists(origins, origin, NormalOrigin) ? origin : "";
}

}  // namespace keel::server
