#pragma once

#include <nlohmann/json_fwd.hpp>
#include <string>

namespace keel::server {

// Serializes `json`. Replaces invalid UTF-8, because names and error texts may hold any bytes.
std::string JsonText(const nlohmann::json& json);

}  // namespace keel::server
