#include "server/frontend/etcd/trace/request_report.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "base/string_view.h"
#include "server/store/rights/needs.h"
#include "server/transport/rpc/rpc_headers.h"

namespace keel::server {
namespace {

std::string EscapeKey(std::string_view key) { return EscapeBounded(key, RequestReport::kKeyBytesMax, " ,[()"); }

// Adds the request's keys to `report`. Omits Needs::user, which in a login may be a password typed into the wrong
// field.
void ReportKeys(const Needs& needs, RequestReport* report) {
  std::vector<Needs::Keys> shown;
  for (const Needs::Keys& keys : needs.keys) {
    const auto same = [&](const Needs::Keys& other) {
      return other.key == keys.key && other.range_end == keys.range_end;
    };
    if (std::any_of(shown.begin(), shown.end(), same)) continue;
    if (shown.size() == RequestReport::kKeysMax) {
      ++report->keys_omitted;
      continue;
    }
    if (!shown.empty()) report->keys.push_back(' ');
    shown.push_back(keys);
    if (keys.range_end.empty()) {
      report->keys += EscapeKey(keys.key);
    } else {
      absl::StrAppend(&report->keys, "[", EscapeKey(keys.key), ",", EscapeKey(keys.range_end), ")");
    }
  }
  if (!needs.leases.empty()) report->lease = absl::StrCat(absl::Hex(needs.leases.front().id, absl::kZeroPad16));
}

}  // namespace

RequestReport ReportOf(const FinishedRequest& request, const MemberActivity* activity) {
  RequestReport report;
  report.service = request.service;
  report.method = request.method;
  report.user = EscapeBounded(request.user, RequestReport::kKeyBytesMax);
  if (request.headers.origin != nullptr) {
    report.client_address = EscapeBounded(request.headers.origin->address, RequestReport::kKeyBytesMax);
  }
  if (request.needs != nullptr) ReportKeys(*request.needs, &report);
  report.code = request.status.code();
  report.error = EscapeBounded(ToStd(request.status.message()), RequestReport::kErrorBytesMax);
  report.request_bytes = request.request_bytes;
  report.response_bytes = request.response_bytes;
  report.revision = request.revision;
  report.interval = request.interval;
  if (request.timeline != nullptr) {
    report.log_index = request.timeline->apply.index;
    report.batch_entries = request.timeline->apply.batch_entries;
    report.stages = StagesOf(*request.timeline, request.interval, activity);
  }
  return report;
}

std::string EscapeBounded(std::string_view text, size_t bytes_max, std::string_view reserved) {
  std::string escaped;
  for (const char c : text.substr(0, bytes_max)) {
    const auto byte = static_cast<unsigned char>(c);
    if (absl::ascii_isprint(byte) && c != '\\' && reserved.find(c) == std::string_view::npos) {
      escaped.push_back(c);
    } else {
      absl::StrAppend(&escaped, "\\x", absl::Hex(byte, absl::kZeroPad2));
    }
  }
  if (text.size() > bytes_max) absl::StrAppend(&escaped, "...(+", text.size() - bytes_max, ")");
  return escaped;
}

}  // namespace keel::server
