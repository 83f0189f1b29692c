#pragma once

// The names that the DNS port knows (docs/dns.md).

#include <string>
#include <string_view>
#include <vector>

namespace keel::server::dns {

// The labels of a name from left to right, in lower case and without the root.
using Labels = std::vector<std::string>;

// Returns no labels unless `text` is a host name. It may end with a dot.
Labels HostLabels(std::string_view text);

struct Zones {
  Labels own;  // The zone "consul" is always served beside it.
  std::string datacenter;
};

// What a queried name stands for.
struct Subject {
  enum class Kind {
    kForeign,  // The name is in neither zone.
    kNothing,
    kApex,
    kBranch,  // The name has no records, but names below it may. NXDOMAIN would deny those too (RFC 8020).
    kAddress,
    kService,
    kNode,
    kReverse,  // The name spells an address below in-addr.arpa or ip6.arpa.
    kOtherDatacenter,
  };

  Kind kind = Kind::kForeign;
  Labels zone;
  Labels address_zone;  // The targets of SRV records are directly below this name.
  std::string address;  // 4 or 16 bytes.
  std::string node;
  std::string service;
  std::string tag;  // Empty: any.
};

Subject SubjectOf(Labels name, const Zones& zones);

}  // namespace keel::server::dns
