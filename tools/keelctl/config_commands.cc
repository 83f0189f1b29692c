#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/time/clock.h"
#include "base/clock.h"
#include "base/status_macros.h"
#include "client/src/retry_policy.h"
#include "keel/client.h"
#include "keel/session.h"
#include "records/release/nested_configs.h"
#include "records/release/stage_judge.h"
#include "records/release/writes.h"
#include "tools/keelctl/commands.h"
#include "tools/keelctl/config_directory.h"
#include "tools/keelctl/config_run_command.h"
#include "tools/keelctl/config_text.h"
#include "tools/keelctl/duration_flag.h"
#include "tools/keelctl/labels.h"
#include "tools/keelctl/records_commit.h"

namespace keel::ctl {
namespace {

constexpr absl::Duration kAutoStageTtl = absl::Seconds(30);
constexpr absl::Duration kAutoLookInterval = absl::Milliseconds(250);
constexpr size_t kAbortReasonBytesMax = 1500;

struct ConfigFlags {
  // Tells an empty flag from an absent one: `--percent "$UNSET"` must not release to everyone.
  bool Has(const char* flag) const { return group->get_subcommands().front()->count(flag) > 0; }

  const CLI::App* group = nullptr;
  std::string dir;
  std::string prefix;
  bool dry_run = false;
  bool force = false;
  std::string author;
  std::string message;
  std::string percent;
  std::vector<std::string> labels;
  bool is_automatic = false;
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
    KEEL_ASSIGN_OR_RETURN(release::StageJudge::Terms terms, AutoTerms(selector.has_value()));
    KEEL_ASSIGN_OR_RETURN(const ConfigDirectory directory, ReadConfigDirectory(flags_.dir));
    for (const std::string& name : directory.skipped) context_.err << "skipped " << name << "\n";
    for (const std::string& sentence : directory.unchecked) context_.err << "not checked: " << sentence << "\n";
    context_.out << "read " << CountText(directory.files.size(), "file") << ", " << directory.validated
                 << " checked against a schema\n";
    KEEL_RETURN_IF_ERROR(Read());
    if (flags_.Has("--if-revision")) {
      if (flags_.if_revision <= 0) return absl::InvalidArgumentError("--if-revision must be positive");
      KEEL_ASSIGN_OR_RETURN(const release::Files reviewed,
                            release::ReadConfigAt(commit_, stored_.prefix, flags_.if_revision));
      if (reviewed != stored_.files) {
        return absl::AbortedError(
            absl::StrCat(stored_.prefix, " has changed since revision ", flags_.if_revision, "; nothing was done"));
      }
    }
    const release::Proposal proposal =
        release::ProposeContents(stored_, {directory.files, directory.schemas}, selector);
    if (!flags_.is_automatic || !proposal.selector.has_value()) return Carry(proposal);
    terms.selector = *proposal.selector;
    terms.id = records::IdOfFiles(directory.files);
    return StageAndJudge(proposal, terms);
  }

  absl::Status Promote() {
    KEEL_RETURN_IF_ERROR(Read());
    return Carry(release::ProposePromotion(commit_, stored_));
  }

