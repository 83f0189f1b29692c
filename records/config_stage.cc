#include "records/config_stage.h"

#include <algorithm>
#include <cstdint>
#include <nlohmann/json.hpp>
#include <utility>

#include "base/bounded_json.h"
#include "base/sha256.h"

namespace keel::records {
namespace {

bool ReadAudience(nlohmann::json& json, double* percent, std::map<std::string, std::string>* labels) {
  if (!json.is_object() || !json["percent"].is_number() || !json["labels"].is_object()) return false;
  *percent = json["percent"].get<double>();
  for (const auto& [name, value] : json["labels"].items()) {
    if (!value.is_string()) return false;
    (*labels)[name] = value.get<std::string>();
  }
  return true;
}

}  // namespace

std::string EncodeStagedChange(const StagedChange& change) {
  nlohmann::json header = {{"percent", change.selector.percent},
                           {"labels", change.selector.labels},
                           {"seed", change.selector.seed},
                           {"deleted", !change.value.has_value()}};
  if (change.selector.kept_percent > 0)
    header["kept"] = {{"percent", change.selector.kept_percent}, {"labels", change.selector.kept_labels}};
  return header.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace) + "\n" + change.value.value_or("");
}

std::optional<StagedChange> DecodeStagedChange(std::string_view stored) {
  const size_t line_end = stored.find('\n');
  if (line_end == std::string_view::npos) return std::nullopt;
  nlohmann::json header = ParseJsonRecord(stored.substr(0, line_end));
  StagedChange change;
  StageSelector& selector = change.selector;
  if (!ReadAudience(header, &selector.percent, &selector.labels) || !header["seed"].is_string() ||
      !header["deleted"].is_boolean() ||
      (header.contains("kept") && !ReadAudience(header["kept"], &selector.kept_percent, &selector.kept_labels))) {
    return std::nullopt;
  }
  selector.seed = header["seed"].get<std::string>();
  if (!header["deleted"].get<bool>()) change.value = stored.substr(line_end + 1);
  return change;
}

double PositionOf(const std::string& seed, const std::string& name) {
  Sha256 hash;
  hash.Update(seed + "\n" + name);
  uint32_t position = 0;
  for (const char byte : hash.Finish().substr(0, 4)) position = position << 8 | static_cast<uint8_t>(byte);
  return position / 0x1p32 * 100;
}

bool Selects(const StageSelector& selector, const ConfigInstance& instance) {
  const auto includes = [&](double percent, const std::map<std::string, std::string>& labels) {
    return percent > 0 && std::includes(instance.labels.begin(), instance.labels.end(), labels.begin(), labels.end()) &&
           (percent >= 100 || (!instance.instance.empty() && PositionOf(selector.seed, instance.instance) < percent));
  };
  return includes(selector.percent, selector.labels) || includes(selector.kept_percent, selector.kept_labels);
}

}  // namespace keel::records
