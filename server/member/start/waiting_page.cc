#include "server/member/start/waiting_page.h"

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"

namespace keel::server {
namespace {

std::string GaugeLines(const char* name, uint64_t value, const Metrics::Labels& labels = {}) {
  const std::string pairs = absl::StrJoin(labels, ",", [](std::string* out, const auto& label) {
    absl::StrAppend(out, label.first, "=\"",
                    absl::StrReplaceAll(label.second, {{"\\", "\\\\"}, {"\"", "\\\""}, {"\n", "\\n"}}), "\"");
  });
  return absl::StrCat("# TYPE ", name, " gauge\n", name, labels.empty() ? "" : "{" + pairs + "}", " ", value, "\n");
}

}  // namespace

std::string WaitingPage(const joining::Standing& own, const std::string& reason, const Metrics::Labels& advice,
                        uint64_t set_aside_bytes) {
  const bool is_damaged =
      own.directory_of().empty() && (own.state() != joining::Standing::SOUND || own.log() != joining::Standing::SOUND);
  return absl::StrCat(GaugeLines("etcd_server_has_leader", 0), GaugeLines("keel_member_damaged", is_damaged),
                      GaugeLines("keel_member_abstains", is_damaged),
                      GaugeLines("keel_member_waiting_info", 1, {{"reason", reason}}),
                      GaugeLines("keel_recovery_info", !advice.empty(), advice),
                      GaugeLines("keel_repair_set_aside_bytes", set_aside_bytes));
}

}  // namespace keel::server
