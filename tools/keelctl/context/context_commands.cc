// The commands `context add | use | remove | list`.

#include <filesystem>
#include <memory>
#include "absl/strings/str_cat.h"
#include "base/url.h"
#include "tools/keelctl/commands.h"
#include "tools/keelctl/context/saved_contexts.h"
#include "tools/keelctl/json_line.h"
#include "tools/keelctl/text.h"

namespace keel::ctl {
namespace {

struct ContextArguments {
  std::string name;
  bool replace = false;
};

absl::Status AddContext(const GlobalFlags& flags, const ContextArguments& arguments, SavedContexts* saved) {
  SavedContexts::Flags kept = flags.for_context;
  if (arguments.name.empty() || !flags.endpoints_given)
    return absl::InvalidArgumentError("a context needs a name and --endpoints");
  for (const std::string& endpoint : flags.endpoints) {
    if (const absl::StatusOr<Url> url = ParseEndpoint(endpoint); !url.ok()) return url.status();
  }
  if (flags.user.find(':') != std::string::npos || !flags.token.empty() ||
      (!flags.password.empty() && !kept.contains("password-file"))) {
    return absl::InvalidArgumentError(
        "a context keeps no password or token; use --password-file, or let keelctl ask each time");
  }
  for (const char* const flag : {"certs-dir", "cacert", "cert", "key", "password-file"}) {
    if (!kept.contains(flag)) continue;
    std::error_code error;
    if (!std::filesystem::exists(kept[flag], error))
      return absl::NotFoundError(absl::StrCat("--", flag, "=", kept[flag], " does not exist"));
    kept[flag] = std::filesystem::absolute(kept[flag], error);
  }
  if (saved->contexts.contains(arguments.name) && !arguments.replace) {
    return absl::AlreadyExistsError(absl::StrCat("the context '", arguments.name, "' exists; --replace overwrites it"));
  }
  if (saved->contexts.empty()) saved->current = arguments.name;
  saved->contexts[arguments.name] = kept;
  return absl::OkStatus();
}

Outcome EditContexts(Context& context, const std::function<absl::Status(SavedContexts*)>& edit) {
  absl::StatusOr<SavedContexts> saved = SavedContexts::Load();
  if (!saved.ok()) return Outcome::Of(saved.status(), kExitIo);
  if (const absl::Status edited = edit(&*saved); !edited.ok()) return Outcome::Of(edited);
  if (const absl::Status written = saved->Save(); !written.ok()) return Outcome::Of(written, kExitIo);
  context.out << "Saved. " << (saved->current.empty() ? "No context" : "Context " + saved->current) << " is in use.\n";
  if (!FromEnvironment("endpoints").empty() || !FromEnvironment("context").empty())
    context.err << "The environment names endpoints or a context, which overrules that.\n";
  return Outcome::Ok();
}

Outcome ListContexts(Context& context) {
  absl::StatusOr<SavedContexts> saved = SavedContexts::Load();
  if (!saved.ok()) return Outcome::Of(saved.status(), kExitIo);
  Table table({"CURRENT", "NAME", "ENDPOINTS", "USER", "CERTIFICATES"});
  auto rows = nlohmann::ordered_json::array();
  for (auto& [name, flags] : saved->contexts) {
    rows.push_back({{"name", name}, {"current", name == saved->current}, {"flags", flags}});
    table.AddRow({name == saved->current ? "*" : "", name,
                  flags[flags.contains("discovery-srv") ? "discovery-srv" : "endpoints"], flags["user"],
                  flags[flags.contains("cert") ? "cert" : "certs-dir"]});
  }
  context.out << (context.flags.format == Format::kJson ? JsonLine(rows) : table.ToString());
  return Outcome::Ok();
}

}  // namespace

void AddContextCommands(CLI::App& app, Context& context, Outcome& outcome) {
  CLI::App* const group = AddGroup(app, "context", "saved endpoints, certificates and users");
  const auto arguments = std::make_shared<ContextArguments>();
  const auto add_edit = [&](const char* name, const char* help,
                            const std::function<absl::Status(SavedContexts*)>& edit) {
    CLI::App* const command = AddCommand(*group, name, help, Formats::kIgnored, context, outcome,
                                         [&context, edit] { return EditContexts(context, edit); });
    command->add_option("name", arguments->name, "the context's name")->required();
    return command;
  };
  add_edit("add", "save the given endpoints, certificates, user and zone; the first context is used at once",
           [&context, arguments](SavedContexts* saved) { return AddContext(context.flags, *arguments, saved); })
      ->add_flag("--replace", arguments->replace, "overwrite a context of this name");
  add_edit("use", "use a context for all commands that name no endpoints", [arguments](SavedContexts* saved) {
    saved->current = arguments->name;
    return saved->CheckHas(arguments->name);
  });
  add_edit("remove", "forget a context", [arguments](SavedContexts* saved) {
    absl::Status found = saved->CheckHas(arguments->name);
    saved->contexts.erase(arguments->name);
    if (saved->current == arguments->name) saved->current.clear();
    return found;
  });
  AddCommand(*group, "list", "list the contexts", Formats::kNoProtobuf, context, outcome,
             [&context] { return ListContexts(context); });
}

}  // namespace keel::ctl
