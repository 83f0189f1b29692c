// Input: a DNS packet, or an instance's address followed by its catalog record.

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "server/layers/discovery/dns/ldns.h"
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
  ldns_pkt* parsed = nullptr;
  KEEL_CHECK(ldns_wire2pkt(&parsed, reinterpret_cast<const uint8_t*>(reply.data()), reply.size()) == LDNS_STATUS_OK);
  ldns_pkt_free(parsed);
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
