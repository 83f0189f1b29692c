// The commands `import consul` and `import zookeeper`.

#include <memory>
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "tools/keelctl/commands.h"
#include "tools/keelctl/duration_flag.h"
#include "tools/keelctl/import/consul_import.h"
#include "tools/keelctl/import/zookeeper_import.h"
#include "tools/keelctl/json_line.h"
#include "tools/keelctl/text.h"

namespace keel::ctl {
namespace {

Outcome RunConsulImport(Context& context, ConsulImportOptions options, const std::string& check_ttl) {
  const absl::StatusOr<absl::Duration> ttl = DurationFlag("--check-ttl", check_ttl, absl::Seconds(1));
  if (!ttl.ok()) return Outcome::Of(ttl.status(), kExitBadArguments);
  options.check_ttl = *ttl;
  const auto client = context.client();
  if (!client.ok()) return Outcome::Of(client.status(), kExitBadConnection);
  if (options.url.ends_with('/')) options.url.pop_back();
  ConsulImportReport report;
  const absl::Status imported = ImportConsul(options, **client, &report);
  if (context.flags.format == Format::kJson) {
    context.out << JsonLine({{"keys", report.keys},
                             {"instances", report.instances},
                             {"existing", report.existing},
                             {"locks", report.locks},
                             {"checks", report.checks},
                             {"left_out", report.left_out}});
  } else {
    context.out << "Keys copied: " << report.keys << "\nInstances copied: " << report.instances << "\n";
    if (report.existing > 0)
      context.out << "Kept as they were in Keel ("
                  << (options.overwrites ? "an agent or their program has them now" : "--overwrite replaces them")
                  << "): " << report.existing << "\n";
    if (report.locks > 0) context.out << "Keys that are locked in Consul, but free in Keel: " << report.locks << "\n";
    if (report.checks > 0)
      context.out << "Checks that keep their status and do not run until they are registered again: " << report.checks
                  << "\n";
    if (report.checks > 0)
      context.out << "Those that an agent ran for an instance turn critical after " << absl::FormatDuration(*ttl)
                  << " (--check-ttl).\n";
    for (const std::string& instance : report.left_out) context.out << "Left out: " << Printable(instance) << "\n";
  }
  if (!imported.ok()) return Outcome::Of(imported);
  if (!report.left_out.empty()) return {kExitError, "some instances were left out; all else is copied"};
  if (report.keys + report.instances + report.existing > 0) return Outcome::Ok();
  return {kExitError,
          "Consul shows no key and no service; if it has ACLs, give --from-token a token that may read everything"};
}

struct ZooKeeperImportFlags {
  ZooKeeperSource source;
  std::string config;
  bool overwrites = false;
  bool is_dry_run = false;
};

std::string ShellWord(const std::string& word) {
  if (word.find_first_of(" \t\n\"'\\$`()[]{}<>|&;*?!") == std::string::npos) return word;
  return "'" + absl::StrReplaceAll(word, {{"'", "'\\''"}}) + "'";
}

Outcome ImportIfItFits(Context& context, const ZooKeeperImportFlags& flags, const ZooKeeperImage& image,
                       std::vector<std::string>* warnings) {
  context.flags.request_bytes_max = std::numeric_limits<int>::max();  // The members' own limit applies.
  const auto client = context.client();
  const absl::Status fits = client.ok() ? CheckZooKeeperImport(image, flags.overwrites, **client) : client.status();
  // The files can be checked before the cluster exists.
  if (flags.is_dry_run && (absl::IsUnavailable(fits) || absl::IsDeadlineExceeded(fits))) {
    warnings->push_back(
        absl::StrCat("only the files were checked, and not whether the cluster takes them: ", fits.message()));
    return Outcome::Ok();
  }
  if (!client.ok()) return Outcome::Of(fits, kExitBadConnection);
  if (absl::IsFailedPrecondition(fits))
    return {kExitError, Printable(absl::StrCat(fits.message(), "; nothing was changed"))};
  return Outcome::Of(!fits.ok() || flags.is_dry_run ? fits : ImportZooKeeperTree(image, flags.overwrites, **client));
}

Outcome RunZooKeeperImport(Context& context, ZooKeeperImportFlags flags) {
  if (flags.source.data_dir.empty() && flags.config.empty())
    return Outcome::BadArguments("give ZooKeeper's dataDir, or its zoo.cfg as --config");
  std::vector<std::string> warnings;
  absl::StatusOr<std::vector<std::string>> keeld_flags = std::vector<std::string>();
  if (!flags.config.empty()) keeld_flags = ReadZooKeeperConfig(flags.config, &flags.source, &warnings);
  if (!keeld_flags.ok()) return {kExitError, Printable(std::string(keeld_flags.status().message()))};
  // The flags come first, because a refusal may be for lack of them.
  if (context.flags.format != Format::kJson && !keeld_flags->empty()) {
    context.out << "Flags for every member:\n";
    for (const std::string& flag : *keeld_flags) context.out << "  " << ShellWord(flag) << "\n";
  }
  const absl::StatusOr<ZooKeeperImage> image = ReadZooKeeperDirectory(flags.source, &warnings);
  Outcome outcome = image.ok() ? ImportIfItFits(context, flags, *image, &warnings)
                               : Outcome{kExitError, Printable(std::string(image.status().message()))};
  for (const std::string& warning : warnings) context.err << "Warning: " << Printable(warning) << "\n";
  if (outcome.code != kExitOk) return outcome;
  const size_t nodes = image->nodes().size(), sessions = image->session_timeouts().size();
  if (context.flags.format == Format::kJson) {
    context.out << JsonLine({{"imported", !flags.is_dry_run},
                             {"nodes", nodes},
                             {"sessions", sessions},
                             {"zxid", image->zxid()},
                             {"flags", *keeld_flags},
                             {"warnings", warnings}});
  } else {
    context.out << absl::StrCat(
        "Nodes: ", nodes, "\nSessions: ", sessions, "\nLast zxid: 0x", absl::Hex(image->zxid()),
        flags.is_dry_run ? "\nNothing was imported.\n" : "\nThe tree is imported and open to clients.\n");
  }
  return Outcome::Ok();
}

void AddZooKeeperImport(CLI::App& group, Context& context, Outcome& outcome) {
  const auto flags = std::make_shared<ZooKeeperImportFlags>();
  CLI::App* command =
      AddCommand(group, "zookeeper", "take over the nodes and sessions of a stopped ZooKeeper", Formats::kTextOrJson,
                 context, outcome, [&context, flags] { return RunZooKeeperImport(context, *flags); });
  command->add_option("datadir", flags->source.data_dir, "the dataDir of the server that led last")->type_name("DIR");
  command
      ->add_option("--config", flags->config,
                   "its zoo.cfg, to find the folders and to print the matching flags of keeld")
      ->type_name("FILE");
  command->add_option("--log-dir", flags->source.log_dir, "its dataLogDir, if it has one")->type_name("DIR");
  command->add_flag("--snapshot-only", flags->source.is_snapshot_only,
                    "read no log, and so lose the changes since the snapshot");
  command->add_flag("--overwrite", flags->overwrites, "delete the nodes that Keel's tree has already");
  command->add_flag("--dry-run", flags->is_dry_run, "only check the files, and whether the cluster takes them");
}

}  // namespace

void AddImportCommand(CLI::App& app, Context& context, Outcome& outcome) {
  const auto options = std::make_shared<ConsulImportOptions>();
  const auto check_ttl = std::make_shared<std::string>("1h");
  CLI::App& group = *AddGroup(app, "import", "take over the data of another store");
  CLI::App* command =
      AddCommand(group, "consul", "copy the keys and services of a running Consul", Formats::kTextOrJson, context,
                 outcome, [&context, options, check_ttl] { return RunConsulImport(context, *options, *check_ttl); });
  command->add_option("--from", options->url, "the URL of Consul's HTTP API")->required();
  command->add_option("--from-token", options->token, "a token that may read everything; or CONSUL_HTTP_TOKEN")
      ->envname("CONSUL_HTTP_TOKEN");
  command->add_option("--from-cacert", options->tls.ca_file, "the CA bundle for Consul")->type_name("FILE");
  command->add_option("--from-cert", options->tls.cert_file, "the client certificate for Consul")->type_name("FILE");
  command->add_option("--from-key", options->tls.key_file, "the key of --from-cert")->type_name("FILE");
  command->add_option("--check-ttl", *check_ttl, "how long an instance stays healthy unless it registers again")
      ->capture_default_str();
  command->add_flag("--overwrite", options->overwrites, "replace the keys and instances that Keel has already");
  AddZooKeeperImport(group, context, outcome);
}

}  // namespace keel::ctl
