#include "server/layers/config/instance_routes.h"

#include <algorithm>
#include <set>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "base/status_macros.h"
#include "base/utf8.h"
#include "records/release/file_modes.h"
#include "records/release/file_rules.h"
#include "records/release/instances.h"
#include "server/frontend/rest/blocking_query.h"
#include "server/frontend/rest/json_text.h"

namespace keel::server::configs {
namespace {

constexpr absl::Duration kReleaseWaitDefault = absl::Minutes(1);
constexpr absl::Duration kReleaseWaitMax = absl::Minutes(10);
constexpr int64_t kReportTtlDefault = 30;
constexpr uint64_t kReportTtlMax = 3600;
constexpr size_t kCopiesWhileRendering = 4;

// A misspelt name would otherwise put an instance into the wrong stage, or hide its refusal.
absl::Status CheckKnownName(const std::string& name, const std::set<std::string>& known) {
  if (known.contains(name)) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat("'", name, "' is not one of ", absl::StrJoin(known, ", ")));
}

absl::Status CheckIdOrEmpty(const char* name, const std::string& id) {
  if (id.empty() || records::IsIdOfFiles(id)) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat(name, ": '", id, "' is not the \"id\" of a release, which has 16 hexadecimal digits"));
}

std::vector<records::Pair> PairsBelow(rest::Reading& reading, const std::string& prefix) {
  std::vector<records::Pair> pairs;
  reading.ForEachKey(prefix, [&](const std::string& key) {
    pairs.push_back({.key = key, .value = reading.keys().Get(key).value_or(Overlay::Stored()).value});
    reading.Reserve(kCopiesWhileRendering * (sizeof(records::Pair) + key.size() + pairs.back().value.size()));
  });
  return pairs;
}

// Returns an empty record if the caller may not read the head, which only adds the release's number.
Overlay::Stored HeadOf(rest::Reading& reading, const std::string& prefix) {
  const std::string key = release::HeadKey(prefix);
  return (reading.MayRead(key) ? reading.keys().Get(key) : std::nullopt).value_or(Overlay::Stored());
}

// Returns a text that is equal for all instances that get the same answer.
std::string AudienceOf(const std::string& prefix, const records::ConfigInstance& instance, rest::Reading& reading) {
  std::string audience = absl::StrCat(HeadOf(reading, prefix).mod, ":");
  std::string last_header;
  bool is_selected = false;
  reading.ForEachKey(records::StagedKey(prefix), [&](const std::string& key) {
    std::string header = reading.keys().Get(key).value_or(Overlay::Stored()).value;
    header.resize(header.find('\n') + 1);
    if (std::exchange(last_header, header) != header) {
      const std::optional<records::StagedChange> change = records::DecodeStagedChange(header);
      is_selected = change.has_value() && records::Selects(change->selector, instance);
    }
    audience += is_selected ? '1' : '0';
  });
  return audience;
}

HttpHeaders::value_type TagOf(const std::string& id) { return {"ETag", absl::StrCat("\"", id, "\"")}; }

absl::StatusOr<HttpResponse> RenderOffer(const std::string& prefix, const records::ConfigInstance& instance,
                                         rest::Reading& reading) {
  const release::Offer offer =
      release::OfferFor(instance, prefix, PairsBelow(reading, prefix), PairsBelow(reading, records::StagedKey(prefix)),
                        HeadOf(reading, prefix).value);
  if (reading.is_cut()) return HttpResponse();
  if (offer.files.empty()) return absl::NotFoundError(absl::StrCat("nothing is released below ", prefix));
  KEEL_RETURN_IF_ERROR(release::CheckFileNames(offer.files));
  rest::Json json = {{"id", offer.id},
                     {"release", offer.number},
                     {"staged", offer.is_staged},
                     {"files", rest::Json::object()},
                     {"binary_files", rest::Json::object()}};
  for (const auto& [name, mode] : release::ModesOf(offer.files)) json["modes"][name] = absl::StrFormat("%03o", mode);
  for (const auto& [name, bytes] : offer.files) {
    if (name == records::kModesFile) continue;
    const bool is_text = IsUtf8(bytes);
    json[is_text ? "files" : "binary_files"][name] = is_text ? bytes : absl::Base64Escape(bytes);
  }
  HttpResponse response = rest::JsonResponse(JsonText(json));
  response.headers.push_back(TagOf(offer.id));
  return response;
}

