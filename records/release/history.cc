#include "records/release/history.h"

#include <nlohmann/json.hpp>

#include "absl/strings/str_cat.h"
#include "base/bounded_json.h"

namespace keel::release {
namespace {

constexpr int kHistoryFormat = 1;
constexpr size_t kHistoryEntriesMax = 100;
constexpr uint64_t kHistoryBytesMax = 64U << 20U;
constexpr int64_t kReleaseNumberMax = 9'999'999'999;

int64_t HeadField(const std::string& head, const std::string& name) {
  const nlohmann::json json = ParseJsonRecord(head);
  const auto field = json.find(name);
  return field != json.end() && field->is_number_integer() ? field->get<int64_t>() : 0;
}

}  // namespace

const Entry* Newest(const History& history, std::string_view state) {
  const Entry* newest = nullptr;
  for (const auto& [number, entry] : history) {
    if (entry.state == state) newest = &entry;
  }
  return newest;
}

int64_t NumberOf(const History& history, const std::string& id) {
  const Entry* const released = Newest(history, kReleased);
  if (released != nullptr && released->id == id) return released->number;
  int64_t newest = 0;
  for (const auto& [number, entry] : history) {
    if (entry.id == id) newest = number;
  }
  return newest;
}

std::vector<int64_t> Surplus(const History& history) {
  const Entry* const released = Newest(history, kReleased);
  std::vector<int64_t> surplus;
  size_t entries = 0;
  uint64_t bytes = 0;
  for (auto it = history.rbegin(); it != history.rend(); ++it) {
    const Entry& entry = it->second;
    ++entries;
    bytes += entry.bytes;
    const bool is_needed =
        entries == 1 || (released != nullptr && (entry.number == released->number || entry.number == released->base));
    if (!is_needed && (entries > kHistoryEntriesMax || bytes > kHistoryBytesMax)) surplus.push_back(entry.number);
  }
  return surplus;
}

std::string EntryKey(const std::string& prefix, int64_t number) {
  return absl::StrCat(EntriesPrefix(prefix), absl::Dec(number, absl::kZeroPad10));
}

std::string SavedPrefix(const std::string& prefix, int64_t number) {
  return absl::StrCat(PreviousKey(prefix), kHistoryFolder, "data/", absl::Dec(number, absl::kZeroPad10), "/");
}

std::string EncodeEntry(const Entry& entry) {
  nlohmann::json json = {{"number", entry.number}, {"state", entry.state},           {"author", entry.author},
                         {"time", entry.time},     {"message", entry.message},       {"note", entry.note},
                         {"id", entry.id},         {"schemas_id", entry.schemas_id}, {"base", entry.base},
                         {"bytes", entry.bytes}};
  if (!entry.origin.empty()) json["origin"] = entry.origin;
  return json.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
}

std::optional<Entry> DecodeEntry(std::string_view stored) {
  Entry entry;
  try {
    const nlohmann::json json = ParseJsonRecord(stored);
    for (const char* const name : {"number", "base", "bytes"}) {
      if (!json.at(name).is_number_unsigned()) return std::nullopt;
    }
    json.at("number").get_to(entry.number);
    json.at("state").get_to(entry.state);
    json.at("author").get_to(entry.author);
    json.at("time").get_to(entry.time);
    json.at("message").get_to(entry.message);
    json.at("note").get_to(entry.note);
    json.at("id").get_to(entry.id);
    json.at("schemas_id").get_to(entry.schemas_id);
    json.at("base").get_to(entry.base);
    json.at("bytes").get_to(entry.bytes);
    entry.origin = json.value("origin", "");
  } catch (const nlohmann::json::exception&) {
    return std::nullopt;
  }
  return entry.number > 0 && entry.number <= kReleaseNumberMax ? std::optional(entry) : std::nullopt;
}

std::string EncodeHead(const History& history) {
  nlohmann::json json = {{"format", kHistoryFormat}};
  for (const char* const state : {kStaged, kReleased}) {
    if (const Entry* const entry = Newest(history, state)) json[entry->id] = entry->number;
  }
  return json.dump();
}

absl::Status CheckHeadFormat(const std::string& head) {
  const int64_t format = HeadField(head, "format");
  if (format <= kHistoryFormat) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat("the configuration's history has format ", format,
                                                    ", and this version knows ", kHistoryFormat, "; use a later Keel"));
}

int64_t NumberInHead(const std::string& head, const std::string& id) { return HeadField(head, id); }

}  // namespace keel::release
