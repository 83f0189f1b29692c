#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/strip.h"
#include "absl/time/clock.h"
#include "base/status_macros.h"
#include "keel/client.h"
#include "records/release/environments.h"
#include "records/release/file_rules.h"
#include "records/release/nested_configs.h"
#include "records/release/pacing.h"
#include "records/release/writes.h"
#include "tools/keelctl/commands.h"
#include "tools/keelctl/config/config_directory.h"
#include "tools/keelctl/config/config_rights.h"
#include "tools/keelctl/config/config_rollout.h"
#include "tools/keelctl/config/config_run_command.h"
#include "tools/keelctl/config/config_text.h"
#include "tools/keelctl/config/records_commit.h"
#include "tools/keelctl/duration_flag.h"
#include "tools/keelctl/interrupt.h"
#include "tools/keelctl/labels.h"

namespace keel::ctl {
namespace {

constexpr int kAttemptsBesideRollout = 5;

struct ConfigFlags {
  // Tells an empty flag from an absent one: `--percent "$UNSET"` must not release to everyone.
  bool Has(const char* flag) const {
    const CLI::Option* const option = group->get_subcommands().front()->get_option_no_throw(flag);
    return option != nullptr && option->count() > 0;
  }

  const CLI::App* group = nullptr;
  std::string dir;
  ConfigDirectoryOptions directory;
  std::string source;
  std::vector<std::string> kept;
  std::string role;
  std::string task;
  std::string prefix;
  bool dry_run = false;
  bool force = false;
  std::string author;
  std::string message;
  std::string percent;
  std::vector<std::string> labels;
  bool is_automatic = false;
  bool is_immediate = false;
  bool waits = false;
  std::string wave = "25";
  std::string healthy_for = "30s";
  std::string timeout = "5m";
  int64_t if_revision = 0;
  int64_t to_revision = 0;
  int64_t number = 0;
  bool shows_differences = false;
};

std::string CountText(size_t count, const char* noun) { return absl::StrCat(count, " ", noun, count == 1 ? "" : "s"); }

// Runs one `config` subcommand on one configuration. Owned by one thread.
class ConfigCommand {
 public:
  ConfigCommand(Context& context, const ConfigFlags& flags) : context_(context), flags_(flags) {}

  absl::Status Apply() {
    KEEL_ASSIGN_OR_RETURN(const std::optional<records::StageSelector> selector, Selector());
    KEEL_ASSIGN_OR_RETURN(const ConfigDirectory directory, ReadConfigDirectory(flags_.dir, flags_.directory));
    for (const std::string& name : directory.skipped)
      context_.err << "skipped " << name
                   << (release::MatchesAny({".env*"}, name) ? ", which may hold secrets; --include releases it\n"
                                                            : "\n");
    Say("not checked: ", directory.unchecked);
    Say("warning: ", directory.warnings);
    context_.out << "read " << CountText(directory.files.size() - directory.files.count(records::kModesFile), "file")
                 << ", " << directory.validated << " checked against a schema\n";
    KEEL_RETURN_IF_ERROR(Read());
    for (const std::string& name : directory.skipped) {
      const auto below = stored_.files.lower_bound(name + "/");
      const bool is_released =
          stored_.files.contains(name) || (below != stored_.files.end() && below->first.starts_with(name + "/"));
      if (!is_released || flags_.force || name == records::kModesFile) continue;
      return absl::FailedPreconditionError(
          absl::StrCat(name, " is released, and skipping it would delete it; nothing was done. Add --include ", name,
                       ", or delete it with --force"));
    }
    return Carry(release::ProposeContents(stored_, {directory.files, directory.schemas}, selector));
  }

  absl::Status Copy() {
    KEEL_ASSIGN_OR_RETURN(const std::optional<records::StageSelector> selector, Selector());
    KEEL_RETURN_IF_ERROR(Read());
    const release::CopyOrder order{flags_.source, flags_.Has("--release") ? std::optional(flags_.number) : std::nullopt,
                                   flags_.kept};
    KEEL_ASSIGN_OR_RETURN(const release::Copy copy, release::ReadCopy(commit_, stored_, order));
    std::set<std::string> unchecked;
    std::set<std::string> warnings(copy.warnings.begin(), copy.warnings.end());
    for (const auto& [name, text] : copy.unverified)
      KEEL_RETURN_IF_ERROR(release::CheckFile({name, text}, copy.contents, &unchecked, {.warnings = &warnings}));
    Say("not checked: ", unchecked);
    Say("warning: ", warnings);
    context_.out << "read " << copy.origin << "\n";
    release::Proposal proposal = release::ProposeContents(stored_, copy.contents, selector);
    proposal.origin = copy.origin;
    return Carry(proposal);
  }