absl::StatusOr<rest::BlockingQuery> ReleaseQuery(const Query& given) {
  for (const auto& [name, value] : given.pairs)
    KEEL_RETURN_IF_ERROR(CheckKnownName(name, {"prefix", "instance", "label", "known", "wait"}));
  KEEL_ASSIGN_OR_RETURN(const std::string prefix, release::ConfigPrefix(given.First("prefix")));
  records::ConfigInstance instance{.instance = given.First("instance")};
  for (const std::string& label : given.All("label")) {
    const size_t equals = label.find('=');
    if (equals == 0 || equals == std::string::npos ||
        !instance.labels.emplace(label.substr(0, equals), label.substr(equals + 1)).second)
      return absl::InvalidArgumentError(absl::StrCat("label: '", label, "' is not NAME=VALUE, or repeats a name"));
  }
  const std::string known = given.First("known");
  KEEL_RETURN_IF_ERROR(CheckIdOrEmpty("known", known));
  const std::optional<absl::Duration> wait =
      given.Has("wait") ? rest::ParseGoDuration(given.First("wait")) : kReleaseWaitDefault;
  if (!wait.has_value() || *wait > kReleaseWaitMax)
    return absl::InvalidArgumentError(
        absl::StrCat("wait: '", given.First("wait"), "' is not a duration up to 10m, such as 30s"));

  rest::BlockingQuery query{.needs = NeedsOfPrefix(Access::kRead, prefix),
                            .render = std::bind_front(RenderOffer, prefix, instance),
                            .name = prefix,
                            .wait = *wait,
                            .variant = std::bind_front(AudienceOf, prefix, instance)};
  query.needs.Add(NeedsOfPrefix(Access::kRead, records::StagedKey(prefix)));
  if (!known.empty())
    query.is_known = [tag = TagOf(known)](const HttpResponse& response) {
      return std::ranges::count(response.headers, tag) > 0;
    };
  return query;
}

absl::StatusOr<records::ConfigReport> ReportOf(const rest::JsonFields& fields) {
  for (const auto& field : fields.json().items())
    KEEL_RETURN_IF_ERROR(CheckKnownName(field.key(), {"prefix", "instance", "labels", "running", "refused", "reason",
                                                      "healthy", "changing", "restarts", "ttl"}));
  records::ConfigReport report{.instance = fields.Text("instance"),
                               .labels = fields.TextMap("labels"),
                               .running = fields.Text("running"),
                               .refused = fields.Text("refused"),
                               .reason = fields.Text("reason"),
                               .healthy = fields.At("healthy").is_null() || fields.Flag("healthy"),
                               .changing = fields.Flag("changing"),
                               .restarts = fields.Flag("restarts")};
  KEEL_RETURN_IF_ERROR(records::CheckInstanceName(report.instance));
  KEEL_RETURN_IF_ERROR(CheckIdOrEmpty("running", report.running));
  KEEL_RETURN_IF_ERROR(CheckIdOrEmpty("refused", report.refused));
  return report;
}

// Renews `lease` if it exists with this TTL, and else grants one.
absl::StatusOr<int64_t> LeaseFor(BlockingCall& call, int64_t lease, int64_t ttl) {
  if (lease != 0) {
    pb::LeaseKeepAliveRequest renewal;
    pb::LeaseKeepAliveResponse renewed;
    renewal.set_id(lease);
    KEEL_RETURN_IF_ERROR(call.Execute(renewal, &renewed));
    if (renewed.ttl() == ttl) return lease;
  }
  pb::LeaseGrantRequest grant;
  pb::LeaseGrantResponse granted;
  grant.set_ttl(ttl);
  KEEL_RETURN_IF_ERROR(call.Execute(grant, &granted));
  return granted.id();
}

}  // namespace

void ServeRelease(rest::Call& call) {
  absl::StatusOr<rest::BlockingQuery> query = ReleaseQuery(call.query);
  query.ok() ? rest::Answer(call, *std::move(query)) : call.Fail(query.status());
}

absl::Status TakeReport(BlockingCall& call, rest::Json& answer) {
  const absl::StatusOr<records::ConfigReport> report = ReportOf(call.fields());
  const absl::StatusOr<std::string> prefix = release::ConfigPrefix(call.fields().Text("prefix"));
  const auto asked_ttl = static_cast<int64_t>(call.fields().Number("ttl", kReportTtlMax));
  for (const absl::Status& status : {call.fields_status(), report.status(), prefix.status()})
    KEEL_RETURN_IF_ERROR(status);
  const int64_t ttl = call.GrantedTtl(asked_ttl == 0 ? kReportTtlDefault : asked_ttl);
  answer["ttl"] = ttl;

  const std::string key = records::ReportsPrefix(*prefix) + report->instance;
  Overlay::Stored stored;
  KEEL_RETURN_IF_ERROR(call.Look([&](rest::Reading& reading) {
    stored = reading.keys().Get(key).value_or(Overlay::Stored());
    return reading.Authorize(NeedsOfKey(Access::kWrite, key));
  }));
  KEEL_ASSIGN_OR_RETURN(const int64_t lease, LeaseFor(call, stored.lease, ttl));
  const std::string value = records::EncodeReport(*report);
  if (lease == stored.lease && value == stored.value) return absl::OkStatus();
  return call.commit()({.ops = {records::Op::Put(key, value, lease)}}).status();
}

}  // namespace keel::server::configs
