// The commands `upgrade status` and `downgrade validate | enable | cancel`.

#include <memory>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "keel/client.h"
#include "tools/keelctl/commands.h"
#include "tools/keelctl/json_line.h"
#include "tools/keelctl/text.h"

namespace keel::ctl {
namespace {

struct UpgradeReport {
  std::string endpoint;
  UpgradeStatusResponse status;
};

// Returns the upgrade status from the first endpoint that supports the call. Version 0.1 does not.
absl::StatusOr<UpgradeReport> AskUpgradeStatus(Client& client) {
  absl::Status failure = absl::UnimplementedError(
      "no endpoint runs Keel 0.2 or newer; name a member that has been upgraded with --endpoints");
  for (const std::string& endpoint : client.endpoints()) {
    absl::StatusOr<UpgradeStatusResponse> status = client.maintenance().UpgradeStatus(endpoint);
    if (status.ok()) return UpgradeReport{.endpoint = endpoint, .status = *std::move(status)};
    if (!absl::IsUnimplemented(status.status())) failure = status.status();
  }
  return failure;
}

bool RunsVersion(const UpgradeStatusResponse::Member& member, const std::string& version) {
  return member.version == version || absl::StartsWith(member.version, version + ".");
}

std::string UpgradeState(const UpgradeStatusResponse& status, const UpgradeStatusResponse::Member& member) {
  if (!member.answers) return member.name.empty() ? "not started" : "does not answer";
  if (!status.downgrade_target.empty()) {
    if (RunsVersion(member, status.downgrade_target)) return "downgraded";
    return member.ready_for_downgrade ? "ready to be downgraded" : "has not applied the downgrade yet";
  }
  for (const UpgradeStatusResponse::Member& other : status.members) {
    const bool is_newer = !other.version.empty() && !RunsVersion(other, status.cluster_version);
    if (is_newer && RunsVersion(member, status.cluster_version)) return "to be upgraded";
  }
  return "up to date";
}

std::string UpgradeText(const UpgradeStatusResponse& status) {
  std::string text = absl::StrCat("Cluster version: ", status.cluster_version,
                                  status.downgrade_target.empty() ? "" : " (a downgrade is enabled)", "\n");
  Table table({"ID", "NAME", "VERSION", "STATE"});
  for (const UpgradeStatusResponse::Member& member : status.members) {
    table.AddRow({absl::StrCat(absl::Hex(member.id)), member.name, member.version.empty() ? "unknown" : member.version,
                  UpgradeState(status, member)});
  }
  text += table.ToString();
  for (const UpgradeStatusResponse::Feature& feature : status.features) {
    if (feature.available) continue;
    absl::StrAppend(&text, "Held back until cluster version ", feature.since_version, ": ", feature.name, "\n");
  }
  return text;
}

std::string UpgradeJson(const UpgradeStatusResponse& status) {
  nlohmann::ordered_json json = {{"cluster_version", status.cluster_version},
                                 {"downgrade_target", status.downgrade_target},
                                 {"members", nlohmann::ordered_json::array()},
                                 {"features", nlohmann::ordered_json::array()}};
  for (const UpgradeStatusResponse::Member& member : status.members) {
    json["members"].push_back({{"id", absl::StrCat(absl::Hex(member.id))},
                               {"name", member.name},
                               {"version", member.version},
                               {"state", UpgradeState(status, member)}});
  }
  for (const UpgradeStatusResponse::Feature& feature : status.features) {
    json["features"].push_back(
        {{"name", feature.name}, {"since_version", feature.since_version}, {"available", feature.available}});
  }
  return JsonLine(json);
}

Outcome RunUpgradeStatus(Context& context) {
  const auto client = context.client();
  if (!client.ok()) return Outcome::Of(client.status(), kExitBadConnection);
  const absl::StatusOr<UpgradeReport> report = AskUpgradeStatus(**client);
  if (!report.ok()) return Outcome::Of(report.status());
  context.out << (context.flags.format == Format::kJson ? UpgradeJson(report->status) : UpgradeText(report->status));
  return Outcome::Ok();
}

Outcome RunDowngrade(Context& context, const char* what, DowngradeAction action, const std::string& version) {
  const auto client = context.client();
  if (!client.ok()) return Outcome::Of(client.status(), kExitBadConnection);
  // Prefers an endpoint newer than version 0.1, because 0.1 reports success for `downgrade cancel` but does nothing.
  const absl::StatusOr<UpgradeReport> report = AskUpgradeStatus(**client);
  if (!report.ok() && !absl::IsUnimplemented(report.status())) return Outcome::Of(report.status());
  CallOptions call;
  if (report.ok()) call.endpoint = report->endpoint;
  const auto response = (*client)->maintenance().Downgrade(action, version, call);
  if (!response.ok()) return Outcome::Of(response.status());
  context.out << "Downgrade " << what << " success, cluster version " << response->version << "\n";
  return Outcome::Ok();
}

}  // namespace

void AddUpgradeCommands(CLI::App& app, Context& context, Outcome& outcome) {
  CLI::App* const upgrade = AddGroup(app, "upgrade", "the versions of the members");
  AddCommand(*upgrade, "status", "show which version each member runs, and which features that holds back",
             Formats::kTextOrJson, context, outcome, [&context] { return RunUpgradeStatus(context); });

  CLI::App* const downgrade = AddGroup(app, "downgrade", "prepare the cluster for the previous version");
  const auto version = std::make_shared<std::string>();
  const auto add_downgrade = [&](const char* name, const char* help, DowngradeAction action) {
    return AddCommand(*downgrade, name, help, Formats::kIgnored, context, outcome,
                      [&context, version, name, action] { return RunDowngrade(context, name, action, *version); });
  };
  for (CLI::App* command :
       {add_downgrade("validate", "say whether a downgrade could be enabled", DowngradeAction::kValidate),
        add_downgrade("enable", "switch off what the previous version lacks", DowngradeAction::kEnable)}) {
    command->add_option("version", *version, "target version, such as 0.1")->required();
  }
  add_downgrade("cancel", "stay with the present version", DowngradeAction::kCancel);
}

}  // namespace keel::ctl