  absl::Status Diff() {
    KEEL_RETURN_IF_ERROR(Read());
    KEEL_ASSIGN_OR_RETURN(const std::string prefix, release::ConfigPrefix(flags_.source));
    KEEL_ASSIGN_OR_RETURN(const release::StoredConfig first, release::ReadStoredConfig(commit_, prefix));
    std::vector<release::Files> sides;
    for (const release::StoredConfig* side : {&first, &std::as_const(stored_)}) {
      if (side->files.empty()) return absl::NotFoundError(absl::StrCat("nothing is released below ", side->prefix));
      KEEL_RETURN_IF_ERROR(side->schemas.status());
      if (!side->staged.empty()) context_.err << "warning: the staged release of " << side->prefix << " is left out\n";
      sides.push_back(release::Contents{side->files, *side->schemas}.All());
    }
    PrintConfigChanges(context_.out, prefix, sides[0], release::ChangesBetween(sides[0], sides[1]), stored_.prefix);
    if (sides[0] == sides[1]) context_.err << "both have the same files and schemas\n";
    return absl::OkStatus();
  }

  absl::Status Grant() {
    KEEL_ASSIGN_OR_RETURN(const std::string prefix, release::ConfigPrefix(flags_.prefix));
    KEEL_ASSIGN_OR_RETURN(client_, context_.client());
    return GrantConfigRights(client_->auth(), flags_.role, flags_.task, prefix, context_.out);
  }

  absl::Status Promote() {
    return ChangeStage([this] { return release::ProposePromotion(commit_, stored_); });
  }

  absl::Status Abort() {
    return ChangeStage([this] { return release::ProposeAbort(stored_); });
  }

  absl::Status Rollback() {
    if (flags_.Has("--to") && flags_.Has("--to-revision"))
      return absl::InvalidArgumentError("give either --to or --to-revision");
    KEEL_RETURN_IF_ERROR(Read());
    if (flags_.Has("--to")) return Carry(release::ProposeRollbackTo(commit_, stored_, flags_.number, flags_.force));
    if (!flags_.Has("--to-revision")) return Carry(release::ProposeRollback(commit_, stored_));
    if (flags_.to_revision <= 0) return absl::InvalidArgumentError("--to-revision must be positive");
    return Carry(release::ProposeRollbackToRevision(commit_, stored_, flags_.to_revision));
  }

  absl::Status Status() {
    KEEL_RETURN_IF_ERROR(Read());
    if (flags_.waits && !stored_.history.empty()) {
      const int64_t number = stored_.history.rbegin()->first;
      KEEL_ASSIGN_OR_RETURN(stored_, FollowRollout(commit_, stored_.prefix, number, context_.out));
      KEEL_RETURN_IF_ERROR(EntryUnlessAborted(number).status());
    }
    context_.out << stored_.prefix << " has " << CountText(stored_.released.size(), "key") << " at revision "
                 << stored_.revision << "\n";
    if (stored_.previous.has_value()) {
      context_.out << "a rollback would undo the release of revision " << stored_.previous->mod_revision << "\n";
    }
    if (stored_.staged.empty()) {
      context_.out << "nothing is staged\n";
    } else {
      KEEL_ASSIGN_OR_RETURN(const release::Stage stage, release::StageOf(stored_));
      context_.out << "staged for " << release::AudienceText(stage.selector) << ":\n";
      PrintConfigChanges(context_.out, stored_.prefix, stored_.files, stage.changes);
      if (stored_.rollout.has_value()) context_.out << release::RolloutText(*stored_.rollout) << "\n";
    }
    const auto instances = release::ReadInstances(commit_, stored_.prefix);
    if (instances.ok() && !instances->empty())
      context_.out << "\n" << StandingsText(release::StandingsOf(stored_, *instances));
    if (!absl::IsPermissionDenied(instances.status())) return instances.status();
    context_.err << instances.status().message() << "\n";
    return absl::OkStatus();
  }

