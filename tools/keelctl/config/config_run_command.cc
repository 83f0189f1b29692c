#include "tools/keelctl/config/config_run_command.h"

#include <signal.h>

#include <map>
#include <memory>

#include "absl/strings/ascii.h"
#include "absl/strings/strip.h"
#include "base/status_macros.h"
#include "records/release/stored_config.h"
#include "tools/keelctl/config/config_agent.h"
#include "tools/keelctl/config/config_text.h"
#include "tools/keelctl/duration_flag.h"
#include "tools/keelctl/labels.h"
#include "tools/keelctl/own_options.h"

namespace keel::ctl {
namespace {

struct ConfigRunFlags {
  const CLI::App* command = nullptr;
  ConfigAgentOptions options;  // Holds the flags that need no parsing.
  std::vector<std::string> labels;
  std::string signal;
  std::vector<std::string> checks;
  std::vector<std::string> check_commands;
  std::string settle = "2s";
  std::string timeout = "30s";
  std::string interval = "5s";
  std::string grace = "10s";
};

absl::StatusOr<int> ParseReloadSignal(const std::string& text) {
  const std::map<absl::string_view, int> signals = {
      {"HUP", SIGHUP}, {"USR1", SIGUSR1}, {"USR2", SIGUSR2}, {"WINCH", SIGWINCH}};
  const auto found = signals.find(absl::StripPrefix(absl::AsciiStrToUpper(text), "SIG"));
  if (found != signals.end()) return found->second;
  return absl::InvalidArgumentError(absl::StrCat("--signal: '", text, "' is not HUP, USR1, USR2 or WINCH"));
}

absl::StatusOr<ConfigAgentOptions> AgentOptionsOf(const ConfigRunFlags& flags) {
  // `--validate "$UNSET"` must not pass for a check.
  for (const CLI::Option* option : OwnOptions(*flags.command)) {
    if (option->nonpositional() && std::ranges::count(option->results(), "") > 0)
      return absl::InvalidArgumentError(option->get_name() + " is empty");
  }
  ConfigAgentOptions options = flags.options;
  if (flags.command->get_name() == "run" && options.program.empty())
    return absl::InvalidArgumentError("name the program after --, or use 'config pull --watch'");
  if (options.follows && options.requires_current)
    return absl::InvalidArgumentError("give either --watch or --require-current");
  KEEL_ASSIGN_OR_RETURN(options.prefix, release::ConfigPrefix(options.prefix));
  if (options.instance.instance.empty()) options.instance.instance = DefaultInstanceName();
  KEEL_RETURN_IF_ERROR(records::CheckInstanceName(options.instance.instance));
  KEEL_ASSIGN_OR_RETURN(options.instance.labels, ParseLabels("--label", flags.labels));
  if (!flags.signal.empty()) {
    if (!options.exec.empty()) return absl::InvalidArgumentError("give either --signal or --exec");
    KEEL_ASSIGN_OR_RETURN(options.signal, ParseReloadSignal(flags.signal));
  }
  for (const std::string& url : flags.checks) {
    KEEL_ASSIGN_OR_RETURN(options.checks.emplace_back(), ParseCheckUrl(url));
  }
  for (const std::string& command : flags.check_commands) options.checks.push_back({.text = command});
  KEEL_ASSIGN_OR_RETURN(options.settle, DurationFlag("--settle", flags.settle, absl::ZeroDuration()));
  KEEL_ASSIGN_OR_RETURN(options.timeout, DurationFlag("--timeout", flags.timeout, absl::Milliseconds(10)));
  KEEL_ASSIGN_OR_RETURN(options.interval, DurationFlag("--interval", flags.interval, absl::Milliseconds(10)));
  KEEL_ASSIGN_OR_RETURN(options.grace, DurationFlag("--grace", flags.grace, absl::ZeroDuration()));
  return options;
}

CLI::App* AddAgentCommand(CLI::App& config, const char* name, const char* help, Context& context, Outcome& outcome,
                          const std::shared_ptr<ConfigRunFlags>& flags) {
  CLI::App* command = AddCommand(config, name, help, Formats::kIgnored, context, outcome, [&context, flags] {
    const absl::StatusOr<ConfigAgentOptions> options = AgentOptionsOf(*flags);
    if (!options.ok()) return Outcome::Of(options.status(), kExitBadArguments);
    const absl::StatusOr<Client*> connected = context.client();
    if (!connected.ok()) return Outcome::Of(connected.status(), kExitBadConnection);
    return RunConfigAgent(**connected, *options, context.err);
  });
  flags->command = command;
  ConfigAgentOptions& options = flags->options;
  command->add_option("prefix", options.prefix, "prefix of the configuration's keys")->required();
  command->add_option("--dir", options.dir, "directory for the files")->required();
  command->add_option("--instance", options.instance.instance, "name of this instance; default: the host's");
  command->add_option("--label", flags->labels, "NAME=VALUE of this instance; may be repeated");
  command->add_option("--validate", options.validate, "shell command that checks new files in $KEEL_CONFIG_DIR first");
  command->add_option("--exec", options.exec, "shell command that has the program load new files");
  command->add_option("--check", flags->checks, "health check, as in 'service run'; may be repeated");
  command->add_option("--check-command", flags->check_commands,
                      "shell command that exits with 0 when healthy; may be repeated");
  command->add_option("--settle", flags->settle, "how long the program needs to load new files")->capture_default_str();
  command->add_option("--timeout", flags->timeout, "for --validate, for --exec, and for the checks to pass")
      ->capture_default_str();
  command->add_option("--interval", flags->interval, "between later checks")->capture_default_str();
  return command;
}

}  // namespace

void AddConfigRunCommands(CLI::App& config, Context& context, Outcome& outcome) {
  auto flags = std::make_shared<ConfigRunFlags>();
  flags->options.follows = true;
  CLI::App* run = AddAgentCommand(config, "run", "run a program, and keep its files current", context, outcome, flags);
  run->add_option("command", flags->options.program, "the program, after --");
  run->add_option("--signal", flags->signal, "signal for new files, such as HUP; without it or --exec, restart");
  run->add_option("--grace", flags->grace, "from asking the program to end to SIGKILL")->capture_default_str();

  flags = std::make_shared<ConfigRunFlags>();
  CLI::App* pull =
      AddAgentCommand(config, "pull", "write the current release into a directory", context, outcome, flags);
  pull->add_flag("--watch", flags->options.follows, "keep the files current until interrupted");
  pull->add_flag("--require-current", flags->options.requires_current,
                 "fail if the cluster is away, even with a good copy");
}

}  // namespace keel::ctl
