// keel-measure COMMAND [ARGUMENTS...] runs one of the measurements that benchmarks/README.md lists.

#include <cstdio>
#include <string>

#include "benchmarks/measure/commands.h"

namespace keel::bench {
namespace {

struct Subcommand {
  const char* name;
  int (*run)(int argc, char** argv);
  const char* subject;
};

constexpr Subcommand kSubcommands[] = {
    {"archive", archive_command::Main, "what archiving costs puts, and how long a restore takes"},
    {"auth", auth_command::Main, "what authentication costs"},
    {"client", client_command::Main, "what the client library costs by itself"},
    {"failover", failover_command::Main, "how long writes pause when the leader fails"},
    {"list", list_command::Main, "how much memory a member needs to list all keys"},
    {"locks", locks_command::Main, "what waiting for a lock costs"},
    {"services", services_command::Main, "what registered instances cost"},
    {"streams", streams_command::Main, "what many watchers and many leases cost"},
    {"testing", testing_command::Main, "how long keel::testing takes to start a member"},
    {"tls", tls_command::Main, "what TLS costs"},
};

int RunSubcommand(int argc, char** argv) {
  const std::string name = argc > 1 ? argv[1] : "";
  for (const Subcommand& command : kSubcommands) {
    if (name != command.name) continue;
    std::string program = "keel-measure " + name;  // The command's help prints this.
    argv[1] = program.data();
    return command.run(argc - 1, argv + 1);
  }
  const bool wants_help = name == "--help" || name == "-h";
  std::FILE* const out = wants_help ? stdout : stderr;
  if (!wants_help && !name.empty()) std::fprintf(out, "keel-measure: there is no command '%s'\n", name.c_str());
  std::fprintf(out, "usage: keel-measure COMMAND [--help | ARGUMENTS...]\n");
  for (const Subcommand& command : kSubcommands) std::fprintf(out, "  %-10s%s\n", command.name, command.subject);
  return wants_help ? 0 : 2;
}

}  // namespace
}  // namespace keel::bench

int main(int argc, char** argv) { return keel::bench::RunSubcommand(argc, argv); }
