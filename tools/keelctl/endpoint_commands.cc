#include <algorithm>
#include <future>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "base/clock.h"
#include "tools/keelctl/commands.h"
#include "tools/keelctl/duration_flag.h"
#include "tools/keelctl/endpoint_set.h"
#include "tools/keelctl/http_get.h"
#include "tools/keelctl/printer.h"

namespace keel::ctl {
namespace {

// Of `health --wait`: servers that start are there within seconds.
constexpr absl::Duration kBetweenChecks = absl::Milliseconds(100);
constexpr absl::Duration kVoteCheckTimeout = absl::Seconds(2);

// Healthy: a linearizable read succeeds there, no alarm is active, and the member reports no damage.
EndpointHealth CheckHealth(Client& client, const std::string& endpoint) {
  EndpointHealth health{.endpoint = endpoint};
  const absl::Time start = absl::Now();
  auto read = client.kv().Get("health", {}, {.endpoint = endpoint});
  health.took = absl::Now() - start;
  if (!read.ok() && read.status().code() != absl::StatusCode::kPermissionDenied) {
    health.error = Outcome::Of(read.status()).message;
    return health;
  }
  auto alarms = client.maintenance().Alarms({.endpoint = endpoint});
  if (!alarms.ok()) {
    health.error = "Unable to fetch the alarm list";
    return health;
  }
  if (!alarms->alarms.empty()) {
    health.error = "Active Alarm(s): ";
    for (const Alarm& alarm : alarms->alarms) absl::StrAppend(&health.error, AlarmName(alarm.type), " ");
    return health;
  }
  // A member with damaged or missing files still reads. Only its errors about them refer to its log.
  const auto status = client.maintenance().Status(endpoint);
  for (const std::string& error : status.ok() ? status->errors : std::vector<std::string>()) {
    if (absl::EndsWith(error, "; see its log")) health.error = error;
  }
  health.healthy = health.error.empty();
  return health;
}

// The member runs the same checks for /health, which needs no login.
EndpointHealth CheckHealthPage(const GlobalFlags& flags, const std::string& endpoint) {
  EndpointHealth health{.endpoint = endpoint};
  const absl::Time start = absl::Now();
  const absl::StatusOr<HttpPage> page = HttpGet(endpoint, "/health", flags.tls, flags.command_timeout);
  health.took = absl::Now() - start;
  health.healthy = page.ok() && page->body.starts_with(R"({"health":"true")");
  if (!health.healthy) health.error = page.ok() ? "/health does not say that it is" : ErrorText(page.status());
  return health;
}

// At once, so that a dead endpoint does not hold back the rest.
std::vector<EndpointHealth> CheckAll(const std::function<EndpointHealth(const std::string&)>& check_one,
                                     const std::vector<std::string>& endpoints) {
  std::vector<std::future<EndpointHealth>> checks;
  for (const std::string& endpoint : endpoints) {
    checks.push_back(std::async(std::launch::async, check_one, endpoint));
  }
  std::vector<EndpointHealth> rows;
  for (auto& check : checks) rows.push_back(check.get());
  return rows;
}

// "member 91bc3c398fb3c146 has not started"; empty: all have, so that --cluster names every one.
std::string WhoHasNotStarted(Client& client) {
  auto members = client.cluster().List();
  if (!members.ok()) return ErrorText(members.status());
  for (const Member& member : members->members) {
    if (!member.is_started()) return absl::StrCat("member ", absl::Hex(member.id), " has not started");
  }
  return "";
}

// Returns an endpoint whose new member serves but does not vote yet, or an empty string. A loop that replaces one member
// after the other must not go on before it votes.
std::string WhoLacksItsVote(const GlobalFlags& flags, const std::vector<std::string>& endpoints) {
  for (const std::string& endpoint : endpoints) {
    const auto page = HttpGet(endpoint, "/readyz/non_learner", flags.tls, kVoteCheckTimeout, {.takes_any_status = true});
    if (page.ok() && absl::StrContains(page->body, "not supported for learner")) return endpoint;
  }
  return "";
}

Outcome RunHealth(Context& context, bool whole_cluster, const std::string& wait, bool over_http) {
  absl::Duration patience;
  if (!ReadDurationFlag(wait, &patience) || patience < absl::ZeroDuration()) {
    return Outcome::BadArguments(absl::StrCat("--wait: '", wait, "' is not a duration, such as 30s"));
  }
  auto client = context.client();
  if (!client.ok()) return Outcome::Of(client.status(), kExitBadConnection);
  const absl::Time give_up = Clock::Real().Now() + patience;
  const bool waits = patience > absl::ZeroDuration();
  const auto check_one = [&](const std::string& endpoint) {
    return over_http ? CheckHealthPage(context.flags, endpoint) : CheckHealth(**client, endpoint);
  };
  while (true) {
    const std::string missing = waits && whole_cluster ? WhoHasNotStarted(**client) : "";
    auto endpoints = EndpointSet(context, whole_cluster);
    std::vector<EndpointHealth> rows;
    if (endpoints.ok()) rows = CheckAll(check_one, *endpoints);
    const bool healthy =
        endpoints.ok() && std::all_of(rows.begin(), rows.end(), [](const EndpointHealth& row) { return row.healthy; });
    const std::string voteless = waits && healthy ? WhoLacksItsVote(context.flags, *endpoints) : "";
    if (waits && (!healthy || !missing.empty() || !voteless.empty()) && Clock::Real().Now() < give_up) {
      absl::SleepFor(kBetweenChecks);
      continue;
    }
    if (!endpoints.ok()) return Outcome::Of(endpoints.status());
    for (EndpointHealth& row : rows) row.error = WithReasonToWait(row.error, row.endpoint, context.flags.tls);
    PrinterFor(context)->Health(rows);
    if (!voteless.empty()) context.err << "Warning: " << voteless << " does not vote yet, so stop no other member\n";
    if (!healthy) return {kExitError, "unhealthy cluster"};
    return missing.empty() ? Outcome::Ok() : Outcome{kExitError, missing};
  }
}

// Rows of those that answered; the others are named on stderr and make the command fail.
template <typename Row, typename Ask>
Outcome ForEachEndpoint(Context& context, bool whole_cluster, const char* what, const Ask& ask,
                        std::vector<Row>* rows) {
  auto endpoints = EndpointSet(context, whole_cluster);
  if (!endpoints.ok()) return Outcome::Of(endpoints.status());
  Outcome outcome;
  for (const std::string& endpoint : *endpoints) {
    auto answer = ask(endpoint);
    if (answer.ok()) {
      rows->push_back({endpoint, *std::move(answer)});
    } else {
      context.err << "Failed to get the " << what << " of endpoint " << endpoint << " ("
                  << WithReasonToWait(Outcome::Of(answer.status()).message, endpoint, context.flags.tls) << ")\n";
      outcome.code = kExitError;
    }
  }
  return outcome;
}

Outcome RunStatus(Context& context, bool whole_cluster) {
  auto client = context.client();
  if (!client.ok()) return Outcome::Of(client.status(), kExitBadConnection);
  std::vector<EndpointStatus> rows;
  const Outcome outcome = ForEachEndpoint(
      context, whole_cluster, "status",
      [&](const std::string& endpoint) { return (*client)->maintenance().Status(endpoint); }, &rows);
  PrinterFor(context)->Status(rows);
  return outcome;
}

Outcome RunHashKv(Context& context, bool whole_cluster, int64_t revision) {
  auto client = context.client();
  if (!client.ok()) return Outcome::Of(client.status(), kExitBadConnection);
  std::vector<EndpointHash> rows;
  const Outcome outcome = ForEachEndpoint(
      context, whole_cluster, "hash",
      [&](const std::string& endpoint) { return (*client)->maintenance().HashKv(endpoint, revision); }, &rows);
  PrinterFor(context)->Hashes(rows);
  return outcome;
}

}  // namespace

void AddEndpointCommands(CLI::App& app, Context& context, Outcome& outcome) {
  CLI::App* endpoint = AddGroup(app, "endpoint", "health, state and hashes of single members");
  auto whole_cluster = std::make_shared<bool>(false);
  auto revision = std::make_shared<int64_t>(0);
  endpoint->add_flag("--cluster", *whole_cluster, "every member of the cluster");
  auto wait = std::make_shared<std::string>("0s");
  auto http = std::make_shared<bool>(false);
  CLI::App* health =
      AddCommand(*endpoint, "health", "whether each endpoint commits", Formats::kNoProtobuf, context, outcome,
                 [&context, whole_cluster, wait, http] { return RunHealth(context, *whole_cluster, *wait, *http); });
  health->add_flag("--http", *http, "ask the page /health, which needs no login");
  health->add_option("--wait", *wait, "ask again until all are healthy and new members vote, for so long (such as 30s)")
      ->type_name("DURATION");
  AddCommand(*endpoint, "status", "where each endpoint stands", Formats::kNoProtobuf, context, outcome,
             [&context, whole_cluster] { return RunStatus(context, *whole_cluster); });
  AddCommand(*endpoint, "hashkv", "hash of the keyspace and its history", Formats::kNoProtobuf, context, outcome,
             [&context, whole_cluster, revision] { return RunHashKv(context, *whole_cluster, *revision); })
      ->add_option("--rev", *revision, "hash up to this revision; 0: the newest");
}

}  // namespace keel::ctl