  absl::Status Log() {
    const bool is_json = context_.flags.format == Format::kJson;
    if (is_json && flags_.shows_differences) return absl::InvalidArgumentError("give either --diff or -w json");
    KEEL_RETURN_IF_ERROR(Read());
    if (stored_.history.empty())
      return absl::NotFoundError(absl::StrCat("no release of ", stored_.prefix, " is recorded"));
    const bool is_single = flags_.Has("number");
    if (is_single) KEEL_RETURN_IF_ERROR(release::ReadRelease(commit_, stored_, flags_.number).status());
    const release::Entry* const latest = release::Newest(stored_.history, release::kReleased);
    const bool is_edited = latest != nullptr && latest->id != records::IdOfFiles(stored_.files);
    if (is_edited) context_.err << "the keys have been edited since release " << latest->number << "\n";
    for (auto it = stored_.history.rbegin(); it != stored_.history.rend(); ++it) {
      const release::Entry& entry = it->second;
      if (is_single && entry.number != flags_.number) continue;
      context_.out << (is_json ? release::EncodeEntry(entry) + "\n"
                               : ReleaseEntryText(entry, &entry == latest && !is_edited));
      if (!is_json && (is_single || flags_.shows_differences)) KEEL_RETURN_IF_ERROR(PrintDifferenceOf(entry));
    }
    return absl::OkStatus();
  }

 private:
  void Say(const char* heading, const std::set<std::string>& sentences) {
    for (const std::string& sentence : sentences) context_.err << heading << sentence << "\n";
  }

  std::string Author() const { return flags_.author.empty() ? DefaultAuthor(context_.flags.user) : flags_.author; }

  // Returns nullopt if the release is for all instances.
  absl::StatusOr<std::optional<records::StageSelector>> Selector() const {
    records::StageSelector selector;
    KEEL_ASSIGN_OR_RETURN(selector.labels, ParseLabels("--label", flags_.labels));
    if (!flags_.Has("--percent")) return selector.labels.empty() ? std::nullopt : std::optional(selector);
    const absl::StatusOr<double> percent = release::ParsePercent(flags_.percent);
    if (!percent.ok()) return absl::InvalidArgumentError(absl::StrCat("--percent: ", percent.status().message()));
    selector.percent = *percent;
    return std::optional(selector);
  }

  absl::StatusOr<release::Proposal> AtChosenPace(const release::Proposal& proposal) {
    if (flags_.is_immediate) {
      if (!flags_.is_automatic && !flags_.Has("--wave") && !flags_.Has("--healthy-for") && !flags_.Has("--timeout"))
        return proposal;
      return absl::InvalidArgumentError("--now excludes --auto, --wave, --healthy-for and --timeout");
    }
    release::Pace pace{flags_.is_automatic, stored_.rollout.value_or(release::Rollout()).terms};
    if (flags_.Has("--healthy-for")) pace.trial = absl::ZeroDuration();
    const bool watches_waves = flags_.is_automatic || flags_.Has("--healthy-for");
    KEEL_ASSIGN_OR_RETURN(
        pace.terms.healthy_for,
        DurationFlag("--healthy-for", watches_waves ? flags_.healthy_for : "0s", absl::ZeroDuration()));
    if (flags_.Has("--timeout")) {
      KEEL_ASSIGN_OR_RETURN(pace.terms.timeout, DurationFlag("--timeout", flags_.timeout, absl::Milliseconds(10)));
    }
    if (flags_.Has("--wave")) {
      const absl::StatusOr<double> percent = release::ParsePercent(flags_.wave);
      if (!percent.ok()) return absl::InvalidArgumentError(absl::StrCat("--wave: ", percent.status().message()));
      pace.terms.wave_percent = *percent;
    }
    std::set<std::string> warnings;
    absl::StatusOr<release::Proposal> paced = release::ReadAndPace(commit_, stored_, proposal, pace, &warnings);
    Say("warning: ", warnings);
    return paced;
  }

