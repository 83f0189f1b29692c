// Input: a DNS packet, or an instance's address followed by its catalog record.

#include <arpa/nameser.h>

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "server/layers/discovery/dns/resolve.h"
#include "tests/proof/fuzz/target.h"

namespace keel::fuzz {
namespace dns_target {

namespace dns = server::dns;
using namespace std::string_literals;

std::string QueryFor(std::string_view name, char type, bool has_edns) {
  std::string packet = "id\1\0\0\1\0\0\0\0\0"s + static_cast<char>(has_edns);
  for (const std::string& label : dns::HostLabels(name)) packet += static_cast<char>(label.size()) + label;
  return packet + "\0\0"s + type + "\0\1"s + (has_edns ? "\0\0\x29\x04\xd0\0\0\0\0\0\0"s : "");
}

void CheckNamesInData(const ns_msg& message, const ns_rr& record) {
  const bool is_soa = record.type == ns_t_soa;
  const bool is_srv = record.type == ns_t_srv;
  if (!is_soa && !is_srv && record.type != ns_t_cname && record.type != ns_t_ns && record.type != ns_t_ptr) return;
  int at = is_srv ? 3 * NS_INT16SZ : 0;
  for (int names = is_soa ? 2 : 1; names > 0; --names) {
    uint8_t name[NS_MAXCDNAME];
    const int bytes = ns_name_unpack(ns_msg_base(message), ns_msg_end(message), record.rdata + at, name, sizeof(name));
    KEEL_CHECK(bytes > 0);
    at += bytes;
  }
  KEEL_CHECK(at + (is_soa ? 5 * NS_INT32SZ : 0) == record.rdlength);
}

// Returns whether the packet is a well-formed query.
bool CheckReply(std::string_view packet, const std::vector<server::CatalogInstance>& instances) {
  const std::optional<dns::Query> query = dns::ParseQuery(packet, dns::Transport::kUdp);
  if (!query.has_value()) return false;
  const auto find = [&instances](const std::string& service) {
    KEEL_CHECK(!service.empty() && service.find_first_of("/%") == std::string::npos);
    std::vector<const server::CatalogInstance*> found;
    found.reserve(instances.size());
    for (const server::CatalogInstance& instance : instances) found.push_back(&instance);
    return absl::StatusOr<decltype(found)>(found);
  };
  const auto node = [](dns::Directory::NodeFilter wanted) -> absl::StatusOr<std::optional<server::CatalogNode>> {
    const server::CatalogNode only{"a.b", "web.service.consul", {{"long", std::string(300, 'x')}}};
    return wanted(only) ? std::optional(only) : std::nullopt;
  };
  const auto service_at = [](const std::string&) { return absl::StatusOr<std::string>("web"); };
  Random random(1);
  const std::string reply =
      dns::EncodeReply(*query, dns::Resolve(*query, {{"keel", "internal"}, "dc1"}, {find, node, service_at}, &random));
  KEEL_CHECK_LE(reply.size(), query->reply_bytes_max);
  KEEL_CHECK(reply.starts_with(packet.substr(0, 2)) && !dns::ParseQuery(reply, dns::Transport::kUdp).has_value());
  ns_msg parsed;
  KEEL_CHECK(ns_initparse(reinterpret_cast<const uint8_t*>(reply.data()), reply.size(), &parsed) == 0);
  for (const ns_sect section : {ns_s_qd, ns_s_an, ns_s_ns, ns_s_ar}) {
    for (int i = 0; i < ns_msg_count(parsed, section); ++i) {
      ns_rr record;
      KEEL_CHECK(ns_parserr(&parsed, section, i, &record) == 0);
      if (section != ns_s_qd) CheckNamesInData(parsed, record);
    }
  }
  return query->objection == dns::Rcode::kOk;
}

bool Run(std::string_view input) {
  const size_t json = std::min(input.find('{'), input.size());
  if (const auto instance = server::ParseUsableInstance(input.substr(0, json), std::string(input.substr(json)))) {
    return CheckReply(QueryFor("zone-a.web.keel.internal", 1, false), {*instance}) &&
           CheckReply(QueryFor("web.keel.internal", 33, false), {*instance});
  }
  std::vector<server::CatalogInstance> instances = {{.host = "db.example"},
                                                    {.host = "::1", .metadata = {{"zone", "a"}}}};
  for (size_t i = 0; i < input.size() % 50; ++i) instances.push_back({.host = absl::StrCat("10.0.0.", i)});
  return CheckReply(input, instances);
}

std::vector<std::string> Seeds() {
  return {QueryFor("web.service.consul", 1, false),
          QueryFor("_web._tcp.service.dc1.consul", 33, true),
          QueryFor("zone-a.web.keel.internal", 28, true),
          QueryFor("0a000001.addr.keel.internal", 1, false),
          QueryFor("consul", 6, true),
          QueryFor("a.b.node.consul", 1, false),
          QueryFor("a.b.node.consul", 16, false),
          QueryFor("1.0.0.10.in-addr.arpa", 12, false),
          R"(db.example:80{"health":"passing","weight":0.5,"metadata":{"zone":"a"}})"};
}

}  // namespace dns_target

Target DnsTarget() { return {"dns", &dns_target::Seeds, &dns_target::Run}; }

}  // namespace keel::fuzz
