// namespace set | show | list | remove.

#include <memory>
#include <optional>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "keel/client.h"
#include "tools/keelctl/commands.h"
#include "tools/keelctl/duration_flag.h"
#include "tools/keelctl/namespaces/namespace_text.h"

namespace keel::ctl {
namespace {

constexpr absl::Duration kNamespaceCountPoll = absl::Milliseconds(200);

// The flags as they were typed. An absent flag is nullopt.
struct NamespaceFlags {
  std::string prefix;
  std::optional<std::string> owner;
  std::optional<std::string> max_bytes;
  std::optional<std::string> max_keys;
  std::optional<std::string> requests_per_second;
  std::optional<std::string> watches_per_second;
  std::optional<std::string> history;
};

absl::Status BadNamespaceFlag(const char* flag, const std::string& text, const char* wanted) {
  return absl::InvalidArgumentError(absl::StrCat(flag, ": '", text, "' is not ", wanted, "; 0 takes the limit away"));
}

absl::StatusOr<std::optional<int64_t>> ParseLimitFlag(const char* flag, const std::optional<std::string>& text) {
  if (!text.has_value()) return std::nullopt;
  int64_t count = 0;
  if (!absl::SimpleAtoi(*text, &count) || count < 0) return BadNamespaceFlag(flag, *text, "a whole number");
  return count;
}

absl::StatusOr<NamespaceSettings> ParseNamespaceFlags(const NamespaceFlags& flags) {
  NamespaceSettings settings{.owner = flags.owner == "none" ? "" : flags.owner};
  if (flags.max_bytes.has_value()) {
    settings.max_bytes = ParseByteSize(*flags.max_bytes);
    if (!settings.max_bytes) return BadNamespaceFlag("--max-bytes", *flags.max_bytes, "a size such as 500MB or 2GiB");
  }
  KEEL_ASSIGN_OR_RETURN(settings.max_keys, ParseLimitFlag("--max-keys", flags.max_keys));
  KEEL_ASSIGN_OR_RETURN(settings.requests_per_second,
                        ParseLimitFlag("--requests-per-second", flags.requests_per_second));
  KEEL_ASSIGN_OR_RETURN(settings.watches_per_second, ParseLimitFlag("--watches-per-second", flags.watches_per_second));
  if (flags.history.has_value()) {
    absl::Duration& history = settings.history.emplace();
    if (!ReadRetentionFlag(*flags.history, &history) || history < absl::ZeroDuration()) {
      return BadNamespaceFlag("--history", *flags.history, "a duration such as 10m or 24h");
    }
  }
  return settings;
}

Outcome NamespaceFailure(const absl::Status& status) {
  if (!absl::IsUnimplemented(status)) return Outcome::Of(status);
  return {kExitError, "this endpoint has no namespaces; they need Keel 0.2 or newer on every member"};
}

Outcome ShowNamespace(Context& context, const NamespaceStatus& status) {
  context.out << (context.flags.format == Format::kJson ? NamespacesJson({status}) : NamespaceDetails(status));
  context.err << OverLimitWarnings(status);
  return Outcome::Ok();
}

Outcome RunNamespaceSet(Context& context, const NamespaceFlags& flags) {
  const absl::StatusOr<NamespaceSettings> settings = ParseNamespaceFlags(flags);
  if (!settings.ok()) return Outcome::BadArguments(std::string(settings.status().message()));
  const auto client = context.client();
  if (!client.ok()) return Outcome::Of(client.status(), kExitBadConnection);
  absl::StatusOr<NamespaceResponse> response = (*client)->namespaces().Set(flags.prefix, *settings);
  if (response.ok() && response->status.counting) {
    context.err << "The namespace is set. Waiting until its keys are counted; that goes on if you interrupt.\n";
    Interrupt::Install();
  }
  while (response.ok() && response->status.counting && !Interrupt::Wait(kNamespaceCountPoll)) {
    response = (*client)->namespaces().Get(flags.prefix);
  }
  return response.ok() ? ShowNamespace(context, response->status) : NamespaceFailure(response.status());
}

Outcome RunNamespaceShow(Context& context, const std::string& prefix) {
  const auto client = context.client();
  if (!client.ok()) return Outcome::Of(client.status(), kExitBadConnection);
  const absl::StatusOr<NamespaceResponse> response = (*client)->namespaces().Get(prefix);
  return response.ok() ? ShowNamespace(context, response->status) : NamespaceFailure(response.status());
}

Outcome RunNamespaceList(Context& context) {
  const auto client = context.client();
  if (!client.ok()) return Outcome::Of(client.status(), kExitBadConnection);
  const absl::StatusOr<NamespacesResponse> response = (*client)->namespaces().List();
  if (!response.ok()) return NamespaceFailure(response.status());
  const std::vector<NamespaceStatus>& all = response->namespaces;
  context.out << (context.flags.format == Format::kJson ? NamespacesJson(all) : NamespaceTable(all));
  return Outcome::Ok();
}

Outcome RunNamespaceRemove(Context& context, const std::string& prefix) {
  const auto client = context.client();
  if (!client.ok()) return Outcome::Of(client.status(), kExitBadConnection);
  if (const auto removed = (*client)->namespaces().Remove(prefix); !removed.ok()) {
    return NamespaceFailure(removed.status());
  }
  context.out << "Namespace " << prefix << " removed; its keys stay\n";
  return Outcome::Ok();
}

}  // namespace

void AddNamespaceCommands(CLI::App& app, Context& context, Outcome& outcome) {
  CLI::App* const group = AddGroup(app, "namespace", "prefixes with an owner and limits");
  const auto flags = std::make_shared<NamespaceFlags>();
  CLI::App* const set =
      AddCommand(*group, "set", "create a namespace, or change what the flags name", Formats::kTextOrJson, context,
                 outcome, [&context, flags] { return RunNamespaceSet(context, *flags); });
  const auto add_flag = [set](const char* name, std::optional<std::string>* value, const char* help) {
    set->add_option_function<std::string>(name, [value](const std::string& text) { *value = text; }, help);
  };
  add_flag("--owner", &flags->owner, "user:NAME or role:NAME, who may see the namespace's use; or none");
  add_flag("--max-bytes", &flags->max_bytes, "total size of its keys and values, such as 500MB; 0: no limit");
  add_flag("--max-keys", &flags->max_keys, "how many keys it may hold; 0: no limit");
  add_flag("--requests-per-second", &flags->requests_per_second, "requests per second at each member; 0: no limit");
  add_flag("--watches-per-second", &flags->watches_per_second, "new watches per second at each member; 0: no limit");
  add_flag("--history", &flags->history,
           "how long old revisions are kept, such as 10m; 0: as in the rest of the store");

  CLI::App* const show =
      AddCommand(*group, "show", "show one namespace's use against its limits", Formats::kTextOrJson, context, outcome,
                 [&context, flags] { return RunNamespaceShow(context, flags->prefix); });
  AddCommand(*group, "list", "show every namespace's use against its limits", Formats::kTextOrJson, context, outcome,
             [&context] { return RunNamespaceList(context); });
  CLI::App* const remove =
      AddCommand(*group, "remove", "take a namespace's owner and limits away; its keys stay", Formats::kIgnored,
                 context, outcome, [&context, flags] { return RunNamespaceRemove(context, flags->prefix); });
  for (CLI::App* command : {set, show, remove}) {
    command->add_option("prefix", flags->prefix, "the prefix of the namespace's keys")->required();
  }
}

}  // namespace keel::ctl
