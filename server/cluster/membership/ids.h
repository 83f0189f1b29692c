#pragma once

#include <cstdint>
#include <string_view>
#include <vector>
#include "base/url.h"

namespace keel::server {

// Returns the first eight bytes, big-endian, of SHA-1 over sorted peer URLs and token (docs/compatibility.md, "Ids").
uint64_t ComputeMemberId(const std::vector<Url>& peer_urls, std::string_view token);
// The id is the first eight bytes, big-endian, of SHA-1 over the sorted member ids.
uint64_t ComputeClusterId(std::vector<uint64_t> member_ids);

}  // namespace keel::server