  absl::Status Read() {
    KEEL_ASSIGN_OR_RETURN(const std::string prefix, release::ConfigPrefix(flags_.prefix));
    KEEL_ASSIGN_OR_RETURN(client_, context_.client());
    KEEL_ASSIGN_OR_RETURN(stored_, release::ReadStoredConfig(commit_, prefix));
    if (!flags_.Has("--if-revision") || written_at_ != 0) return absl::OkStatus();
    if (flags_.if_revision <= 0) return absl::InvalidArgumentError("--if-revision must be positive");
    KEEL_ASSIGN_OR_RETURN(const release::Files reviewed, release::ReadConfigAt(commit_, prefix, flags_.if_revision));
    if (reviewed == stored_.files) return absl::OkStatus();
    return absl::AbortedError(
        absl::StrCat(prefix, " has changed since revision ", flags_.if_revision, "; nothing was done"));
  }

  absl::Status PrintDifferenceOf(const release::Entry& entry) {
    const absl::StatusOr<release::Difference> both = release::ReadDifference(commit_, stored_, entry.number);
    if (both.ok())
      PrintConfigChanges(context_.out, stored_.prefix, both->before,
                         release::ChangesBetween(both->before, both->after));
    if (!absl::IsNotFound(both.status())) return both.status();
    context_.out << "the difference is unknown, because release " << entry.base << " is no longer kept\n";
    return absl::OkStatus();
  }

  // Carries out a promotion or an abort. It tries again if only a wave of the same release came in between.
  absl::Status ChangeStage(const std::function<absl::StatusOr<release::Proposal>()>& propose) {
    KEEL_RETURN_IF_ERROR(Read());
    const std::string fingerprint = release::Fingerprint(stored_);
    for (int attempt = 1;; ++attempt) {
      const int64_t written_before = written_at_;
      absl::Status status = Carry(propose());
      if (!absl::IsAborted(status) || written_at_ != written_before || attempt == kAttemptsBesideRollout) return status;
      KEEL_RETURN_IF_ERROR(Read());
      if (release::Fingerprint(stored_) != fingerprint) return status;
    }
  }

  // Shows the proposal and, unless this is a dry run, carries it out.
  absl::Status Carry(absl::StatusOr<release::Proposal> proposal) {
    KEEL_RETURN_IF_ERROR(proposal.status());
    if (!proposal->overwritten.empty() && !flags_.force) {
      return absl::AbortedError(absl::StrCat("somebody has edited ", absl::StrJoin(proposal->overwritten, ", "),
                                             " since ",
                                             stored_.staged.empty() ? "the last release" : "the release was staged",
                                             "; nothing was done. Apply files that include the edit, or overwrite it "
                                             "with --force (--force --dry-run shows the difference)"));
    }
    if (!flags_.force) KEEL_RETURN_IF_ERROR(release::CheckSparesNestedConfigs(commit_, stored_, *proposal));
    KEEL_ASSIGN_OR_RETURN(*proposal, AtChosenPace(*proposal));
    const std::optional<release::Rollout>& rollout = proposal->rollout;
    if (rollout.has_value() && !std::exchange(catches_signals_, true)) Interrupt::Install();
    release::WriteOptions options{.author = Author(), .message = message_, .time = absl::Now()};
    if (context_.flags.request_bytes_max > ClientOptions().send_bytes_max)
      options.request_bytes_max = context_.flags.request_bytes_max;
    KEEL_ASSIGN_OR_RETURN(const release::Writes writes, release::PlanWrites(stored_, *proposal, options));
    if (written_at_ == 0) PrintConfigChanges(context_.out, stored_.prefix, stored_.files, proposal->changes);
    if (!flags_.dry_run) {
      KEEL_ASSIGN_OR_RETURN(written_at_, release::Write(commit_, stored_, writes));
    }
    // Scripts read the standard output, so the number goes elsewhere.
    if (writes.number != 0) {
      context_.err << (flags_.dry_run ? "this would be release " : "this is release ") << writes.number
                   << (proposal->changes.empty() ? ", which changes only schemas\n" : "\n");
    }
    context_.out << Summary(*proposal) << "\n" << std::flush;
    if (flags_.dry_run || !rollout.has_value()) return absl::OkStatus();
    return Follow(rollout->goal, writes.number != 0 ? writes.number : StagedNumber(stored_), proposal->changes.size());
  }

