#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "base/log.h"
#include "base/status_macros.h"
#include "keel/client.h"
#include "server/member/restore/backup_input.h"
#include "server/member/restore/restore.h"
#include "tools/keelctl/backup/age_flags.h"
#include "tools/keelctl/commands.h"
#include "tools/keelctl/backup/etcd_export.h"
#include "tools/keelctl/growth_watch.h"
#include "tools/keelctl/keel_calls.h"
#include "tools/keelctl/backup/new_cluster_flags.h"
#include "tools/keelctl/progress_bar.h"
#include "tools/keelctl/backup/snapshot_output.h"
#include "tools/keelctl/text.h"

namespace keel::ctl {
namespace {

// Standard output, as a name that works where /dev is bare.
constexpr char kStandardOutput[] = "/dev/fd/1";

// Whether what is written to `path` goes where standard output goes: then nothing else may.
bool IsStandardOutput(const std::string& path) {
  struct stat named = {};
  struct stat output = {};
  return path == kStandardOutput || (stat(path.c_str(), &named) == 0 && fstat(STDOUT_FILENO, &output) == 0 &&
                                     named.st_dev == output.st_dev && named.st_ino == output.st_ino);
}

std::string OutputPath(const std::string& name) { return name == "-" ? kStandardOutput : name; }

Outcome CheckOutput(const std::string& name, const std::vector<std::string>& recipients) {
  if (const absl::Status checked = CheckSnapshotOutput(name, recipients); !checked.ok()) {
    return Outcome::BadArguments(std::string(checked.message()));
  }
  if (name != "-" || isatty(STDOUT_FILENO) != 1) return Outcome::Ok();
  return Outcome::BadArguments("standard output is a terminal: name a file, or pipe the backup to a command");
}

// Says that the snapshot is in the output `name`. Returns where further lines go.
std::ostream& ReportSaved(Context& context, const std::string& name) {
  std::ostream& report = IsStandardOutput(OutputPath(name)) ? context.err : context.out;
  return report << "Snapshot saved at " << (name == "-" ? "standard output" : name) << "\n";
}

Maintenance::SnapshotProgress ShownOn(ProgressBar& bar) {
  return [&bar](uint64_t received, uint64_t remaining) {
    const double total = static_cast<double>(received + remaining);
    bar.Show(static_cast<double>(received), total,
             absl::StrCat(HumanSize(static_cast<int64_t>(received)), " of ",
                          HumanSize(static_cast<int64_t>(received + remaining))));
  };
}

// Keel has no limit by default, so whoever moves back may not think of etcd's.
void WarnOfEtcdQuota(Context& context, uint64_t file_bytes) {
  constexpr uint64_t kEtcdDefaultQuotaBytes = uint64_t{2} << 30;
  if (file_bytes < kEtcdDefaultQuotaBytes) return;
  context.err << "Warning: the database has " << file_bytes
              << " bytes; etcd refuses writes unless its --quota-backend-bytes is above that\n";
}

void WarnOfLeftOut(Context& context, LeftOutOfEtcd left_out) {
  constexpr size_t kNamedMax = 10;
  constexpr char kAdvice[] = "; a backup in Keel's format keeps them\n";
  if (left_out.tokens > 0) context.err << "Warning: etcd's format leaves out the static tokens (" << left_out.tokens << "), so their clients are refused after a restore" << kAdvice;
  std::vector<std::string>& names = left_out.namespaces;
  if (names.empty()) return;
  for (std::string& name : names) name = GoQuote(name);
  if (const size_t count = names.size(); count > kNamedMax) {
    names.resize(kNamedMax);
    names.push_back(absl::StrCat("and ", count - kNamedMax, " more"));
  }
  context.err << "Warning: etcd's format leaves out the owners and limits of the namespaces (" << absl::StrJoin(names, ", ") << ")" << kAdvice;
}

void AskAndWarnOfLeftOut(Context& context, Client& client) {
  // etcd and older members lack these methods, and so have nothing to lose.
  const auto is_known = [&context](const absl::Status& status) {
    if (status.ok() || absl::IsUnimplemented(status)) return true;
    context.err << "Warning: etcd's format leaves out static tokens and namespaces, and the cluster did not say whether it has any: " << ErrorText(status) << "\n";
    return false;
  };
  const absl::StatusOr<api::TokenResponse> tokens = CallTokenList(client);
  if (!is_known(tokens.status())) return;
  const absl::StatusOr<NamespacesResponse> listed = client.namespaces().List();
  if (!is_known(listed.status())) return;
  LeftOutOfEtcd left_out;
  if (tokens.ok()) left_out.tokens = tokens->tokens().size();
  for (const NamespaceStatus& each : listed.value_or(NamespacesResponse()).namespaces) left_out.namespaces.push_back(each.prefix);
  WarnOfLeftOut(context, std::move(left_out));
}

// Returns the first endpoint that answers a linearizable read. Without a quorum, the member's data may be old, so the
// choice is left to the user.
absl::StatusOr<std::string> ChooseSource(Context& context, Client& client) {
  if (context.flags.endpoints.size() == 1) return context.flags.endpoints.front();
  for (const std::string& endpoint : context.flags.endpoints) {
    const absl::Status read = client.kv().Get("health", {.count_only = true}, {.endpoint = endpoint}).status();
    if (read.ok()) {
      context.err << "saving from " << endpoint << "\n";
      return endpoint;
    }
    if (absl::IsPermissionDenied(read) || absl::IsInvalidArgument(read)) return read;  // All members would say so.
    context.err << "skipping " << endpoint << ": " << ErrorText(read) << "\n";
  }
  return absl::UnavailableError("no endpoint is healthy; to save what one member has, name it alone with --endpoints");
}

// `format` is empty when no flag names one.
Outcome RunSave(Context& context, const std::string& name, const std::string& format,
                const std::vector<std::string>& recipients) {
  if (!format.empty() && format != "keel" && format != "etcd") {
    return Outcome::BadArguments(absl::StrCat("unknown --format '", format, "'; use keel or etcd"));
  }
  // Scripts that call etcdctl give the file to etcd's tools next.
  const bool wants_etcd = format.empty() ? context.is_named_etcdctl : format == "etcd";
  if (Outcome refused = CheckOutput(name, recipients); refused.code != kExitOk) return refused;
  auto client = context.client();
  if (!client.ok()) return Outcome::Of(client.status(), kExitBadConnection);
  const absl::StatusOr<std::string> source = ChooseSource(context, **client);
  if (!source.ok()) return Outcome::Of(source.status(), kExitInterrupted);
  CallOptions call;
  if (context.flags.command_timeout_given) call.timeout = context.flags.command_timeout;
  absl::StatusOr<SavedSnapshot> saved;
  {
    ProgressBar bar(context.err.raw(), "saving");
    const auto save = wants_etcd ? &Maintenance::SaveEtcdSnapshot : &Maintenance::SaveSnapshot;
    const absl::Status written = WriteSnapshot(OutputPath(name), recipients, [&](const std::string& path) {
      saved = ((*client)->maintenance().*save)(*source, path, ShownOn(bar), call);
      return saved.status();
    });
    if (!written.ok()) saved = written;
  }
  if (!saved.ok()) return Outcome::Of(saved.status(), kExitInterrupted);
  std::ostream& report = ReportSaved(context, name);
  if (!saved->version.empty()) report << "Server version " << saved->version << "\n";
  if (!wants_etcd) return Outcome::Ok();
  if (saved->is_etcd_database) {
    WarnOfEtcdQuota(context, saved->bytes);
    AskAndWarnOfLeftOut(context, **client);
    return Outcome::Ok();
  }
  constexpr char kTooOld[] =
      "the member's release sends only Keel's format; convert the file with: keelctl snapshot export-etcd BACKUP FILE";
  if (!format.empty()) return {kExitError, kTooOld};
  context.err << "Warning: " << kTooOld << "\n";
  return Outcome::Ok();
}

Outcome RunExport(Context& context, EtcdExportOptions options) {
  const std::string name = std::exchange(options.file, OutputPath(options.file));
  if (Outcome refused = CheckOutput(name, options.recipients); refused.code != kExitOk) return refused;
  absl::StatusOr<uint64_t> bytes;
  LeftOutOfEtcd left_out;
  {
    ProgressBar bar(context.err.raw(), "exporting");
    bytes = ExportToEtcd(options, ShownOn(bar), &left_out);
  }
  if (!bytes.ok()) return Outcome::Of(bytes.status());
  ReportSaved(context, name);
  WarnOfEtcdQuota(context, *bytes);
  WarnOfLeftOut(context, std::move(left_out));
  return Outcome::Ok();
}

constexpr char kBackupHelp[] = "the backup, a file or s3://BUCKET/KEY; -: standard input";
constexpr char kOutputHelp[] = "the file or s3://BUCKET/KEY to write; -: standard output";

// The flags of restore and import, as given.
struct RestoreFlags {
  std::string file;
  NewClusterFlags cluster;
  bool skip_hash_check = false;
  bool drop_auth = false;
  std::vector<std::string> identity_files;
  std::vector<std::string> fill_from;
  bool skip_damaged = false;
};

Outcome RunRestore(Context& context, const RestoreFlags& flags,
                   absl::StatusOr<server::Restored> (*restore)(const server::RestoreOptions&)) {
  server::RestoreOptions options{
      .file = flags.file, .skip_hash_check = flags.skip_hash_check, .drop_auth = flags.drop_auth};
  options.identity_files = flags.identity_files;
  if (Outcome refused = flags.cluster.Resolve(&options); refused.code != kExitOk) return refused;
  options.fill_from = flags.fill_from;
  options.skips_damage = flags.skip_damaged;
  if (options.skips_damage || !options.fill_from.empty()) {
    if (options.keeps_leases) return Outcome::BadArguments("--keep-leases goes with neither --fill-from nor --skip-damaged");
    options.advances_revision = options.bump_revision == 0;
  }
  // An import that keeps the revisions is a planned move, which clients are meant to outlive.
  options.keeps_leases |= restore == server::RestoreEtcdSnapshot && !options.advances_revision && options.bump_revision == 0;
  // The replay would log old alarms and membership changes as if they happened now.
  std::error_code ignored;
  const bool replays = !options.with_logs.empty() || std::filesystem::is_directory(options.file, ignored);
  if (replays && !context.flags.debug) ConfigureLog({.level = LogLevel::kError}).IgnoreError();
  absl::StatusOr<server::Restored> restored;
  {
    ProgressBar bar(context.err.raw(), "restoring");
    std::optional<GrowthWatch> watch;
    const auto watch_growth = [&, dir = server::RestoreWorkDir(options.data_dir)](uint64_t bytes) {
      bar.SetStep("restoring");
      watch.emplace(bar, dir, static_cast<int64_t>(bytes));
    };
    // The bar shows a download or a decryption first, and then belongs to the watch's thread.
    options.progress = [&](const std::string& step, uint64_t done, uint64_t total) {
      if (watch.has_value()) return;
      bar.ShowBytes(step, done, total);
      if (done == total && total > 0) watch_growth(total);
    };
    if (!server::BackupSource{options.file, options.identity_files}.is_streamed()) {
      std::error_code unknown;
      const auto bytes = std::filesystem::file_size(options.file, unknown);
      watch_growth(unknown ? 0 : bytes);
    }
    restored = restore(options);
  }
  if (!restored.ok()) return Outcome::Of(restored.status());
  ReportRestored(context, options, *restored);
  return Outcome::Ok();
}

Outcome RunFileStatus(Context& context, const std::string& file, const std::vector<std::string>& identity_files) {
  const auto facts = server::ExamineBackup(file, identity_files);
  if (!facts.ok()) return Outcome::Of(facts.status());
  const std::string hash = absl::StrCat(absl::Hex(facts->hash));
  std::ostream& out = context.out;
  switch (context.flags.format) {
    case Format::kSimple:
      out << hash << ", " << facts->revision << ", " << facts->keys << ", " << HumanSize(facts->bytes) << ", "
          << facts->version << "\n";
      break;
    case Format::kJson:
      out << absl::StrCat(R"({"hash":)", facts->hash, R"(,"revision":)", facts->revision, R"(,"totalKey":)",
                          facts->keys, R"(,"totalSize":)", facts->bytes, R"(,"version":")", facts->version, "\"}\n");
      break;
    case Format::kFields:
      out << "\"Hash\" : " << facts->hash << "\n\"Revision\" : " << facts->revision << "\n\"Keys\" : " << facts->keys
          << "\n\"Size\" : " << facts->bytes << "\n\"Version\" : \"" << facts->version << "\"\n";
      break;
    case Format::kProtobuf:  // Refused before it came here.
      break;
    case Format::kTable: {
      Table table({"HASH", "REVISION", "TOTAL KEYS", "TOTAL SIZE", "VERSION"});
      table.AddRow(
          {hash, absl::StrCat(facts->revision), absl::StrCat(facts->keys), HumanSize(facts->bytes), facts->version});
      out << table.ToString();
      break;
    }
  }
  return Outcome::Ok();
}

void AddRestoreFlags(CLI::App* command, RestoreFlags* flags) {
  const char* const directory = command->get_name() == "restore" ? "; or a stopped member's directory" : "";
  command->add_option("file", flags->file, absl::StrCat(kBackupHelp, directory))->required();
  flags->cluster.AddTo(command);
  AddIdentityFlag(command, &flags->identity_files);
  command->add_flag("--skip-hash-check", flags->skip_hash_check,
                    "accept a file that has no SHA-256 checksum at its end");
  if (command->get_name() != "restore") return;
  command->add_option("--fill-from", flags->fill_from,
                      "take what a damaged directory lacks from this backup or member's directory; may be repeated");
  command->add_flag("--skip-damaged", flags->skip_damaged, "accept the loss of what a damaged directory still lacks");
}

}  // namespace

