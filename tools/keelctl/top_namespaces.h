#pragma once

// The namespaces in `top`, from the members' metrics. Pure.

#include <array>
#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "tools/keelctl/member_sample.h"

namespace keel::ctl {

struct NamespaceRow {
  // In the order of `uses`; as the label "limit" of the metrics has them.
  static constexpr std::array<const char*, 4> kLimits = {"bytes", "keys", "requests", "watches"};
  enum Limit : size_t { kBytes, kKeys, kRequests, kWatches };

  struct Use {
    double used = 0;   // Of a rate: per second at the busiest member, refused ones included.
    double limit = 0;  // 0: none.
  };

  // The largest share of a limit that is used; 0 without limits.
  double fullest() const;

  std::string prefix;
  std::array<Use, 4> uses = {};
  double refused_per_second = 0;  // By all members, for any limit.
};

// Whether namespaces can be sorted by `order`: "limit", "refused" or one of NamespaceRow::kLimits.
bool IsNamespaceOrder(std::string_view order);

// The largest by `order` first. `before` and `now` as in RatesBetween().
std::vector<NamespaceRow> NamespaceRows(const std::vector<MemberSample>& before, const std::vector<MemberSample>& now,
                                        std::string_view order);

}  // namespace keel::ctl