  std::string Summary(const release::Proposal& proposal) const {
    if (proposal.changes.empty() && stored_.staged.empty())
      return absl::StrCat("nothing to change at revision ", stored_.revision);
    const std::string changes = CountText(proposal.changes.size(), "change");
    std::string what =
        proposal.changes.empty() ? "removed the staged release" : "released " + changes + " to all instances";
    if (const std::optional<records::StageSelector> audience = proposal.FirstAudience()) {
      what = proposal.changes.empty() ? "started to take the staged release back"
                                      : absl::StrCat("staged ", changes, " for ", release::AudienceText(*audience));
    }
    if (flags_.dry_run && proposal.rollout.has_value()) what += ", in waves";
    return flags_.dry_run ? absl::StrCat("dry run at revision ", stored_.revision, ": would have ", what)
                          : absl::StrCat(what, " at revision ", written_at_);
  }

  absl::Status Follow(release::Rollout::Goal goal, int64_t number, size_t changes) {
    using Goal = release::Rollout::Goal;
    KEEL_ASSIGN_OR_RETURN(stored_, FollowRollout(commit_, stored_.prefix, number, context_.out));
    if (stored_.rollout.has_value() && StagedNumber(stored_) == number) {
      if (stored_.rollout->goal == Goal::kReturn || goal == Goal::kRollBack)
        return absl::AbortedError("keelctl was interrupted, and " + release::RolloutText(*stored_.rollout));
      message_ = "keelctl was interrupted";
      KEEL_RETURN_IF_ERROR(Abort());
      return absl::AbortedError("the release was aborted: " + message_);
    }
    const absl::StatusOr<release::Entry> entry = EntryUnlessAborted(number);
    if (goal == Goal::kReturn) {
      if (entry.ok()) return absl::AbortedError("somebody else has promoted or staged the release meanwhile");
      context_.out << "removed the staged release at revision " << stored_.revision << "\n";
      return absl::OkStatus();
    }
    KEEL_RETURN_IF_ERROR(entry.status());
    if (entry->state == release::kStaged)
      return goal == Goal::kStage ? absl::OkStatus()
                                  : absl::AbortedError("somebody else has changed the stage, which stays");
    context_.out << "released " << CountText(changes, "change") << " to all instances at revision " << entry->revision
                 << "\n";
    return goal == Goal::kRollBack ? CheckNoneHasRefused() : absl::OkStatus();
  }

  // A rollback passes over the instances that fail.
  absl::Status CheckNoneHasRefused() {
    KEEL_ASSIGN_OR_RETURN(const auto instances, release::ReadInstances(commit_, stored_.prefix));
    absl::Status status;
    for (const release::Standing& each : release::StandingsOf(stored_, instances)) {
      if (each.state == "unhealthy")
        context_.err << "warning: " << each.instance << " is unhealthy: " << each.detail << "\n";
      if (each.state == "refused")
        status.Update(absl::AbortedError(
            absl::StrCat("the keys are rolled back, but ", each.instance, " refused ", each.detail)));
    }
    return status;
  }

  absl::StatusOr<release::Entry> EntryUnlessAborted(int64_t number) const {
    const auto found = stored_.history.find(number);
    if (found == stored_.history.end()) return absl::AbortedError("the release is no longer in the history");
    if (found->second.state != release::kAborted) return found->second;
    return absl::AbortedError(
        absl::StrCat("the release was aborted: ",
                     absl::StripPrefix(found->second.note, absl::StrCat("aborted by ", Author(), ": "))));
  }

