#include <algorithm>
#include <future>
#include <memory>
#include <nlohmann/json.hpp>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/time/clock.h"
#include "certificate/certificate_facts.h"
#include "certificate/pair_files.h"
#include "keel/client.h"
#include "keel/cluster.h"
#include "server/frontend/ops/checkup/checkup.h"
#include "tools/keelctl/commands.h"
#include "tools/keelctl/http_get.h"
#include "tools/keelctl/json_line.h"

namespace keel::ctl {
namespace {

// Spread over a second, so that whole seconds give bounds of a fraction of one.
constexpr int kClockLooks = 4;
constexpr absl::Duration kBetweenLooks = absl::Milliseconds(250);

absl::StatusOr<CheckedStatus> StatusToCheck(const absl::StatusOr<StatusResponse>& status) {
  if (!status.ok()) return status.status();
  return CheckedStatus{.header = {status->header.cluster_id, status->header.member_id, status->header.revision},
.version = status->version,
.db_size_in_use = status->db_size_in_use,
.db_size_quota = status->db_size_quota,
.leader = status->leader,
.raft_index = status->raft_index,
.raft_term = status->raft_term,
.raft_applied_index = status->raft_applied_index,
.errors = status->errors};
}

void AskMember(const Context& context, Client& client, MemberFacts* member) {
  // The metrics are read in any case, because Status needs a login, and a login needs a quorum.
  auto status = std::async(std::launch::async, [&] { return client.maintenance().Status(member->endpoint); });
  const auto page = HttpGet(member->endpoint, "/metrics", context.flags.tls, context.flags.command_timeout);
  member->status = StatusToCheck(status.get());
  if (!page.ok()) {
    member->metrics = page.status();
    return;
  }
  member->metrics = MetricsPage::Parse(page->body);
  member->certificates = page->certificates;
  for (int look = 0; look < kClockLooks; ++look) {
    const auto health = HttpGet(member->endpoint, "/version", context.flags.tls, context.flags.command_timeout);
    if (!health.ok() || !health->server_time) return;
    member->clock.Narrow(health->asked, health->answered, *health->server_time);
    if (look + 1 < kClockLooks) absl::SleepFor(kBetweenLooks);
  }
}

// The members as the cluster lists them; the endpoints as given when it cannot be asked.
std::vector<MemberFacts> ListMembers(const Context& context, Client& client) {
  std::vector<MemberFacts> members;
  auto listed = client.cluster().List({.linearizable = false});
  if (!listed.ok()) {
    for (const std::string& endpoint : context.flags.endpoints)
      members.push_back({.name = endpoint, .endpoint = endpoint});
    return members;
  }
  for (const Member& member : listed->members) {
    members.push_back({.name = member.name.empty() ? std::string(absl::StrCat(absl::Hex(member.id))) : member.name,
                       .endpoint = member.client_urls.empty() ? "" : member.client_urls.front(),
                       .id = member.id,
                       .peer_urls = member.peer_urls,
                       .learner = member.is_learner || member.is_observer});
  }
  return members;
}

// Of the file that --cert names; a file that cannot be read has kept the client from being made.
std::vector<Certificate> OwnCertificates(const Context& context) {
  std::vector<Certificate> certificates;
  if (!context.flags.tls || context.flags.tls->cert_file.empty()) return certificates;
  const auto pem = ReadPemFile(context.flags.tls->cert_file);
  const auto read = pem.ok() ? ReadCertificates(*pem) : pem.status();
  if (!read.ok()) return certificates;
  for (const CertificateFacts& facts : *read) {
    certificates.push_back({.subject = facts.name, .expires = facts.not_after});
  }
  return certificates;
}

ClusterFacts Gather(const Context& context, Client& client) {
  ClusterFacts facts{
      .now = absl::Now(), .members = ListMembers(context, client), .own_certificates = OwnCertificates(context)};
  // The list is one endpoint's, and the others may belong to another cluster.
  for (const std::string& endpoint : context.flags.endpoints) {
    const bool is_listed = std::any_of(facts.members.begin(), facts.members.end(), [&](const MemberFacts& member) {
      return member.endpoint == endpoint || member.endpoint.ends_with("://" + endpoint);
    });
    if (!is_listed) facts.other_endpoints.push_back({.name = endpoint, .endpoint = endpoint});
  }
  std::vector<std::future<void>> asked;
  for (auto* list : {&facts.members, &facts.other_endpoints}) {
    for (MemberFacts& member : *list) {
      if (member.endpoint.empty()) continue;
      asked.push_back(
          std::async(std::launch::async, [&context, &client, &member] { AskMember(context, client, &member); }));
    }
  }
  const absl::Time start = absl::Now();
  auto read = client.kv().Get("health", {.count_only = true});
  // A refusal, too, has been confirmed by a quorum.
  const bool answered = read.ok() || absl::IsPermissionDenied(read.status());
  if (answered) {
    facts.read = absl::Now() - start;
  } else {
    facts.read = absl::Status(read.status().code(), ErrorText(read.status()));
  }
  for (auto& each : asked) each.get();
  AttributeAnswers(&facts);
  return facts;
}

Outcome RunDoctor(Context& context) {
  auto client = context.client();
  if (!client.ok()) return Outcome::Of(client.status(), kExitBadConnection);
  const std::vector<Finding> findings = Examine(Gather(context, **client));
  Severity worst = Severity::kOk;
  auto json = nlohmann::ordered_json::array();
  for (const Finding& finding : findings) {
    worst = std::max(worst, finding.severity);
    if (context.flags.format == Format::kJson) {
      nlohmann::ordered_json row = {
          {"severity", SeverityName(finding.severity)}, {"subject", finding.subject}, {"finding", finding.text}};
      if (!finding.advice.empty()) row["advice"] = finding.advice;
      json.push_back(row);
      continue;
    }
    context.out << absl::StrFormat("%-8s %-13s %s\n", SeverityName(finding.severity), finding.subject, finding.text);
    if (!finding.advice.empty()) context.out << absl::StrFormat("%-22s what to do: %s\n", "", finding.advice);
  }
  if (context.flags.format == Format::kJson) context.out << JsonLine(json);
  return {static_cast<int>(worst)};
}

}  // namespace

void AddDoctorCommand(CLI::App& app, Context& context, Outcome& outcome) {
  AddCommand(app, "doctor", "examine the cluster and say what to do; status 0: well, 1: warnings, 2: problems",
             Formats::kTextOrJson, context, outcome, [&context] { return RunDoctor(context); });
}

}  // namespace keel::ctl
