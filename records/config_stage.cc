#include "records/config_stage.h"

#include <algorithm>
#include <cstdint>
#include <nlohmann/json.hpp>
#include <utility>

#include "base/bounded_json.h"
#include "base/sha256.h"

namespace keel::records {

std::string EncodeStagedChange(const StagedChange& change) {
  const nlohmann::json header = {{"percent", change.selector.percent},
                                 {"labels", change.selector.labels},
                                 {"seed", change.selector.seed},
                                 {"deleted", !change.value.has_value()}};
  return header.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace) + "\n" + change.value.value_or("");
}

std::optional<StagedChange> DecodeStagedChange(std::string_view stored) {
  const size_t line_end = stored.find('\n');
  if (line_end == std::string_view::npos) return std::nullopt;
  nlohmann::json header = ParseJsonRecord(stored.substr(0, line_end));
  if (!header.is_object() || !header["percent"].is_number() || !header["labels"].is_object() ||
      !header["seed"].is_string() || !header["deleted"].is_boolean()) {
    return std::nullopt;
  }
  StagedChange change{
      .selector = {.percent = header["percent"].get<double>(), .seed = header["seed"].get<std::string>()},
      .value = std::nullopt};
  for (const auto& [name, value] : header["labels"].items()) {
    if (!value.is_string()) return std::nullopt;
    change.selector.labels[name] = value.get<std::string>();
  }
  if (!header["deleted"].get<bool>()) change.value = stored.substr(line_end + 1);
  return change;
}

bool Selects(const StageSelector& selector, const ConfigInstance& instance) {
  if (!std::includes(instance.labels.begin(), instance.labels.end(), selector.labels.begin(), selector.labels.end())) {
    return false;
  }
  if (selector.percent >= 100) return true;
  if (instance.instance.empty()) return false;
  Sha256 hash;
  hash.Update(selector.seed + "\n" + instance.instance);
  uint32_t position = 0;
  for (const char byte : hash.Finish().substr(0, 4)) position = position << 8 | static_cast<uint8_t>(byte);
  return position < selector.percent / 100 * 0x1p32;
}

}  // namespace keel::records
