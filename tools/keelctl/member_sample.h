#pragma once

// What /metrics of the members says of them.

#include <string>
#include <vector>

#include "server/frontend/ops/checkup/member_rates.h"
#include "tools/keelctl/cli.h"

namespace keel::ctl {

// All endpoints at once.
std::vector<MemberSample> SampleMembers(const Context& context, const std::vector<std::string>& endpoints);

}  // namespace keel::ctl
