#include <memory>
#include <optional>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/time/clock.h"
#include "base/clock.h"
#include "base/url.h"
#include "base/human_size.h"
#include "tools/keelctl/commands.h"
#include "tools/keelctl/endpoint_set.h"
#include "tools/keelctl/cluster/member_environment.h"
#include "tools/keelctl/cluster/named_member.h"
#include "tools/keelctl/printer.h"
#include "tools/keelctl/cluster/scrub_progress.h"

namespace keel::ctl {
namespace {

constexpr char kUnhealthy[] = "etcdserver: unhealthy cluster";
constexpr absl::Duration kBetweenTries = absl::Milliseconds(100);

Outcome RunMemberList(Context& context, const std::string& consistency) {
  if (consistency != "l" && consistency != "s") {
    return {kExitBadFeature, absl::StrCat("unknown consistency flag '", consistency, "'; use l or s")};
  }
  auto client = context.client();
  if (!client.ok()) return Outcome::Of(client.status(), kExitBadConnection);
  auto response = (*client)->cluster().List({.linearizable = consistency == "l"});
  if (!response.ok()) return Outcome::Of(response.status());
  PrinterFor(context)->Members(*response);
  return Outcome::Ok();
}

// A person learns of a missing or mistyped URL before anything is asked of the cluster. nullopt: they are fine.
std::optional<Outcome> RefusedUrls(const std::vector<std::string>& urls) {
  if (urls.empty()) return Outcome::BadArguments("member peer urls not provided; name them with --peer-urls");
  for (const std::string& text : urls) {
    if (auto url = ParseUrl(text); !url.ok()) return Outcome::Of(url.status());
  }
  return std::nullopt;
}

// For five seconds after two members have met, they do not count as healthy, and the cluster refuses changes that would
// rest on them. Who has just started it waits here, not by hand.
template <typename Call>
absl::StatusOr<MembersResponse> Insist(const Context& context, const Call& call) {
  const absl::Time give_up = Clock::Real().Now() + context.flags.command_timeout;
  while (true) {
    absl::StatusOr<MembersResponse> response = call();
    if (response.status().message() != kUnhealthy || Clock::Real().Now() >= give_up) return response;
    absl::SleepFor(kBetweenTries);
  }
}

// What it means that no member could be told from its id or name.
Outcome NoSuchMember(const absl::Status& status) {
  if (!absl::IsInvalidArgument(status)) return Outcome::Of(status);  // The members could not be asked for.
  return Outcome::BadArguments(absl::StrCat("bad member ID arg (", status.message(), ")"));
}

// The cluster's answer to a change of `member`.
Outcome Refused(const absl::Status& status, const NamedMember& member) {
  Outcome outcome = Outcome::Of(status);
  if (status.message() == kUnhealthy) absl::StrAppend(&outcome.message, "; 'keelctl doctor' says what is wrong");
  if (!member.doubt.empty()) absl::StrAppend(&outcome.message, " (", member.doubt, ")");
  return outcome;
}

void PrintEnvironment(Context& context, const std::string& name, const MembersResponse& response) {
  if (!response.member) return;
  if (const std::string why = UnreachableMembers(response); !why.empty()) context.err << why << "\n";
  if (context.flags.format == Format::kSimple) context.out << "\n" << MemberEnvironment(name, response);
}

struct MemberArguments {
  std::string id;
  std::string name;
  std::vector<std::string> peer_urls;
  bool learner = false;
  bool observer = false;
};

Outcome RunMemberAdd(Context& context, const MemberArguments& arguments) {
  if (arguments.learner && arguments.observer) return Outcome::BadArguments("give --learner or --observer, not both");
  if (auto refused = RefusedUrls(arguments.peer_urls)) return *std::move(refused);
  auto client = context.client();
  if (!client.ok()) return Outcome::Of(client.status(), kExitBadConnection);
  const MemberAddOptions options{.learner = arguments.learner, .observer = arguments.observer};
  auto response = Insist(context, [&] { return (*client)->cluster().Add(arguments.peer_urls, options); });
  if (arguments.observer && absl::IsUnimplemented(response.status())) {
    return {kExitError, "this server has no observers; they need Keel 0.2 on every member"};
  }
  if (!response.ok()) return Refused(response.status(), {});
  if (!response->member) return {kExitError, "the answer names no new member"};
  const char* const what = arguments.learner    ? "added as learner to"
                           : arguments.observer ? "added as observer to"
                                                : "added to";
  PrinterFor(context)->MemberChanged(response->member->id, what, *response);
  PrintEnvironment(context, arguments.name, *response);
  return Outcome::Ok();
}

// `call` asks for the change of the member with an id.
template <typename Call>
Outcome RunMemberChange(Context& context, const MemberArguments& arguments, const char* what, const Call& call) {
  auto client = context.client();
  if (!client.ok()) return Outcome::Of(client.status(), kExitBadConnection);
  const auto member = AskForMember(**client, arguments.id);
  if (!member.ok()) return NoSuchMember(member.status());
  auto response = Insist(context, [&] { return call((*client)->cluster(), member->id); });
  if (!response.ok()) return Refused(response.status(), *member);
  PrinterFor(context)->MemberChanged(member->id, what, *response);
  return Outcome::Ok();
}

Outcome RunMemberUpdate(Context& context, const MemberArguments& arguments) {
  if (auto refused = RefusedUrls(arguments.peer_urls)) return *std::move(refused);
  return RunMemberChange(context, arguments, "updated in",
                         [&](Cluster& cluster, uint64_t id) { return cluster.Update(id, arguments.peer_urls); });
}

Outcome RunMemberReplace(Context& context, const MemberArguments& arguments) {
  if (auto refused = RefusedUrls(arguments.peer_urls)) return *std::move(refused);
  absl::StatusOr<MembersResponse> replaced;
  const Outcome outcome = RunMemberChange(context, arguments, "replaced in", [&](Cluster& cluster, uint64_t id) {
    return replaced = cluster.Replace(id, arguments.peer_urls);
  });
  if (outcome.code != kExitOk) return outcome;
  if (context.flags.format == Format::kSimple && replaced->member) {
    context.out << "by member " << absl::StrCat(absl::Hex(replaced->member->id)) << "\n";
  }
  PrintEnvironment(context, arguments.name, *replaced);
  return outcome;
}

Outcome RunMoveLeader(Context& context, const std::string& target) {
  auto client = context.client();
  if (!client.ok()) return Outcome::Of(client.status(), kExitBadConnection);
  const auto member = AskForMember(**client, target);
  if (!member.ok()) return NoSuchMember(member.status());
  absl::Status unanswered;
  for (const std::string& endpoint : context.flags.endpoints) {
    auto status = (*client)->maintenance().Status(endpoint);
    unanswered.Update(status.status());
    if (!status.ok() || !status->is_leader()) continue;
    auto moved = (*client)->maintenance().MoveLeader(endpoint, member->id);
    if (!moved.ok()) return Refused(moved.status(), *member);
    PrinterFor(context)->LeaderMoved(status->leader, member->id);
    return Outcome::Ok();
  }
  if (!unanswered.ok()) return Outcome::Of(unanswered);  // It may be the leader's.
  return Outcome::BadArguments(
      absl::StrCat("no leader endpoint given at [", absl::StrJoin(context.flags.endpoints, " "), "]"));
}

Outcome RunAlarmList(Context& context) {
  auto client = context.client();
  if (!client.ok()) return Outcome::Of(client.status(), kExitBadConnection);
  auto response = (*client)->maintenance().Alarms();
  if (!response.ok()) return Outcome::Of(response.status());
  PrinterFor(context)->Alarms(*response);
  return Outcome::Ok();
}

Outcome RunAlarmDisarm(Context& context) {
  auto client = context.client();
  if (!client.ok()) return Outcome::Of(client.status(), kExitBadConnection);
  auto active = (*client)->maintenance().Alarms();
  if (!active.ok()) return Outcome::Of(active.status());
  AlarmResponse cleared;  // Of several answers: it has no header.
  for (const Alarm& alarm : active->alarms) {
    auto response = (*client)->maintenance().DisarmAlarm(alarm);
    if (!response.ok()) return Outcome::Of(response.status());
    cleared.alarms.insert(cleared.alarms.end(), response->alarms.begin(), response->alarms.end());
  }
  PrinterFor(context)->Alarms(cleared);
  return Outcome::Ok();
}

Outcome RunDefrag(Context& context, bool whole_cluster) {
  auto client = context.client();
  if (!client.ok()) return Outcome::Of(client.status(), kExitBadConnection);
  auto endpoints = EndpointSet(context, whole_cluster);
  if (!endpoints.ok()) return Outcome::Of(endpoints.status());
  Outcome outcome;
  for (const std::string& endpoint : *endpoints) {
    const absl::Time start = absl::Now();
    auto response = (*client)->maintenance().Defragment(endpoint);
    if (response.ok()) {
      context.out << "Finished defragmenting etcd member[" << endpoint << "]. took " << TookText(absl::Now() - start)
                  << "\n";
    } else {
      context.err << "Failed to defragment etcd member[" << endpoint << "] (" << ErrorText(response.status()) << ")\n";
      outcome.code = kExitError;
    }
  }
  return outcome;
}

Outcome RunScrub(Context& context, bool whole_cluster) {
  auto client = context.client();
  if (!client.ok()) return Outcome::Of(client.status(), kExitBadConnection);
  auto endpoints = EndpointSet(context, whole_cluster);
  if (!endpoints.ok()) return Outcome::Of(endpoints.status());
  const CallOptions patient{.timeout =
                                context.flags.command_timeout_given ? context.flags.command_timeout : absl::Hours(24)};
  Maintenance& maintenance = (*client)->maintenance();
  Outcome outcome;
  for (const std::string& endpoint : *endpoints) {
    // A member that is down is reported after the usual timeout.
    const absl::Status reached = maintenance.Status(endpoint).status();
    const absl::StatusOr<ScrubResponse> found =
        reached.ok() ? ScrubWithProgress(context, maintenance, endpoint, patient) : reached;
    if (!found.ok()) {
      context.err << endpoint << " was not scrubbed: " << ErrorText(found.status()) << "\n";
    } else if (found->damage.empty()) {
      context.out << endpoint << " is sound: checked " << HumanSize(found->bytes_read) << std::endl;
    } else {
      context.out << endpoint << " is damaged: " << found->damage << "; `keelctl doctor` shows the repair" << std::endl;
    }
    if (!found.ok() || !found->damage.empty()) outcome.code = kExitError;
  }
  return outcome;
}

}  // namespace

absl::StatusOr<std::vector<std::string>> EndpointSet(Context& context, bool whole_cluster) {
  if (!whole_cluster) return context.flags.endpoints;
  auto client = context.client();
  if (!client.ok()) return client.status();
  auto members = (*client)->cluster().List();
  if (!members.ok()) return members.status();
  std::vector<std::string> endpoints;
  for (const Member& member : members->members) {
    endpoints.insert(endpoints.end(), member.client_urls.begin(), member.client_urls.end());
  }
  return endpoints;
}

void AddClusterCommands(CLI::App& app, Context& context, Outcome& outcome) {
  CLI::App* member = AddGroup(app, "member", "the members of the cluster");
  auto consistency = std::make_shared<std::string>("l");
  AddCommand(*member, "list", "list the members", Formats::kAll, context, outcome, [&context, consistency] {
    return RunMemberList(context, *consistency);
  })->add_option("--consistency", *consistency, "l: linearizable, s: as this member sees it");

  auto arguments = std::make_shared<MemberArguments>();
  const auto add_id = [&arguments](CLI::App* command) {
    command->add_option("id", arguments->id, "name of the member, or its id in hexadecimal")->required();
    return command;
  };
  const auto trim = [](const std::string& text) { return std::string(absl::StripAsciiWhitespace(text)); };
  const auto add_urls = [&arguments, trim](CLI::App* command) {
    command->add_option("--peer-urls", arguments->peer_urls, "where the other members reach it")
        ->delimiter(',')
        ->transform(trim);
    return command;
  };
  CLI::App* add =
      add_urls(AddCommand(*member, "add", "add a member, which is started afterwards", Formats::kNoTable, context,
                          outcome, [&context, arguments] { return RunMemberAdd(context, *arguments); }));
  add->add_option("name", arguments->name, "name of the new member")->required();
  add->add_flag("--learner", arguments->learner, "it receives everything but has no vote until promoted");
  add->add_flag("--observer", arguments->observer, "it serves all requests, has no vote, and any member can feed it");
  add_id(AddCommand(*member, "remove", "remove a member, for ever", Formats::kNoTable, context, outcome,
                    [&context, arguments] {
                      return RunMemberChange(context, *arguments, "removed from",
                                             [](Cluster& cluster, uint64_t id) { return cluster.Remove(id); });
                    }));
  add_urls(add_id(AddCommand(*member, "update", "change where a member is reached", Formats::kNoTable, context, outcome,
                             [&context, arguments] { return RunMemberUpdate(context, *arguments); })));
  add_id(AddCommand(*member, "promote", "give a learner or an observer its vote", Formats::kNoTable, context, outcome,
                    [&context, arguments] {
                      return RunMemberChange(context, *arguments, "promoted in",
                                             [](Cluster& cluster, uint64_t id) { return cluster.Promote(id); });
                    }));
  CLI::App* replace =
      add_id(AddCommand(*member, "replace", "put a new member into the place of another in one step", Formats::kNoTable,
                        context, outcome, [&context, arguments] { return RunMemberReplace(context, *arguments); }));
  replace->get_option("id")->description("name of the old member, or its id in hexadecimal");
  replace->add_option("new_peer_urls", arguments->peer_urls, "where the other members will reach the new one")
      ->delimiter(',')
      ->transform(trim);
  add_urls(replace);
  replace->add_option("--name", arguments->name,
                      "name of the new member, for the environment that is printed (default its id)");

  auto target = std::make_shared<std::string>();
  AddCommand(app, "move-leader", "hand leadership to another member", Formats::kNoTable, context, outcome,
             [&context, target] { return RunMoveLeader(context, *target); })
      ->add_option("target", *target, "name of the member, or its id in hexadecimal")
      ->required();

  CLI::App* alarm = AddGroup(app, "alarm", "alarms of the members");
  AddCommand(*alarm, "list", "list active alarms", Formats::kNoTable, context, outcome,
             [&context] { return RunAlarmList(context); });
  AddCommand(*alarm, "disarm", "clear all alarms", Formats::kNoTable, context, outcome,
             [&context] { return RunAlarmDisarm(context); });

  auto whole_cluster = std::make_shared<bool>(false);
  AddCommand(app, "scrub", "have members read and check all their files, one member after the other", Formats::kIgnored,
             context, outcome, [&context, whole_cluster] { return RunScrub(context, *whole_cluster); })
      ->add_flag("--cluster", *whole_cluster, "every member of the cluster");
  AddCommand(app, "defrag", "accepted for compatibility: there is nothing to defragment", Formats::kIgnored, context,
             outcome, [&context, whole_cluster] { return RunDefrag(context, *whole_cluster); })
      ->add_flag("--cluster", *whole_cluster, "every member of the cluster");
}

}  // namespace keel::ctl