void AddSnapshotCommands(CLI::App& app, Context& context, Outcome& outcome) {
  CLI::App* snapshot = AddGroup(app, "snapshot", "backups of the whole state");
  auto file = std::make_shared<std::string>();
  auto format = std::make_shared<std::string>();
  auto recipients = std::make_shared<std::vector<std::string>>();
  auto identities = std::make_shared<std::vector<std::string>>();
  CLI::App* save =
      AddCommand(*snapshot, "save", "write the state of one member to a file", Formats::kIgnored, context, outcome,
                 [&context, file, format, recipients] { return RunSave(context, *file, *format, *recipients); });
  save->add_option("file", *file, kOutputHelp)->required();
  save->add_option("--format", *format, "keel (default), or etcd for etcd's tools (default when called as etcdctl)");
  AddRecipientFlag(save, recipients.get());
  CLI::App* status = AddCommand(*snapshot, "status", "say what is in a backup", Formats::kNoProtobuf, context, outcome,
                                [&context, file, identities] { return RunFileStatus(context, *file, *identities); });
  status->add_option("file", *file, kBackupHelp)->required();
  AddIdentityFlag(status, identities.get());

  auto flags = std::make_shared<RestoreFlags>();
  AddRestoreFlags(AddCommand(*snapshot, "restore", "make a member's data directory of a new cluster out of a backup",
                             Formats::kIgnored, context, outcome,
                             [&context, flags] { return RunRestore(context, *flags, server::RestoreSnapshot); }),
                  flags.get());
  CLI::App* import =
      AddCommand(*snapshot, "import-etcd", "the same, out of a snapshot that etcd saved", Formats::kIgnored, context,
                 outcome, [&context, flags] { return RunRestore(context, *flags, server::RestoreEtcdSnapshot); });
  AddRestoreFlags(import, flags.get());
  import->add_flag("--drop-auth", flags->drop_auth, "leave users and roles out: every client may do everything");

  auto exporting = std::make_shared<EtcdExportOptions>();
  CLI::App* export_etcd =
      AddCommand(*snapshot, "export-etcd", "convert a backup into a snapshot that etcd restores", Formats::kIgnored,
                 context, outcome, [&context, exporting] { return RunExport(context, *exporting); });
  export_etcd->add_option("backup", exporting->backup, "the backup, which is unpacked in $TMPDIR; -: standard input")
      ->required();
  export_etcd->add_option("file", exporting->file, kOutputHelp)->required();
  AddIdentityFlag(export_etcd, &exporting->identity_files);
  AddRecipientFlag(export_etcd, &exporting->recipients);
  export_etcd->add_flag("--skip-hash-check", exporting->skip_hash_check,
                        "accept a backup that has no SHA-256 checksum at its end");
}

}  // namespace keel::ctl
