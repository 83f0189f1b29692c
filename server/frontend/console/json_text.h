#pragma once

#include <nlohmann/json_fwd.hpp>
#include <string>

namespace keel::server {

// Names and error texts may hold any bytes; what is not UTF-8 is replaced.
std::string JsonText(const nlohmann::json& json);

}  // namespace keel::server
