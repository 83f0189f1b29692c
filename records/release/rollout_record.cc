#include "records/release/rollout_record.h"

#include <algorithm>
#include <array>
#include <nlohmann/json.hpp>

#include "absl/strings/str_cat.h"
#include "base/bounded_json.h"

namespace keel::release {
namespace {

constexpr int kRolloutFormat = 1;
constexpr std::array<std::string_view, 4> kGoalNames = {"release", "stage", "rollback", "return"};

}  // namespace

std::string EncodeRollout(const Rollout& rollout) {
  const nlohmann::json json = {{"format", kRolloutFormat},
                               {"goal", kGoalNames.at(static_cast<size_t>(rollout.goal))},
                               {"wave_percent", rollout.terms.wave_percent},
                               {"healthy_for_ms", absl::ToInt64Milliseconds(rollout.terms.healthy_for)},
                               {"first_healthy_for_ms", absl::ToInt64Milliseconds(rollout.terms.first_healthy_for)},
                               {"timeout_ms", absl::ToInt64Milliseconds(rollout.terms.timeout)},
                               {"first_percent", rollout.first_percent},
                               {"first_labels", rollout.first_labels},
                               {"released_id", rollout.released_id},
                               {"staged_id", rollout.staged_id},
                               {"author", rollout.author},
                               {"request_bytes_max", rollout.request_bytes_max},
                               {"instances", rollout.instances},
                               {"selected", rollout.selected},
                               {"counted_at", rollout.counted_at},
                               {"obstacle", rollout.obstacle},
                               {"reason", rollout.reason.substr(0, kRolloutReasonBytesMax)}};
  return json.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
}

std::optional<Rollout> DecodeRollout(std::string_view stored) {
  Rollout rollout;
  try {
    const nlohmann::json json = ParseJsonRecord(stored);
    for (const char* const name : {"healthy_for_ms", "first_healthy_for_ms", "timeout_ms", "request_bytes_max",
                                   "instances", "selected", "counted_at"}) {
      if (!json.at(name).is_number_unsigned()) return std::nullopt;
    }
    const auto goal = std::find(kGoalNames.begin(), kGoalNames.end(), json.at("goal").get<std::string>());
    if (json.at("format") != kRolloutFormat || goal == kGoalNames.end()) return std::nullopt;
    rollout.goal = static_cast<Rollout::Goal>(goal - kGoalNames.begin());
    json.at("wave_percent").get_to(rollout.terms.wave_percent);
    rollout.terms.healthy_for = absl::Milliseconds(json.at("healthy_for_ms").get<int64_t>());
    rollout.terms.first_healthy_for = absl::Milliseconds(json.at("first_healthy_for_ms").get<int64_t>());
    rollout.terms.timeout = absl::Milliseconds(json.at("timeout_ms").get<int64_t>());
    json.at("first_percent").get_to(rollout.first_percent);
    json.at("first_labels").get_to(rollout.first_labels);
    json.at("released_id").get_to(rollout.released_id);
    json.at("staged_id").get_to(rollout.staged_id);
    json.at("author").get_to(rollout.author);
    json.at("request_bytes_max").get_to(rollout.request_bytes_max);
    json.at("instances").get_to(rollout.instances);
    json.at("selected").get_to(rollout.selected);
    json.at("counted_at").get_to(rollout.counted_at);
    json.at("obstacle").get_to(rollout.obstacle);
    json.at("reason").get_to(rollout.reason);
  } catch (const nlohmann::json::exception&) {
    return std::nullopt;
  }
  return rollout.terms.wave_percent > 0 && rollout.terms.wave_percent <= 100 ? std::optional(rollout) : std::nullopt;
}

std::string RolloutText(const Rollout& rollout) {
  const bool returns = rollout.goal == Rollout::Goal::kReturn;
  std::string text = absl::StrCat("the release ", returns ? "is being taken back" : "goes out", " in waves of ",
                                  rollout.terms.wave_percent, "%");
  if (!rollout.reason.empty()) absl::StrAppend(&text, ": ", rollout.reason);
  if (!rollout.obstacle.empty())
    absl::StrAppend(&text, "; it advances only while keelctl follows it, as 'config status --wait' does, because ",
                    rollout.obstacle);
  return text;
}

}  // namespace keel::release
