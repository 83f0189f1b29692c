#include "server/frontend/console/overview.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "base/version.h"
#include "server/frontend/rest/json_text.h"

namespace keel::server {
namespace {

// No rates are computed from samples further apart than this, because the average would not be current.
constexpr absl::Duration kRateIntervalMax = absl::Seconds(30);

// Runs the `keelctl doctor` checks, unless a member is too old to report its metrics and would appear to be down.
std::vector<Finding> FindingsOf(const ClusterFacts& facts) {
  std::vector<std::string> older;
  for (const MemberFacts& member : facts.members) {
    if (absl::IsUnimplemented(member.status.status())) older.push_back(member.name);
  }
  if (older.empty()) return Examine(facts);
  return {{.severity = Severity::kWarning,
           .subject = "versions",
           .text = absl::StrCat("no checks were run: the version of ", absl::StrJoin(older, ", "),
                                " does not report to the console"),
           .advice = "run `keelctl doctor`, and finish the rolling upgrade"}};
}

const char* RoleOf(const storage::MemberRecord& record, const MemberFacts& facts) {
  if (record.learner) return "learner";
  if (record.observer) return "observer";
  if (!facts.status.ok()) return "voter";
  return facts.status->is_leader() ? "leader" : "follower";
}

// Adds the figures of repairs and of the archive, if the member reports them. Times are in Unix seconds, or 0.
void AddUpkeep(const MetricsPage& page, nlohmann::json& json) {
  json["compact_revision"] = page.Sum("etcd_debugging_mvcc_compact_revision");
  if (page.has("keel_member_damaged")) {
    json["repair"] = {{"damaged", page.Sum("keel_member_damaged") > 0},
                      {"abstains", page.Sum("keel_member_abstains") > 0},
                      {"repaired", page.Sum("keel_repair_last_timestamp_seconds")},
                      {"set_aside_bytes", page.Sum("keel_repair_set_aside_bytes")},
                      {"scrubbed", page.Sum("keel_scrub_last_success_timestamp_seconds")}};
  }
  if (page.has("keel_archive_lag_seconds")) {
    json["archive"] = {{"first_base", page.Sum("keel_archive_first_base_timestamp_seconds")},
                       {"last_base", page.Sum("keel_archive_last_base_timestamp_seconds")},
                       {"lag_seconds", page.Sum("keel_archive_lag_seconds")},
                       {"lag_limit_seconds", page.Sum("keel_archive_lag_limit_seconds")},
                       {"failures", page.Sum("keel_archive_failures_total")}};
  }
}

// Describes one member. 64-bit integers become strings, as in the gateway's JSON.
nlohmann::json MemberJson(const storage::MemberRecord& record, const MemberFacts& facts, const MemberRates& rates) {
  nlohmann::json json = {{"id", absl::StrCat(absl::Hex(record.id))},
                         {"name", facts.name},
                         {"role", RoleOf(record, facts)},
                         {"started", !record.client_urls.empty()},
                         {"peer_urls", record.peer_urls},
                         {"client_urls", record.client_urls}};
  if (!facts.status.ok()) {
    json["older_version"] = absl::IsUnimplemented(facts.status.status());
    json["error"] = std::string(facts.status.status().message());
    return json;
  }
  const CheckedStatus& status = *facts.status;
  json["has_leader"] = status.leader != 0;
  json["term"] = absl::StrCat(status.raft_term);
  json["revision"] = absl::StrCat(status.header.revision);
  json["used_bytes"] = status.db_size_in_use;
  json["limit_bytes"] = status.db_size_quota;
  if (!facts.metrics.ok()) return json;
  json["keys"] = facts.metrics->Sum("etcd_debugging_mvcc_keys_total");
  json["lag"] = rates.lag;
  json["watchers"] = rates.watchers;
  json["resident_bytes"] = rates.resident_bytes;
  AddUpkeep(*facts.metrics, json);
  return json;
}

nlohmann::json RatesJson(const MemberRates& rates) {
  return {{"reads", rates.reads_per_second},
          {"writes", rates.writes_per_second},
          {"request_p99_seconds", rates.request_p99_seconds},
          {"fsync_p99_seconds", rates.fsync_p99_seconds},
          {"cpu", rates.cpu_share}};
}

}  // namespace

std::string Overview::Render(const std::vector<storage::MemberRecord>& members, const ClusterFacts& facts,
                             absl::Time taken) {
  std::vector<MemberSample> before;
  std::vector<MemberSample> now;
  for (const MemberFacts& member : facts.members) {
    now.push_back({.endpoint = absl::StrCat(member.id), .taken = taken, .metrics = member.metrics});
    const auto earlier = std::find_if(before_.begin(), before_.end(), [&](const MemberSample& sample) {
      return sample.endpoint == now.back().endpoint && taken - sample.taken <= kRateIntervalMax;
    });
    before.push_back(earlier == before_.end() ? MemberSample{} : std::move(*earlier));
  }
  const std::vector<MemberRates> rates = RatesBetween(before, now);

  nlohmann::json json = {
      {"version", kVersion}, {"members", nlohmann::json::array()}, {"findings", nlohmann::json::array()}};
  for (size_t i = 0; i < members.size(); ++i) {
    nlohmann::json member = MemberJson(members[i], facts.members[i], rates[i]);
    if (before[i].metrics.ok() && now[i].metrics.ok()) member["rates"] = RatesJson(rates[i]);
    json["members"].push_back(std::move(member));
  }
  for (const Finding& finding : FindingsOf(facts)) {
    json["findings"].push_back({{"severity", SeverityName(finding.severity)},
                                {"subject", finding.subject},
                                {"text", finding.text},
                                {"advice", finding.advice}});
  }
  before_ = std::move(now);
  return JsonText(json);
}

}  // namespace keel::server
