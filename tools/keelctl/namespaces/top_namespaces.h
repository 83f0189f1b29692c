#pragma once

// Computes the namespace rows of `keelctl top` from the members' metrics. Does no I/O.

#include <array>
#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "tools/keelctl/member_sample.h"

namespace keel::ctl {

struct NamespaceRow {
  // The values of the metrics' label "limit", in the order of `uses`.
  static constexpr std::array<const char*, 4> kLimits = {"bytes", "keys", "requests", "watches"};
  enum Limit : size_t { kBytes, kKeys, kRequests, kWatches };

  struct Use {
    double used = 0;   // For requests and watches: the busiest member's rate per second, including refusals.
    double limit = 0;  // Zero means no limit.
  };

  // Returns the highest ratio of usage to limit, or 0 if there are no limits.
  double fullest() const;

  std::string prefix;
  std::array<Use, 4> uses = {};
  double refused_per_second = 0;  // The sum over all members and limits.
};

// Whether namespaces can be sorted by `order`: "limit", "refused" or one of NamespaceRow::kLimits.
bool IsNamespaceOrder(std::string_view order);

// Returns one row per namespace, sorted by the column `order`, highest first. `before` and `now` are successive samples
// of the same members, from which rates are computed.
std::vector<NamespaceRow> NamespaceRows(const std::vector<MemberSample>& before, const std::vector<MemberSample>& now,
                                        std::string_view order);

}  // namespace keel::ctl
