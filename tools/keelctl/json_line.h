#pragma once

#include <nlohmann/json.hpp>
#include <string>

namespace keel::ctl {

// `json` as one line. Bytes that are not UTF-8 are replaced; without that, the JSON library throws an exception.
inline std::string JsonLine(const nlohmann::ordered_json& json) {
  return json.dump(-1, ' ', false, nlohmann::ordered_json::error_handler_t::replace) + "\n";
}

}  // namespace keel::ctl
