#include <unistd.h>
#include "absl/strings/str_split.h"
#include "base/ip_address.h"
#include "base/status_macros.h"
#include "tools/keelctl/agent/agent.h"
#include "tools/keelctl/agent/definition_files.h"
#include "tools/keelctl/commands.h"
#include "tools/keelctl/duration_flag.h"
#include "tools/keelctl/labels.h"

namespace keel::ctl {
namespace {

constexpr uint16_t kConsulPort = 8500;

struct HostAgentFlags {
  agent::Options options;
  std::string members;
  std::string listen = "127.0.0.1:8500";
  std::vector<std::string> meta;
  std::string ttl = "10s";
};

absl::StatusOr<agent::Options> HostAgentOptions(const HostAgentFlags& flags, const GlobalFlags& global) {
  agent::Options options = flags.options;
  if (!global.user.empty())
    return absl::InvalidArgumentError("an agent cannot log in with --user; give --token one of 'keelctl token create'");
  if (options.token.empty()) options.token = FromEnvironment("token");
  if (options.token.empty()) options.token = global.token;
  options.tls = global.tls.value_or(TlsOptions());
  const std::vector<std::string> members = absl::StrSplit(flags.members, absl::ByAnyChar(", "), absl::SkipEmpty());
  if (members.empty() && !global.endpoints_given)
    return absl::InvalidArgumentError("give --members the --listen-consul-urls of the members");
  for (const std::string& member : members.empty() ? global.endpoints : members) {
    KEEL_ASSIGN_OR_RETURN(Url url, ParseEndpoint(member));
    if (url.is_unix()) return absl::InvalidArgumentError("--members: '" + member + "' is not HOST:PORT or an HTTP URL");
    if (members.empty()) url.port = kConsulPort;
    if (global.tls.has_value() && !member.starts_with("http://")) url.scheme = Url::Scheme::kHttps;
    options.members.push_back(url);
  }
  KEEL_ASSIGN_OR_RETURN(options.listen, ParseEndpoint(flags.listen));
  if (options.listen.is_tls())
    return absl::InvalidArgumentError("--listen: the agent serves its own host, without TLS");
  KEEL_ASSIGN_OR_RETURN(options.meta, ParseLabels("--node-meta", flags.meta));
  KEEL_ASSIGN_OR_RETURN(options.ttl, DurationFlag("--ttl", flags.ttl, absl::Seconds(2)));
  std::erase(options.config_dirs, "");
  const agent::NodeSettings in_files = ReadDefinitionFiles(options).node;
  options.datacenter = in_files.datacenter;
  if (options.address.empty()) options.address = in_files.Address();
  if (options.node.empty()) options.node = in_files.name;
  if (char name[256] = ""; options.node.empty() && gethostname(name, sizeof name - 1) == 0) options.node = name;
  if (!options.address.empty() && !IpAddress::Parse(options.address).has_value())
    return absl::InvalidArgumentError("--address: '" + options.address + "' is not an IP address");
  return options;
}

Outcome RunHostAgent(Context& context, const HostAgentFlags& flags) {
  const absl::StatusOr<agent::Options> options = HostAgentOptions(flags, context.flags);
  if (!options.ok()) return Outcome::Of(options.status(), kExitBadArguments);
  return Outcome::Of(agent::Run(*options, context.err));
}

}  // namespace

void AddAgentCommand(CLI::App& app, Context& context, Outcome& outcome) {
  const auto flags = std::make_shared<HostAgentFlags>();
  CLI::App* command = AddCommand(app, "agent", "take the place of this host's Consul agent", Formats::kIgnored, context,
                                 outcome, [&context, flags] { return RunHostAgent(context, *flags); });
  agent::Options& options = flags->options;
  command->add_option("--members", flags->members, "the members' Consul URLs; default: port 8500 of --endpoints");
  command->add_option("--listen", flags->listen, "where this host's programs ask")->capture_default_str();
  command->add_option("--token", options.token, "static token of the node and its programs; also KEELCTL_TOKEN");
  command->add_option("--node", options.node, "name of the node; default: node_name in the files, or the host name");
  command->add_option("--address", options.address, "its IP address; default: the address that reaches the cluster");
  command->add_option("--node-meta", flags->meta, "NAME=VALUE; may be repeated");
  command->add_option("--ttl", flags->ttl, "the node fails after this time without the agent")->capture_default_str();
  command->add_option("--config-dir", options.config_dirs,
                      "folder of JSON files that define services and checks; may be repeated");
  command->add_option("--data-dir", options.data_dir, "folder that keeps the registrations through a restart");
  command->add_flag("--enable-local-script-checks", options.runs_scripts, "run the script checks of those files");
  command->add_option("--check-cacert", options.check_ca_file, "authority for checks that use TLS");
}

}  // namespace keel::ctl
