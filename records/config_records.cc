#include "records/config_records.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "base/bounded_json.h"
#include "base/sha256.h"
#include "base/string_view.h"
#include "base/utf8.h"

namespace keel::records {
namespace {

constexpr size_t kFilesIdDigits = 16;
constexpr size_t kInstanceNameBytesMax = 253;
constexpr size_t kReportReasonBytesMax = 1000;

bool TakeCountedBytes(std::string_view* rest, std::string* bytes) {
  const size_t colon = rest->find(':');
  size_t size = 0;
  if (colon == std::string_view::npos || !absl::SimpleAtoi(ToAbsl(rest->substr(0, colon)), &size) ||
      size > rest->size() - colon - 1) {
    return false;
  }
  *bytes = rest->substr(colon + 1, size);
  rest->remove_prefix(colon + 1 + size);
  return true;
}

}  // namespace

std::string EncodeFiles(const ConfigFiles& files) {
  std::string encoded;
  for (const auto& [name, text] : files) absl::StrAppend(&encoded, name.size(), ":", name, text.size(), ":", text);
  return encoded;
}

std::optional<ConfigFiles> DecodeFiles(std::string_view encoded) {
  ConfigFiles files;
  for (std::string name; !encoded.empty();) {
    if (!TakeCountedBytes(&encoded, &name) || !TakeCountedBytes(&encoded, &files[name])) return std::nullopt;
  }
  return files;
}

std::string IdOfFiles(const ConfigFiles& files) {
  Sha256 hash;
  hash.Update(EncodeFiles(files));
  return absl::BytesToHexString(hash.Finish()).substr(0, kFilesIdDigits);
}

bool IsIdOfFiles(std::string_view text) {
  return text.size() == kFilesIdDigits && text.find_first_not_of("0123456789abcdef") == std::string_view::npos;
}

absl::Status CheckInstanceName(const std::string& name) {
  if (!name.empty() && name.size() <= kInstanceNameBytesMax && IsUtf8(name) &&
      std::ranges::none_of(name, [](unsigned char c) { return c < ' ' || c == '/'; })) {
    return absl::OkStatus();
  }
  return absl::InvalidArgumentError(absl::StrCat("the instance's name '", absl::CHexEscape(name), "' must be 1 to ",
                                                 kInstanceNameBytesMax, " bytes of text without a slash"));
}

std::string EncodeReport(const ConfigReport& report) {
  const nlohmann::json json = {{"instance", report.instance},
                               {"labels", report.labels},
                               {"running", report.running},
                               {"refused", report.refused},
                               {"changing", report.changing},
                               {"restarts", report.restarts},
                               {"reads_kept", report.reads_kept},
                               {"healthy", report.healthy},
                               {"reason", report.reason.substr(0, kReportReasonBytesMax)}};
  return json.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
}

std::optional<ConfigReport> DecodeReport(std::string_view stored) {
  try {
    const nlohmann::json json = ParseJsonRecord(stored);
    ConfigReport report;
    json.at("instance").get_to(report.instance);
    json.at("labels").get_to(report.labels);
    json.at("running").get_to(report.running);
    json.at("refused").get_to(report.refused);
    json.at("reason").get_to(report.reason);
    json.at("healthy").get_to(report.healthy);
    report.changing = json.value("changing", false);
    report.restarts = json.value("restarts", false);
    report.reads_kept = json.value("reads_kept", false);
    return report;
  } catch (const nlohmann::json::exception&) {
    return std::nullopt;
  }
}

}  // namespace keel::records
