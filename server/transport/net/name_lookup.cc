#include "server/transport/net/name_lookup.h"

#include <netdb.h>
#include <resolv.h>
#include <algorithm>
#include <array>
#include <set>
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/ip_address.h"
#include "base/status_macros.h"

namespace keel::server {
namespace {

absl::Status AddSrvTargets(const std::string& name, Url::Scheme scheme, std::vector<Url>* urls) {
  constexpr int kPortOffset = 4;  // The priority and the weight come first.
  constexpr int kTargetOffset = 6;
  std::vector<unsigned char> response(NS_MAXMSG);
  const int size = res_search(name.c_str(), ns_c_in, ns_t_srv, response.data(), NS_MAXMSG);
  if (size < 0 && (h_errno == HOST_NOT_FOUND || h_errno == NO_DATA)) return absl::OkStatus();
  ns_msg message{};
  if (size < 0 || ns_initparse(response.data(), size, &message) != 0)
    return absl::UnavailableError(absl::StrCat("no name server answers for ", name));
  ns_rr record{};
  for (int i = 0; ns_parserr(&message, ns_s_an, i, &record) == 0; ++i) {
    std::array<char, NS_MAXDNAME> target{};
    if (record.type != ns_t_srv || record.rdlength <= kTargetOffset) continue;
    if (dn_expand(ns_msg_base(message), ns_msg_end(message), record.rdata + kTargetOffset, target.data(), NS_MAXDNAME) <
            0 ||
        target[0] == 0)
      continue;
    urls->push_back(
        {.scheme = scheme, .host = target.data(), .port = static_cast<uint16_t>(ns_get16(record.rdata + kPortOffset))});
  }
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<std::vector<std::string>> AddressesOfHost(const std::string& host) {
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  if (const int error = getaddrinfo(host.c_str(), nullptr, &hints, &found); error != 0) {
    return absl::UnavailableError(absl::StrCat("the name ", host, " does not resolve: ", gai_strerror(error)));
  }
  std::set<std::string> addresses;
  for (const addrinfo* each = found; each != nullptr; each = each->ai_next) {
    std::array<char, NI_MAXHOST> text{};
    if (getnameinfo(each->ai_addr, each->ai_addrlen, text.data(), text.size(), nullptr, 0, NI_NUMERICHOST) == 0)
      addresses.insert(text.data());
  }
  freeaddrinfo(found);
  return std::vector(addresses.begin(), addresses.end());
}

bool IsSamePeer(const Url& a, const Url& b) {
  if (a.scheme != b.scheme || a.port != b.port || a.path != b.path) return false;
  if (absl::EqualsIgnoreCase(a.host, b.host)) return true;
  const auto of_a = AddressesOfHost(a.host);
  const auto of_b = AddressesOfHost(b.host);
  const auto is_same = [](const std::string& one, const std::string& other) {
    const std::optional<IpAddress> address = IpAddress::Parse(one);
    return one == other || (address.has_value() && address == IpAddress::Parse(other));
  };
  return of_a.ok() && of_b.ok() && std::ranges::find_first_of(*of_a, *of_b, is_same) != of_a->end();
}

bool AreSamePeers(const std::vector<Url>& a, const std::vector<Url>& b) {
  const auto is_within = [](const std::vector<Url>& some, const std::vector<Url>& others) {
    return std::ranges::all_of(some, [&](const Url& url) {
      return std::ranges::any_of(others, [&](const Url& other) { return IsSamePeer(url, other); });
    });
  };
  return a == b || (a.size() == b.size() && is_within(a, b) && is_within(b, a));
}

absl::StatusOr<std::vector<Url>> LookUpServiceUrls(const std::string& service, const std::string& suffix,
                                                   const std::string& domain) {
  const std::string rest = absl::StrCat(suffix.empty() ? "" : "-", suffix, "._tcp.", domain);
  const std::string secure = absl::StrCat("_", service, "-ssl", rest);
  const std::string plain = absl::StrCat("_", service, rest);
  std::vector<Url> urls;
  KEEL_RETURN_IF_ERROR(AddSrvTargets(secure, Url::Scheme::kHttps, &urls));
  KEEL_RETURN_IF_ERROR(AddSrvTargets(plain, Url::Scheme::kHttp, &urls));
  if (urls.empty()) return absl::UnavailableError(absl::StrCat("DNS has no SRV record for ", secure, " or ", plain));
  std::ranges::sort(urls, {}, &Url::ToString);
  return urls;
}

}  // namespace keel::server
