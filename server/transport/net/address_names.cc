#include "server/transport/net/address_names.h"

#include <arpa/inet.h>
#include <resolv.h>
#include <algorithm>
#include <fstream>
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"

namespace keel::server {

std::vector<std::string> NamesInHostsFile(const std::string& text, const std::string& address) {
  std::vector<std::string> names;
  const std::string wanted = ReverseDnsName(address);  // This form is the same for all spellings of an address.
  for (const absl::string_view line : absl::StrSplit(text, '\n')) {
    const std::vector<std::string> words =
        absl::StrSplit(line.substr(0, line.find('#')), absl::ByAnyChar(" \t\r"), absl::SkipEmpty());
    if (!words.empty() && ReverseDnsName(words[0]) == wanted) names.insert(names.end(), words.begin() + 1, words.end());
  }
  return names;
}

std::string ReverseDnsName(const std::string& address) {
  unsigned char bytes[16];
  if (inet_pton(AF_INET, address.c_str(), bytes) == 1) {
    return absl::StrCat(bytes[3], ".", bytes[2], ".", bytes[1], ".", bytes[0], ".in-addr.arpa");
  }
  if (inet_pton(AF_INET6, address.c_str(), bytes) != 1) return "";
  std::string name = "ip6.arpa";
  for (const unsigned char byte : bytes)
    name.insert(0, absl::StrCat(absl::Hex(byte & 15), ".", absl::Hex(byte >> 4), "."));
  return name;
}

std::vector<std::string> NamesInDnsResponse(std::string_view response) {
  std::vector<std::string> names;
  ns_msg message{};
  if (ns_initparse(reinterpret_cast<const unsigned char*>(response.data()), static_cast<int>(response.size()),
                   &message) != 0)
    return names;
  ns_rr record{};
  for (int i = 0; ns_parserr(&message, ns_s_an, i, &record) == 0; ++i) {
    char name[NS_MAXDNAME];
    if (record.type == ns_t_ptr &&
        dn_expand(ns_msg_base(message), ns_msg_end(message), record.rdata, name, sizeof name) > 0) {
      names.emplace_back(name);
    }
  }
  return names;
}

bool AnyNameOf(const std::string& address, const std::function<bool(const std::string& name)>& matches) {
  const std::string question = ReverseDnsName(address);
  if (question.empty()) return false;
  std::string hosts;
  std::getline(std::ifstream("/etc/hosts"), hosts, '\0');
  if (std::ranges::any_of(NamesInHostsFile(hosts, address), matches)) return true;
  if (address.starts_with("127.") || address == "::1") return false;  // Skips DNS for loopback addresses.
  std::string response(NS_MAXMSG, '\0');
  const int size =
      res_query(question.c_str(), ns_c_in, ns_t_ptr, reinterpret_cast<unsigned char*>(response.data()), NS_MAXMSG);
  return size > 0 && std::ranges::any_of(NamesInDnsResponse(response.substr(0, static_cast<size_t>(size))), matches);
}

}  // namespace keel::server
