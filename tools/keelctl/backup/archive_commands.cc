#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "base/log.h"
#include "base/status_macros.h"
#include "server/member/restore/archive_restore.h"
#include "server/member/restore/member_log.h"
#include "server/upkeep/archive/branches.h"
#include "server/upkeep/archive/retention.h"
#include "tools/keelctl/backup/age_flags.h"
#include "tools/keelctl/backup/archive_status.h"
#include "tools/keelctl/backup/archive_verify.h"
#include "tools/keelctl/backup/new_cluster_flags.h"
#include "tools/keelctl/commands.h"
#include "tools/keelctl/duration_flag.h"
#include "tools/keelctl/json_line.h"
#include "tools/keelctl/progress_bar.h"
#include "tools/keelctl/target_time.h"

namespace keel::ctl {
namespace {

constexpr char kArchiveHelp[] = "the directory or s3://BUCKET/PREFIX that holds the archive";

struct ArchiveRestoreFlags {
  std::string from;
  server::archive::Selection selection;
  std::string time;
  std::string revision;
  std::optional<std::string> archived_by;
  std::string key;
  bool is_prefix = false;
  std::vector<std::string> identity_files;
  const CLI::Option* to_time = nullptr;
  const CLI::Option* to_revision = nullptr;
  const CLI::Option* to_before_delete = nullptr;
  NewClusterFlags cluster;
};

Outcome BadTime(const char* flag, const std::string& text) {
  return Outcome::BadArguments(absl::StrCat(flag, ": '", text,
                                            "' is no time with a zone; write it as 2026-03-01T12:00:04Z, "
                                            "'2026-03-01 13:00:04+01:00' or @1772366404"));
}

Outcome ResolveTarget(const ArchiveRestoreFlags& flags, server::ArchiveRestoreOptions* options) {
  const size_t moments = flags.to_time->count() + flags.to_revision->count() + flags.to_before_delete->count();
  if (moments > 1) return Outcome::BadArguments("name only one of --to-time, --to-revision and --to-before-delete");
  if (flags.from.empty() && (flags.cluster.with_logs.empty() || moments > 0))
    return Outcome::BadArguments("--from is required");
  options->member.ends_early = moments > 0;
  if (flags.is_prefix && flags.to_before_delete->count() == 0) {
    return Outcome::BadArguments("--prefix needs --to-before-delete; a restore always has all keys");
  }
  if (flags.archived_by.has_value()) {
    if (flags.from.empty()) return Outcome::BadArguments("--archived-by needs --from");
    const std::optional<absl::Time> time = ParseTargetTime(*flags.archived_by);
    if (!time.has_value()) return BadTime("--archived-by", *flags.archived_by);
    options->selection.archived_by = *time;
  }
  // An empty flag value, as from an unset shell variable, is an error. It must not restore the latest state instead.
  if (flags.to_time->count() > 0) {
    const std::optional<absl::Time> time = ParseTargetTime(flags.time);
    if (!time.has_value()) return BadTime("--to-time", flags.time);
    options->target = server::archive::ToTime{*time};
  } else if (flags.to_revision->count() > 0) {
    int64_t revision = 0;
    if (!absl::SimpleAtoi(flags.revision, &revision) || revision < 1) {
      return Outcome::BadArguments(absl::StrCat("--to-revision: '", flags.revision, "' is no number from 1 on"));
    }
    options->target = server::archive::ToRevision{revision};
  } else if (flags.to_before_delete->count() > 0) {
    if (flags.key.empty()) return Outcome::BadArguments("--to-before-delete: the key is empty");
    options->target = server::ToBeforeDelete{flags.key, flags.is_prefix};
  }
  return Outcome::Ok();
}

void ShowRestoreProgress(ProgressBar* bar, server::ArchiveRestoreOptions* options) {
  options->member.progress = std::bind_front(&ProgressBar::ShowBytes, bar);
  options->progress = [bar](uint64_t done, uint64_t entries) {
    bar->SetStep("replaying");
    bar->Show(static_cast<double>(done), static_cast<double>(entries), absl::StrCat(done, " of ", entries, " entries"));
  };
}

void AddSelectionFlags(CLI::App* command, server::archive::Selection* selection) {
  command->add_option("--history", selection->history, "the id of a history or cluster, as `archive status` shows it");
  command->add_option("--member", selection->member, "use only the files that this member archived");
}

Outcome RunArchiveRestore(Context& context, const ArchiveRestoreFlags& flags) {
  server::ArchiveRestoreOptions options{.archive_dir = flags.from, .selection = flags.selection};
  if (Outcome refused = ResolveTarget(flags, &options); refused.code != kExitOk) return refused;
  if (Outcome refused = flags.cluster.Resolve(&options.member); refused.code != kExitOk) return refused;
  options.member.identity_files = flags.identity_files;
  options.selection.needs_consent = true;
  // Logs only errors, because the replay would log old alarms and membership changes as if they happened now.
  if (!context.flags.debug) ConfigureLog({.level = LogLevel::kError}).IgnoreError();
  if (flags.from.empty()) {
    const auto restored =
        server::RestoreState(options.member, std::bind_front(server::MakeInitialState, options.member));
    if (restored.ok()) ReportRestored(context, options.member, *restored);
    return Outcome::Of(restored.status());
  }
  absl::StatusOr<server::RestoredFromArchive> restored;
  {
    ProgressBar bar(context.err.raw(), "replaying");
    ShowRestoreProgress(&bar, &options);
    restored = server::RestoreFromArchive(options);
  }
  if (!restored.ok()) return Outcome::Of(restored.status());
  if (!restored->warning.empty()) context.err << "Warning: " << restored->warning << "\n";
  if (const int64_t keys = restored->deleted_keys; keys > 0) {
    context.err << "the last delete with this prefix, at revision " << restored->reached.position.revision + 1
                << ", removed " << keys << (keys == 1 ? " key\n" : " keys\n");
  }
  context.err << "replayed the archive to " << server::archive::MomentText(restored->reached) << ", entry "
              << restored->reached.position.index << "\n";
  ReportRestored(context, options.member, restored->member);
  return Outcome::Ok();
}

struct ArchiveFlags {
  std::string dir;
  std::string from;
  bool quick = false;
  std::string retention;
  std::string lag_max = "0s";
  std::string wait = "30s";
  server::archive::Selection selection;
  std::vector<std::string> identity_files;

