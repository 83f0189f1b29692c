#include "tools/keelctl/namespaces/namespace_text.h"

#include <algorithm>
#include <cmath>
#include <nlohmann/json.hpp>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "tools/keelctl/json_line.h"
#include "tools/keelctl/text.h"

namespace keel::ctl {
namespace {

using NamespaceUse = NamespaceStatus::Use;

std::string ShareOfLimit(const std::string& used_text, const std::string& limit_text, double used, double limit) {
  if (limit <= 0) return used_text;
  // Rounds away from 100%, so that 100% appears only for a namespace that is exactly at its limit.
  const double percent = 100 * used / limit;
  return absl::StrFormat("%s of %s (%.0f%%)", used_text, limit_text,
                         percent > 100 ? std::ceil(percent) : std::floor(percent));
}

std::string CountOfUse(const NamespaceUse& use) {
  return CountAgainstLimit(static_cast<double>(use.used), static_cast<double>(use.limit));
}

std::string BytesOfUse(const NamespaceUse& use) {
  return BytesAgainstLimit(static_cast<double>(use.used), static_cast<double>(use.limit));
}

std::string HistoryOfNamespace(const NamespaceStatus& status) {
  return status.history == absl::ZeroDuration() ? "as the store" : absl::FormatDuration(status.history);
}

std::string CountingNote(const NamespaceStatus& status) { return status.counting ? ", still counting" : ""; }

nlohmann::ordered_json JsonOfUse(const NamespaceUse& use) {
  return {{"used", use.used}, {"limit", use.limit}, {"refused", use.refused}};
}

}  // namespace

std::optional<int64_t> ParseByteSize(std::string_view text) {
  const std::string number(text.substr(0, text.find_first_not_of("0123456789.")));
  const std::string unit = absl::AsciiStrToLower(std::string(text.substr(number.size())));
  if (unit.empty() || unit == "b") {
    int64_t bytes = 0;
    return absl::SimpleAtoi(number, &bytes) ? std::optional(bytes) : std::nullopt;
  }
  const size_t power = std::string_view("kmgt").find(unit[0]);
  const std::string rest = unit.substr(1);
  double value = 0;
  if (power == std::string_view::npos || (!rest.empty() && rest != "b" && rest != "ib") ||
      !absl::SimpleAtod(number, &value)) {
    return std::nullopt;
  }
  value *= std::pow(rest == "ib" ? 1024.0 : 1000.0, static_cast<double>(power + 1));
  // Refuses sizes that overflow, and fractions of a byte, which could round to 0 and so remove the limit.
  if (value > 9e18 || (value > 0 && value < 1)) return std::nullopt;
  return std::llround(value);
}

std::string CountAgainstLimit(double used, double limit) {
  return ShareOfLimit(absl::StrFormat("%.0f", used), absl::StrFormat("%.0f", limit), used, limit);
}

std::string BytesAgainstLimit(double used, double limit) {
  constexpr double kShownMax = 9e18;
  return ShareOfLimit(HumanSize(static_cast<int64_t>(used)),
                      HumanSize(static_cast<int64_t>(std::min(limit, kShownMax))), used, limit);
}

std::string NamespaceTable(const std::vector<NamespaceStatus>& namespaces) {
  if (namespaces.empty()) return "No namespaces.\n";
  Table table({"PREFIX", "OWNER", "BYTES", "KEYS", "REQUESTS/S", "WATCHES/S", "HISTORY"});
  for (const NamespaceStatus& status : namespaces) {
    table.AddRow({status.prefix, status.owner, BytesOfUse(status.bytes), CountOfUse(status.keys) + CountingNote(status),
                  CountOfUse(status.requests), CountOfUse(status.watches), HistoryOfNamespace(status)});
  }
  return table.ToString();
}

std::string NamespaceDetails(const NamespaceStatus& status) {
  std::string text = absl::StrCat("Prefix:      ", status.prefix,
                                  "\nOwner:       ", status.owner.empty() ? "none" : status.owner, "\n");
  const auto add = [&text](const char* name, const std::string& used, const NamespaceUse& use) {
    absl::StrAppend(&text, name, used, use.limit == 0 ? ", no limit" : "",
                    use.refused == 0 ? "" : absl::StrCat(", ", use.refused, " refused"), "\n");
  };
  add("Bytes:       ", BytesOfUse(status.bytes) + CountingNote(status), status.bytes);
  add("Keys:        ", CountOfUse(status.keys) + CountingNote(status), status.keys);
  add("Requests/s:  ", CountOfUse(status.requests), status.requests);
  add("Watches/s:   ", CountOfUse(status.watches), status.watches);
  absl::StrAppend(&text, "History:     ", HistoryOfNamespace(status),
                  status.compact_revision == 0 ? "" : absl::StrCat(", from revision ", status.compact_revision), "\n");
  return text;
}

std::string OverLimitWarnings(const NamespaceStatus& status) {
  std::string text;
  const auto add = [&](const char* unit, const NamespaceUse& use) {
    if (use.limit == 0 || use.used <= use.limit) return;
    absl::StrAppend(&text, "Warning: namespace ", status.prefix, " holds ", use.used, " ", unit, ", ",
                    use.used - use.limit, " over its limit of ", use.limit, ". Nothing is deleted; writes that add ",
                    unit, " are refused.\n");
  };
  add("bytes", status.bytes);
  add("keys", status.keys);
  return text;
}

std::string NamespacesJson(const std::vector<NamespaceStatus>& namespaces) {
  nlohmann::ordered_json json = {{"namespaces", nlohmann::ordered_json::array()}};
  for (const NamespaceStatus& status : namespaces) {
    json["namespaces"].push_back({{"prefix", status.prefix},
                                  {"owner", status.owner},
                                  {"bytes", JsonOfUse(status.bytes)},
                                  {"keys", JsonOfUse(status.keys)},
                                  {"requests_per_second", JsonOfUse(status.requests)},
                                  {"watches_per_second", JsonOfUse(status.watches)},
                                  {"counting", status.counting},
                                  {"history_seconds", absl::ToInt64Seconds(status.history)},
                                  {"compact_revision", status.compact_revision}});
  }
  return JsonLine(json);
}

}  // namespace keel::ctl