  absl::Status Abort() {
    KEEL_RETURN_IF_ERROR(Read());
    return Carry(release::ProposeAbort(stored_));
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
  using Decision = release::StageJudge::Decision;
  using Ruling = release::StageJudge::Ruling;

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

  absl::StatusOr<release::StageJudge::Terms> AutoTerms(bool has_selector) const {
    if (flags_.is_automatic && !has_selector) return absl::InvalidArgumentError("--auto needs --percent or --label");
    if (!flags_.is_automatic && (flags_.Has("--healthy-for") || flags_.Has("--timeout")))
      return absl::InvalidArgumentError("--healthy-for and --timeout need --auto");
    release::StageJudge::Terms terms;
    KEEL_ASSIGN_OR_RETURN(terms.healthy_for, DurationFlag("--healthy-for", flags_.healthy_for, absl::ZeroDuration()));
    KEEL_ASSIGN_OR_RETURN(terms.timeout, DurationFlag("--timeout", flags_.timeout, absl::Milliseconds(10)));
    return terms;
  }

  absl::Status Read() {
    KEEL_ASSIGN_OR_RETURN(const std::string prefix, release::ConfigPrefix(flags_.prefix));
    KEEL_ASSIGN_OR_RETURN(client_, context_.client());
    KEEL_ASSIGN_OR_RETURN(stored_, release::ReadStoredConfig(commit_, prefix));
    return absl::OkStatus();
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

  // Shows the proposal and, unless this is a dry run, carries it out.
  absl::Status Carry(const absl::StatusOr<release::Proposal>& proposal, LeaseId stage_lease = 0) {
    KEEL_RETURN_IF_ERROR(proposal.status());
    if (!proposal->overwritten.empty() && !flags_.force) {
      return absl::AbortedError(absl::StrCat("somebody has edited ", absl::StrJoin(proposal->overwritten, ", "),
                                             " since ",
                                             stored_.staged.empty() ? "the last release" : "the release was staged",
                                             "; nothing was done. Apply files that include the edit, or overwrite it "
                                             "with --force (--force --dry-run shows the difference)"));
    }
    if (!flags_.force) KEEL_RETURN_IF_ERROR(release::CheckSparesNestedConfigs(commit_, stored_, *proposal));
    release::WriteOptions options{.author = flags_.author.empty() ? DefaultAuthor(context_.flags.user) : flags_.author,
                                  .message = message_,
                                  .time = absl::Now(),
                                  .stage_lease = stage_lease};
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
    return absl::OkStatus();
  }

  std::string Summary(const release::Proposal& proposal) const {
    if (proposal.changes.empty() && stored_.staged.empty())
      return absl::StrCat("nothing to change at revision ", stored_.revision);
    const std::string changes = CountText(proposal.changes.size(), "change");
    std::string what =
        proposal.changes.empty() ? "removed the staged release" : "released " + changes + " to all instances";
    if (proposal.selector.has_value())
      what = absl::StrCat("staged ", changes, " for ", release::AudienceText(*proposal.selector));
    return flags_.dry_run ? absl::StrCat("dry run at revision ", stored_.revision, ": would have ", what)
                          : absl::StrCat(what, " at revision ", written_at_);
  }

  absl::Status StageAndJudge(const release::Proposal& proposal, const release::StageJudge::Terms& terms) {
    release::StageJudge judge(terms);
    KEEL_ASSIGN_OR_RETURN(const auto instances, release::ReadInstances(commit_, stored_.prefix));
    if (const Ruling first = judge.Judge(instances, absl::ZeroDuration()); first.decision == Decision::kAbort) {
      return absl::FailedPreconditionError(absl::StrCat(first.reason,
                                                        "; nothing was done. Choose another --percent or --label; "
                                                        "'keelctl config status ",
                                                        stored_.prefix, "' lists the instances"));
    }
    if (flags_.dry_run) return Carry(proposal);
    Interrupt::Install();
    // The lease takes the stage back if this process dies or loses the cluster.
    KEEL_ASSIGN_OR_RETURN(const auto session, Session::Open(*client_, {.ttl = kAutoStageTtl}));
    KEEL_RETURN_IF_ERROR(Carry(proposal, session->lease()));
    const std::string judged_on = records::IdOfFiles(stored_.files);
    Ruling ruling = AwaitRuling(&judge, *session);

    if (const absl::Status read = Read(); !read.ok()) {
      return absl::UnavailableError(
          absl::StrCat(ErrorText(read), "; the release was not promoted, and its stage expires by itself"));
    }
    if (!IsOwnStage(stored_.staged)) {
      if (records::IdOfFiles(stored_.files) != terms.id)
        return absl::AbortedError("the stage has expired, or somebody else has aborted or replaced it");
      context_.out << "somebody else has promoted the release\n";
      return absl::OkStatus();
    }
    if (records::IdOfFiles(stored_.files) != judged_on)
      ruling = {Decision::kAbort, "somebody has edited the keys meanwhile"};
    if (ruling.decision == Decision::kPromote) return Carry(release::ProposePromotion(commit_, stored_));
    message_ = ruling.reason.substr(0, kAbortReasonBytesMax);
    KEEL_RETURN_IF_ERROR(Carry(release::ProposeAbort(stored_)));
    return absl::AbortedError("the release was aborted: " + message_);
  }

  bool IsOwnStage(const std::vector<records::Pair>& staged) const {
    return !staged.empty() &&
           std::ranges::all_of(staged, [this](const records::Pair& kv) { return kv.mod_revision == written_at_; });
  }

  Ruling AwaitRuling(release::StageJudge* judge, const Session& session) {
    // Time without an answer from the cluster proves no health, so only the time between two good looks counts.
    absl::Duration observed;
    std::string progress;
    for (absl::Time last = Clock::Real().Now(); !Interrupt::Wait(kAutoLookInterval);) {
      if (!session.alive()) return {Decision::kAbort, "the stage's lease has ended"};
      const auto staged =
          client_->kv().Get(records::StagedKey(stored_.prefix), {.prefix = true, .limit = 1, .keys_only = true});
      if (staged.ok() && !IsOwnStage(ToPairs(staged->kvs))) return {Decision::kAbort, "the stage has changed"};
      const auto instances = release::ReadInstances(commit_, stored_.prefix);
      const absl::Time before = std::exchange(last, Clock::Real().Now());
      if (client::IsWorthAnotherTry(instances.status()) || client::IsWorthAnotherTry(staged.status())) continue;
      if (!instances.ok()) return {Decision::kAbort, ErrorText(instances.status())};
      Ruling ruling = judge->Judge(*instances, observed += last - before);
      if (ruling.decision != Decision::kAbort && std::exchange(progress, ruling.reason) != ruling.reason)
        context_.out << progress << "\n" << std::flush;
      if (ruling.decision != Decision::kWait) return ruling;
    }
    return {Decision::kAbort, "keelctl was interrupted"};
  }

  Context& context_;
  const ConfigFlags& flags_;
  std::string message_ = flags_.message;
  Client* client_ = nullptr;
  const release::Commit commit_ = [this](const records::Txn& txn) { return CommitRecords(client_->kv(), txn); };
  release::StoredConfig stored_;
  int64_t written_at_ = 0;  // The revision of this command's last change.
};

}  // namespace

void AddConfigCommands(CLI::App& app, Context& context, Outcome& outcome) {
  CLI::App* config = AddGroup(app, "config", "release a directory of configuration files, at once or in stages");
  const auto flags = std::make_shared<ConfigFlags>();
  flags->group = config;
  const auto add = [&](const char* name, const char* help, absl::Status (ConfigCommand::*body)()) {
    const Formats formats = body == &ConfigCommand::Log ? Formats::kTextOrJson : Formats::kIgnored;
    CLI::App* command = AddCommand(*config, name, help, formats, context, outcome, [&context, flags, body] {
      return Outcome::Of((ConfigCommand(context, *flags).*body)());
    });
    if (body == &ConfigCommand::Apply)
      command->add_option("dir", flags->dir, "directory of the files and their schemas")->required();
    command->add_option("prefix", flags->prefix, "prefix of the configuration's keys")->required();
    if (body == &ConfigCommand::Status || body == &ConfigCommand::Log) return command;
    command->add_flag("--dry-run", flags->dry_run, "show the difference and change nothing");
    command->add_option("-m,--message", flags->message, "the reason, for the history");
    command->add_option("--author", flags->author, "name for the history; default: the user, or LOGIN@HOST");
    command->add_flag("--force", flags->force, "overwrite later edits, and other configurations below the prefix");
    return command;
  };
  CLI::App* apply =
      add("apply", "check the files and make the keys equal to them, in one transaction", &ConfigCommand::Apply);
  apply->add_option("--percent", flags->percent, "stage the release for this share of the instances");
  apply->add_option("--label", flags->labels, "stage it for the instances with this NAME=VALUE; may be repeated");
  apply->add_option("--if-revision", flags->if_revision, "refuse if the keys have changed since this revision");
  apply->add_flag("--auto", flags->is_automatic, "promote the stage if its instances accept it, and else abort it");
  apply->add_option("--healthy-for", flags->healthy_for, "with --auto: how long they must stay healthy")
      ->capture_default_str();
  apply->add_option("--timeout", flags->timeout, "with --auto: how long they may take to accept it")
      ->capture_default_str();
  add("promote", "release what is staged to all instances", &ConfigCommand::Promote);
  add("abort", "take back what is staged", &ConfigCommand::Abort);
  CLI::App* rollback = add("rollback", "undo the last release", &ConfigCommand::Rollback);
  rollback->add_option("--to", flags->number, "go back to the release with this number instead");
  rollback->add_option("--to-revision", flags->to_revision, "go back to this revision instead");
  add("status", "show what is released, what is staged, and what each instance runs", &ConfigCommand::Status);
  CLI::App* log = add("log", "list the releases, newest first", &ConfigCommand::Log);
  log->add_option("number", flags->number, "show only this release, with its difference");
  log->add_flag("--diff", flags->shows_differences, "show the difference of each release");
  AddConfigRunCommands(*config, context, outcome);
}

}  // namespace keel::ctl
