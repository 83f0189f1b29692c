#pragma once

#include <nlohmann/json.hpp>
#include <string>

namespace keel::ctl {

// Formats `json` as one line. Replaces invalid UTF-8, on which the JSON library would throw.
inline std::string JsonLine(const nlohmann::ordered_json& json) {
  return json.dump(-1, ' ', false, nlohmann::ordered_json::error_handler_t::replace) + "\n";
}

}  // namespace keel::ctl
