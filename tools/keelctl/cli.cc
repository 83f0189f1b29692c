#include "tools/keelctl/cli.h"

#include <unistd.h>

#include <iostream>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "keel/client.h"
#include "tools/keelctl/command_line.h"
#include "tools/keelctl/commands.h"
#include "tools/keelctl/completion.h"
#include "tools/keelctl/help_page.h"
#include "tools/keelctl/access/password_prompt.h"
#include "tools/keelctl/http_get.h"
#include "tools/keelctl/suggestion.h"

namespace keel::ctl {
namespace {

// "table not supported as output format", or nothing.
std::string Unsupported(Formats formats, Format format) {
  const bool table = format == Format::kTable;
  const bool protobuf = format == Format::kProtobuf;
  switch (formats) {
    case Formats::kAll:
    case Formats::kIgnored:
      return "";
    case Formats::kNoTable:
      return table ? "table not supported as output format" : "";
    case Formats::kNoProtobuf:
      return protobuf ? "protobuf not supported as output format" : "";
    case Formats::kTextOrJson:
      if (format == Format::kSimple || format == Format::kJson) return "";
      return absl::StrCat(table      ? "table"
                          : protobuf ? "protobuf"
                                     : "fields",
                          " not supported as output format; use simple or json");
  }
  return "";
}

void PutIntoGroup(CLI::App& app, const char* group, std::initializer_list<const char*> names) {
  for (const char* name : names) app.get_subcommand(name)->group(group);
}

// "; see 'keelctl help get'"
std::string SeeHelp(const CLI::App& app, const CLI::App& command) {
  return absl::StrCat("; see 'keelctl help", CommandPath(command).substr(app.get_name().size()), "'");
}

Outcome UnknownFlag(const CLI::App& app, const CLI::App& command, const std::string& flag) {
  // It is known where it belongs, and stood before the command's name.
  const std::string meant = FindOption(command, flag) == nullptr
                                ? SuggestFlag(command, flag)
                                : absl::StrCat(" (it goes after \"", command.get_name(), "\")");
  return {kExitError, absl::StrCat("unknown flag: ", flag, meant, SeeHelp(app, command))};
}

// A word that names no command, or none at all behind a flag that nobody knows.
Outcome UnknownCommand(const CLI::App& app, const CommandLine& line) {
  // What follows a flag that nobody knows may be its value.
  if (!line.unknown_flag.empty()) return UnknownFlag(app, *line.command, line.unknown_flag);
  return {kExitError, absl::StrCat("unknown command \"", line.unknown, "\" for \"", CommandPath(*line.command), "\"",
                                   SuggestCommand(*line.command, line.unknown), "; 'keelctl help' lists the commands")};
}

// What the parser made of it, in the words and with the exit codes of etcdctl.
Outcome ParseFailure(const CLI::ParseError& error, const CLI::App& app, const CLI::App& command) {
  const std::string hint = SeeHelp(app, command);
  if (dynamic_cast<const CLI::ExtrasError*>(&error) != nullptr) {
    for (const std::string& word : app.remaining(true)) {
      if (IsFlag(word)) return UnknownFlag(app, command, word);
    }
    return Outcome::BadArguments(absl::StrCat("too many arguments: ", app.remaining(true).front(), hint));
  }
  const bool missing = dynamic_cast<const CLI::RequiredError*>(&error) != nullptr;
  return {missing ? kExitBadArguments : kExitError, absl::StrCat(error.what(), hint)};
}

}  // namespace

Context::Context(std::istream& in_stream, std::ostream& out_stream, std::ostream& err_stream)
    : in(in_stream),
      out(out_stream, &out_stream == &std::cout && isatty(STDOUT_FILENO) == 1),
      err(err_stream, &err_stream == &std::cerr && isatty(STDERR_FILENO) == 1) {}

Context::~Context() = default;

absl::StatusOr<Client*> Context::client() {
  if (client_ == nullptr) {
    KEEL_RETURN_IF_ERROR(CompleteLogin(&flags.user, &flags.password, in, err));
    KEEL_ASSIGN_OR_RETURN(client_, Client::Create(flags.client_options()));
    if (flags.unwrapped_login.has_value() &&
        absl::StrContains(client_->auth().Status().status().message(), "authentication failed")) {
      std::tie(flags.user, flags.password) = *std::exchange(flags.unwrapped_login, std::nullopt);
      client_ = nullptr;
      return client();
    }
  }
  return client_.get();
}

void AddAllCommands(CLI::App& app, Context& context, Outcome& outcome) {
  // Newer versions of CLI11 refuse an argument "key" beside a flag --key, unless neither can be in a settings file.
  app.option_defaults()->configurable(false);
  for (CLI::Option* option : app.get_options()) option->configurable(false);
  app.group("Subcommands");  // Commands inherit this heading, which newer versions of CLI11 write in capitals.
  AddKvCommands(app, context, outcome);
  AddTxnCommand(app, context, outcome);
  AddWatchCommand(app, context, outcome);
  AddHistoryCommands(app, context, outcome);
  AddUndoCommand(app, context, outcome);
  AddLeaseCommands(app, context, outcome);
  AddLockCommands(app, context, outcome);
  AddLocksCommands(app, context, outcome);
  AddServiceCommands(app, context, outcome);
  AddAgentCommand(app, context, outcome);
  AddConfigCommands(app, context, outcome);
  AddClusterCommands(app, context, outcome);
  AddResizeCommand(app, context, outcome);
  AddEndpointCommands(app, context, outcome);
  AddSnapshotCommands(app, context, outcome);
  AddArchiveCommands(app, context, outcome);
  AddUpgradeCommands(app, context, outcome);
  AddNamespaceCommands(app, context, outcome);
  AddCheckCommands(app, context, outcome);
  AddMirrorCommand(app, context, outcome);
  AddMigrateCommands(app, context, outcome);
  AddImportCommand(app, context, outcome);
  AddZooKeeperCommands(app, context, outcome);
  AddTopCommand(app, context, outcome);
  AddDoctorCommand(app, context, outcome);
  AddCertCommands(app, context, outcome);
  AddAuthCommands(app, context, outcome);
  AddTokenCommands(app, context, outcome);
  AddCanCommand(app, context, outcome);
  AddAuditCommand(app, context, outcome);
  AddContextCommands(app, context, outcome);
  AddToolCommands(app, context, outcome);
  KeepWordsAsTyped(app);
  PutIntoGroup(app, kKeyValueGroup, {"put", "get", "del", "txn", "watch", "history", "diff", "undo", "compaction"});
  PutIntoGroup(app, kCoordinationGroup, {"lease", "lock", "locks", "elect", "service", "agent", "config"});
  PutIntoGroup(app, kOperationsGroup,
               {"member", "endpoint", "alarm", "move-leader", "defrag", "upgrade", "downgrade", "snapshot", "archive",
                "restore", "namespace", "make-mirror", "migrate", "import", "zookeeper",
                "check", "top", "doctor", "scrub", "cert",
                "cluster"});
  PutIntoGroup(app, kAccessGroup, {"auth", "user", "role", "token", "can", "audit"});
  PutIntoGroup(app, kToolGroup, {"context", "completion", "man", "version"});
}

CLI::App* AddCommand(CLI::App& parent, const std::string& name, const std::string& help, Formats formats,
                     Context& context, Outcome& outcome, std::function<Outcome()> body) {
  CLI::App* command = parent.add_subcommand(name, help);
  command->fallthrough();  // Global flags may follow the command.
  command->callback([formats, &context, &outcome, body = std::move(body)] {
    if (outcome.code != kExitOk) return;
    if (std::string refused = Unsupported(formats, context.flags.format); !refused.empty()) {
      outcome = {kExitBadFeature, std::move(refused)};
      return;
    }
    outcome = body();
  });
  return command;
}

CLI::App* AddGroup(CLI::App& parent, const std::string& name, const std::string& help) {
  CLI::App* group = parent.add_subcommand(name, help);
  group->require_subcommand(1)->fallthrough();
  return group;
}

int Run(const Invocation& invocation, std::istream& in, std::ostream& out, std::ostream& err) {
  Context context(in, out, err);
  Outcome outcome;
  RawFlags raw;

  CLI::App app("reads, writes, watches and operates a Keel cluster", "keelctl");
  app.set_help_flag();
  app.require_subcommand(1);
  // Under the name that scripts know, JSON is what they know.
  context.is_named_etcdctl = absl::StrContains(invocation.program, "etcdctl");
  raw.AddTo(app, /*base64=*/context.is_named_etcdctl);
  // Runs after the flags are read and before the command's own callback.
  app.parse_complete_callback([&] {
    outcome = raw.Resolve(&context.flags);
    if (context.flags.debug) err << raw.Describe();
  });
  AddAllCommands(app, context, outcome);

  if (!invocation.args.empty() && invocation.args.front() == "__complete") {
    // What the completion scripts ask: the words are being typed, so they need not make sense to the parser.
    for (const Candidate& each : Complete(app, {invocation.args.begin() + 1, invocation.args.end()})) {
      out << each.word << "\t" << each.help << "\n";
    }
    return kExitOk;
  }
  CommandLine line = ReadCommandLine(app, invocation.args);
  context.after_dashes = std::move(line.after_dashes);
  context.had_dashes = line.had_dashes;
  const bool is_group = line.command->get_require_subcommand_min() > 0;
  if (!line.unknown.empty() || (is_group && !line.help && !line.unknown_flag.empty())) {
    const Outcome unknown = UnknownCommand(app, line);
    err << "Error: " << unknown.message << "\n";
    return unknown.code;
  }
  if (line.help || is_group) {
    out << HelpPage(*line.command);
    return kExitOk;
  }

  try {  // CLI11 reports by exceptions; they stop here.
    app.parse(std::vector<std::string>(line.words.rbegin(), line.words.rend()));
  } catch (const CLI::ParseError& e) {
    outcome = ParseFailure(e, app, *line.command);
  }
  out.flush();
  if (!out.good() && outcome.code == kExitOk) outcome = {kExitIo, "the output cannot be written"};
  if (!outcome.message.empty()) {
    for (const std::string& endpoint : context.flags.endpoints)
      outcome.message = WithReasonToWait(outcome.message, endpoint, context.flags.tls);
    context.err << "Error: " << outcome.message << EndpointsAdvice(context.flags, outcome.message) << "\n";
    if (outcome.message.ends_with("user name is empty") && context.flags.user.empty()) {
      err << "Where authentication is enabled, log in with --user NAME.\n";
    }
    if (outcome.message.find("Sent message larger than max") != std::string::npos) {
      err << "Raise --max-request-bytes, here and on the members.\n";
    }
  }
  return outcome.code;
}

}  // namespace keel::ctl