  // Lets the command take the archive's directory as an argument or, like `restore`, with --from.
  void AddDirTo(CLI::App* command) {
    command->add_option("archive", dir, kArchiveHelp);
    command->add_option("--from", from, "the archive, in place of the argument");
  }
  Outcome CheckDir() const {
    return dir.empty() != from.empty() ? Outcome::Ok() : Outcome::BadArguments("name the directory of one archive");
  }
  const std::string& archive() const { return dir.empty() ? from : dir; }
};

Outcome RunArchiveStatus(Context& context, const ArchiveFlags& flags) {
  using server::archive::Checked;
  if (Outcome refused = flags.CheckDir(); refused.code != kExitOk) return refused;
  const auto identities = server::archive::age::ReadIdentities(flags.identity_files);
  if (!identities.ok()) return Outcome::Of(identities.status());
  absl::StatusOr<server::archive::Catalog> catalog;
  {
    ProgressBar bar(context.err.raw(), "scanning");
    catalog = server::archive::ScanArchive(
        {flags.archive(),
         {.identities = *identities,
          .progress = std::bind_front(&ProgressBar::ShowBytes, &bar),
          .skips_forbidden = true}},
        [&flags](const auto&) { return flags.quick ? Checked::kHeader : Checked::kContents; });
  }
  if (!catalog.ok()) return Outcome::Of(catalog.status());
  server::archive::SeparateBranches(&*catalog);
  context.out << (context.flags.format == Format::kJson ? ArchiveStatusJson(*catalog) : ArchiveStatusText(*catalog));
  const std::string problems = ArchiveProblems(*catalog);
  if (problems.empty()) return Outcome::Ok();
  return {kExitError, absl::StrCat("the archive in ", flags.archive(), " has ", problems)};
}

Outcome RunArchiveVerify(Context& context, const ArchiveFlags& flags) {
  if (Outcome refused = flags.CheckDir(); refused.code != kExitOk) return refused;
  const auto lag_max = DurationFlag("--max-lag", flags.lag_max, absl::ZeroDuration());
  const auto wait = DurationFlag("--wait", flags.wait, absl::ZeroDuration());
  if (!lag_max.ok() || !wait.ok())
    return Outcome::BadArguments(std::string((wait.ok() ? lag_max : wait).status().message()));
  VerifyOptions options{{.archive_dir = flags.archive(), .selection = flags.selection}, *lag_max, *wait};
  if (Outcome refused = NewClusterFlags{.keep_migrating = true}.Resolve(&options.restore.member);
      refused.code != kExitOk)
    return refused;
  options.restore.member.identity_files = flags.identity_files;
  const auto client = context.client();
  if (!client.ok()) return Outcome::Of(client.status(), kExitBadConnection);
  if (!context.flags.debug) ConfigureLog({.level = LogLevel::kError}).IgnoreError();
  absl::StatusOr<Verified> verified;
  {
    ProgressBar bar(context.err.raw(), "replaying");
    ShowRestoreProgress(&bar, &options.restore);
    verified = VerifyArchive(options, **client);
  }
  if (!verified.ok()) return Outcome::Of(verified.status());
  const server::RestoredFromArchive& restored = verified->restored;
  if (!restored.warning.empty()) context.err << "Warning: " << restored.warning << "\n";
  if (context.flags.format == Format::kJson) {
    context.out << JsonLine({{"revision", restored.member.revision},
                             {"time", server::archive::TimeText(restored.reached.time)},
                             {"keys", restored.member.keys},
                             {"hash", verified->hash},
                             {"cluster_revision", verified->cluster_revision}});
  } else {
    context.out << "verified: the archive restores " << server::archive::MomentText(restored.reached)
                << " with the cluster's hash " << verified->hash << "; the cluster is at revision "
                << verified->cluster_revision << "\n";
  }
  return Outcome::Ok();
}

Outcome RunArchivePrune(Context& context, const ArchiveFlags& flags) {
  if (Outcome refused = flags.CheckDir(); refused.code != kExitOk) return refused;
  absl::Duration retention;
  if (!ReadRetentionFlag(flags.retention, &retention) || retention <= absl::ZeroDuration()) {
    return Outcome::BadArguments(absl::StrCat("--retention: '", flags.retention,
                                              "' is no positive duration, which is written like 168h or 90m"));
  }
  const absl::Time now = absl::Now();
  const absl::StatusOr<uint64_t> removed = server::archive::PruneArchive(flags.archive(), now - retention, now);
  if (!removed.ok()) return Outcome::Of(removed.status());
  context.out << "removed " << *removed << (*removed == 1 ? " file\n" : " files\n");
  return Outcome::Ok();
}

// A restore also refuses a loss that no member has noted. The operator may not have seen that loss, for example when
// repeating the command, so it is only noted here.
Outcome ReportUnnotedLoss(const server::archive::Location& dir) {
  auto catalog = ScanArchive(dir, [](const auto&) { return server::archive::Checked::kHeader; });
  if (!catalog.ok()) return Outcome::Of(catalog.status());
  if (const absl::Status noted = NoteLostBranches(dir, absl::Now(), &*catalog); !noted.ok()) return Outcome::Of(noted);
  if (const auto open = OpenLosses(catalog->losses); !open.empty()) {
    return {kExitError, absl::StrCat("nothing was accepted, because this loss had no note yet: ", LossText(open.back()),
                                     "; restore those writes if you need them (docs/outage.md), then run this command "
                                     "again")};
  }
  return {kExitError, absl::StrCat("no loss in ", dir.name(),
                                   " awaits your consent; if `keelctl doctor` still reports one after 30 s, name the "
                                   "--archive-dir of that member, and check that it can write there")};
}

Outcome RunArchiveAcceptLoss(Context& context, const ArchiveFlags& flags) {
  if (Outcome refused = flags.CheckDir(); refused.code != kExitOk) return refused;
  const auto notes = server::archive::AcceptLastLoss(flags.archive());
  if (!notes.ok()) return Outcome::Of(notes.status());
  if (notes->empty()) return ReportUnnotedLoss(flags.archive());
  for (const server::archive::LossNote& note : *notes)
    context.out << (note.is_accepted ? "accepted: " : "still held: ") << LossText(note) << "\n";
  return Outcome::Ok();
}

}  // namespace

void AddArchiveCommands(CLI::App& app, Context& context, Outcome& outcome) {
  auto restoring = std::make_shared<ArchiveRestoreFlags>();
  CLI::App* restore = AddCommand(app, "restore", "restore an archive into the data directory of a new cluster's member",
                                 Formats::kIgnored, context, outcome,
                                 [&context, restoring] { return RunArchiveRestore(context, *restoring); });
  restore->add_option("--from", restoring->from, absl::StrCat(kArchiveHelp, "; only --with-log can do without"));
  restoring->to_time = restore->add_option("--to-time", restoring->time, "the state at this time, with its zone");
  restoring->to_revision = restore->add_option("--to-revision", restoring->revision, "the state at this revision");
  restoring->to_before_delete =
      restore->add_option("--to-before-delete", restoring->key, "the state before this key was last deleted");
  restore->add_flag("--prefix", restoring->is_prefix, "take the key of --to-before-delete as a prefix");
  AddIdentityFlag(restore, &restoring->identity_files);
  AddSelectionFlags(restore, &restoring->selection);
  restore->add_option_function<std::string>(
      "--archived-by", [restoring](const std::string& text) { restoring->archived_by = text; },
      "use only the files that were archived by this time, with its zone");
  restoring->cluster.AddTo(restore);

  CLI::App* archive = AddGroup(app, "archive", "the archive of every change that members keep");
  auto flags = std::make_shared<ArchiveFlags>();
  CLI::App* status =
      AddCommand(*archive, "status", "show what can be restored, and gaps and damage", Formats::kTextOrJson, context,
                 outcome, [&context, flags] { return RunArchiveStatus(context, *flags); });
  flags->AddDirTo(status);
  status->add_flag("--quick", flags->quick, "read only the headers of files, not their contents");
  AddIdentityFlag(status, &flags->identity_files);
  CLI::App* verify = AddCommand(
      *archive, "verify", "restore the newest state in $TMPDIR, and compare it with the cluster", Formats::kTextOrJson,
      context, outcome, [&context, flags] { return RunArchiveVerify(context, *flags); });
  flags->AddDirTo(verify);
  AddIdentityFlag(verify, &flags->identity_files);
  AddSelectionFlags(verify, &flags->selection);
  verify->add_option("--max-lag", flags->lag_max, "accept an archive that is this far behind")->capture_default_str();
  verify->add_option("--wait", flags->wait, "how long the archive may take to catch up")->capture_default_str();
  CLI::App* prune =
      AddCommand(*archive, "prune", "remove the files that no restore within a period needs", Formats::kIgnored,
                 context, outcome, [&context, flags] { return RunArchivePrune(context, *flags); });
  flags->AddDirTo(prune);
  prune->add_option("--retention", flags->retention, "how far back a restore must be possible")->required();
  flags->AddDirTo(AddCommand(*archive, "accept-loss", "let the writes of the last reported loss expire",
                             Formats::kIgnored, context, outcome,
                             [&context, flags] { return RunArchiveAcceptLoss(context, *flags); }));
}

}  // namespace keel::ctl