  Context& context_;
  const ConfigFlags& flags_;
  std::string message_ = flags_.message;
  Client* client_ = nullptr;
  const release::Commit commit_ = [this](const records::Txn& txn) { return CommitRecords(client_->kv(), txn); };
  release::StoredConfig stored_;
  bool catches_signals_ = false;
  int64_t written_at_ = 0;  // The revision of this command's last change.
};

}  // namespace

void AddConfigCommands(CLI::App& app, Context& context, Outcome& outcome) {
  CLI::App* config = AddGroup(app, "config", "release a directory of configuration files, at once or in stages");
  const auto flags = std::make_shared<ConfigFlags>();
  flags->group = config;
  const auto add = [&](const char* name, const char* help, absl::Status (ConfigCommand::*body)()) {
    const Formats formats = body == &ConfigCommand::Log ? Formats::kTextOrJson : Formats::kIgnored;
    return AddCommand(*config, name, help, formats, context, outcome,
                      [&context, flags, body] { return Outcome::Of((ConfigCommand(context, *flags).*body)()); });
  };
  const auto add_prefix = [&](CLI::App* command) {
    command->add_option("prefix", flags->prefix, "prefix of the configuration's keys")->required();
    return command;
  };
  CLI::App* apply =
      add("apply", "check the files and make the keys equal to them, in one transaction", &ConfigCommand::Apply);
  apply->add_option("dir", flags->dir, "directory of the files and their schemas")->required();
  CLI::App* copy =
      add("copy", "release the files of another configuration, as from test to production", &ConfigCommand::Copy);
  copy->add_option("source", flags->source, "prefix of the configuration to copy")->required();
  CLI::App* promote = add("promote", "release what is staged to all instances", &ConfigCommand::Promote);
  CLI::App* abort = add("abort", "take back what is staged", &ConfigCommand::Abort);
  CLI::App* rollback = add("rollback", "undo the last release", &ConfigCommand::Rollback);
  for (CLI::App* command : {apply, copy, promote, abort, rollback}) {
    add_prefix(command)->add_flag("--dry-run", flags->dry_run, "show the difference and change nothing");
    command->add_option("-m,--message", flags->message, "the reason, for the history");
    command->add_option("--author", flags->author, "name for the history; default: the user, or LOGIN@HOST");
    command->add_flag("--force", flags->force, "overwrite later edits, and others' keys below the prefix");
    command->add_flag("--now", flags->is_immediate, "change all instances at once, even if they restart");
    command->add_option("--wave", flags->wave, "percentage of the instances in one wave")->capture_default_str();
    command->add_option("--timeout", flags->timeout, "how long a wave may take to accept its files")
        ->capture_default_str();
    command->add_flag("--auto", flags->is_automatic,
                      "go through all instances in waves, even if none says that it restarts");
  }
  for (CLI::App* command : {apply, copy, promote})
    command
        ->add_option("--healthy-for", flags->healthy_for,
                     "how long each wave must stay healthy; the default is for --auto")
        ->capture_default_str();
  for (CLI::App* command : {apply, copy}) {
    command->add_option("--percent", flags->percent, "stage the release for this share of the instances");
    command->add_option("--label", flags->labels, "stage it for the instances with this NAME=VALUE; may be repeated");
  }
  for (CLI::App* command : {apply, copy, rollback})
    command->add_option("--if-revision", flags->if_revision, "refuse if the keys have changed since this revision");
  apply->add_option("--include", flags->directory.included,
                    "pattern of hidden files to release, such as .env; may be repeated");
  apply->add_option("--unchecked", flags->directory.unchecked,
                    "pattern of files to release as they are; may be repeated");
  apply->add_flag("--no-modes", flags->directory.ignores_modes, "do not record which files are private or executable");
  copy->add_option("--release", flags->number, "copy the release with this number instead of the one in force");
  copy->add_option("--keep", flags->kept, "pattern of files that stay as the target has them; may be repeated");
  rollback->add_option("--to", flags->number, "go back to the release with this number instead");
  rollback->add_option("--to-revision", flags->to_revision, "go back to this revision instead");
  CLI::App* status = add_prefix(
      add("status", "show what is released, what is staged, and what each instance runs", &ConfigCommand::Status));
  status->add_flag("--wait", flags->waits, "follow a rollout to its end first; fail if the newest release is aborted");
  CLI::App* log = add_prefix(add("log", "list the releases, newest first", &ConfigCommand::Log));
  log->add_option("number", flags->number, "show only this release, with its difference");
  log->add_flag("--diff", flags->shows_differences, "show the difference of each release");
  CLI::App* diff = add("diff", "show the difference between two configurations", &ConfigCommand::Diff);
  diff->add_option("first", flags->source, "prefix of the configuration whose lines get a minus")->required();
  diff->add_option("second", flags->prefix, "prefix of the one whose lines get a plus")->required();
  CLI::App* grant =
      add("grant", "give a role the rights to release, pull or view a configuration", &ConfigCommand::Grant);
  grant->add_option("role", flags->role, "the role; it is created if it is missing")->required();
  grant->add_option("task", flags->task, "release, pull or view")->required();
  add_prefix(grant);
  AddConfigRunCommands(*config, context, outcome);
}

}  // namespace keel::ctl
