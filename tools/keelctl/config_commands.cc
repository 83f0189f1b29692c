#include <unistd.h>

#include <memory>
#include <optional>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/strip.h"
#include "base/status_macros.h"
#include "keel/client.h"
#include "tools/keelctl/commands.h"
#include "tools/keelctl/config_directory.h"
#include "tools/keelctl/config_release.h"
#include "tools/keelctl/labels.h"
#include "tools/keelctl/line_diff.h"

namespace keel::ctl {
namespace {

struct ConfigFlags {
  std::string dir;
  std::string prefix;
  bool dry_run = false;
  bool force = false;
  // The CLI::Option pointers tell an empty flag from an absent one: `--percent "$UNSET"` must not release to everyone.
  CLI::Option* percent_option = nullptr;
  std::string percent;
  std::vector<std::string> labels;
  CLI::Option* if_revision_option = nullptr;
  int64_t if_revision = 0;
  CLI::Option* to_revision_option = nullptr;
  int64_t to_revision = 0;
};

std::string AudienceText(const client::StageSelector& selector) {
  std::string text = selector.percent < 100 ? absl::StrCat(selector.percent, "% of the instances") : "the instances";
  if (!selector.labels.empty())
    absl::StrAppend(&text, " with ", absl::StrJoin(selector.labels, ", ", absl::PairFormatter("=")));
  return text;
}

std::string CountText(size_t count, const char* noun) { return absl::StrCat(count, " ", noun, count == 1 ? "" : "s"); }

// Runs one `config` subcommand on one configuration. Owned by one thread.
class ConfigCommand {
 public:
  ConfigCommand(Context& context, const ConfigFlags& flags) : context_(context), flags_(flags) {}

  absl::Status Apply() {
    KEEL_ASSIGN_OR_RETURN(std::optional<client::StageSelector> selector, Selector());
    KEEL_ASSIGN_OR_RETURN(const ConfigDirectory directory, ReadConfigDirectory(flags_.dir));
    for (const std::string& name : directory.skipped) context_.err << "skipped " << name << "\n";
    for (const std::string& sentence : directory.unchecked) context_.err << "not checked: " << sentence << "\n";
    context_.out << "read " << CountText(directory.files.size(), "file") << ", " << directory.validated
                 << " checked against a schema\n";
    KEEL_RETURN_IF_ERROR(Read());
    if (flags_.if_revision_option->count() > 0) {
      KEEL_ASSIGN_OR_RETURN(const ConfigValues reviewed, ReadAt("--if-revision", flags_.if_revision));
      if (reviewed != ReleasedValues(stored_)) {
        return absl::AbortedError(
            absl::StrCat(stored_.prefix, " has changed since revision ", flags_.if_revision, "; nothing was done"));
      }
    }
    ConfigValues wanted;
    for (const auto& [path, text] : directory.files) wanted[stored_.prefix + path] = text;
    const ConfigChanges changes = ChangesTo(stored_, wanted);
    if (!selector.has_value() || changes.empty()) return Release(changes);
    selector->seed = stored_.prefix;
    KEEL_ASSIGN_OR_RETURN(const Txn txn, StageTxn(stored_, {.selector = *selector, .changes = changes}));
    PrintDifference(changes);
    return Commit(txn, absl::StrCat("staged ", CountText(changes.size(), "change"), " for ", AudienceText(*selector)));
  }

  absl::Status Promote() {
    KEEL_RETURN_IF_ERROR(Read());
    KEEL_ASSIGN_OR_RETURN(const ConfigPlan plan, PlanPromotion(*kv_, stored_));
    return Follow(plan, "the release was staged");
  }

  absl::Status Abort() {
    KEEL_RETURN_IF_ERROR(Read());
    return stored_.staged.empty() ? StageOf(stored_).status() : Release({});
  }

  absl::Status Rollback() {
    KEEL_RETURN_IF_ERROR(Read());
    if (!stored_.staged.empty()) {
      return absl::FailedPreconditionError(
          absl::StrCat("a release is staged; 'keelctl config abort ", stored_.prefix, "' takes it back"));
    }
    if (flags_.to_revision_option->count() == 0) {
      KEEL_ASSIGN_OR_RETURN(const ConfigPlan plan, PlanRollback(*kv_, stored_));
      return Follow(plan, "the last release");
    }
    KEEL_ASSIGN_OR_RETURN(const ConfigValues wanted, ReadAt("--to-revision", flags_.to_revision));
    if (wanted.empty()) return absl::NotFoundError(absl::StrCat(stored_.prefix, " had no keys then; nothing was done"));
    return Release(ChangesTo(stored_, wanted));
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
      return absl::OkStatus();
    }
    KEEL_ASSIGN_OR_RETURN(const ConfigStage stage, StageOf(stored_));
    context_.out << "staged for " << AudienceText(stage.selector) << ":\n";
    PrintDifference(stage.changes);
    return absl::OkStatus();
  }

 private:
  // Returns nullopt if the release is for all instances.
  absl::StatusOr<std::optional<client::StageSelector>> Selector() const {
    client::StageSelector selector;
    KEEL_ASSIGN_OR_RETURN(selector.labels, ParseLabels("--label", flags_.labels));
    if (flags_.percent_option->count() == 0) return selector.labels.empty() ? std::nullopt : std::optional(selector);
    if (!absl::SimpleAtod(absl::StripSuffix(flags_.percent, "%"), &selector.percent) ||
        !(selector.percent > 0 && selector.percent <= 100)) {
      return absl::InvalidArgumentError(
          absl::StrCat("--percent: '", flags_.percent, "' is not a number above 0 and up to 100"));
    }
    return std::optional(selector);
  }

  absl::Status Read() {
    KEEL_ASSIGN_OR_RETURN(const std::string prefix, ConfigPrefix(flags_.prefix));
    KEEL_ASSIGN_OR_RETURN(Client* const connected, context_.client());
    kv_ = &connected->kv();
    KEEL_ASSIGN_OR_RETURN(stored_, ReadStoredConfig(*kv_, prefix));
    return absl::OkStatus();
  }

  absl::StatusOr<ConfigValues> ReadAt(const char* flag, int64_t revision) const {
    if (revision <= 0) return absl::InvalidArgumentError(absl::StrCat(flag, " must be positive"));
    return ReadConfigAt(*kv_, stored_.prefix, revision);
  }

  absl::Status Follow(const ConfigPlan& plan, const char* since) {
    if (plan.overwritten.empty() || flags_.force) return Release(plan.changes);
    return absl::AbortedError(absl::StrCat("somebody has edited ", absl::StrJoin(plan.overwritten, ", "), " since ",
                                           since,
                                           "; nothing was done. Apply files that include the edit, or overwrite it "
                                           "with --force (--force --dry-run shows the difference)"));
  }

  absl::Status Release(const ConfigChanges& changes) {
    if (changes.empty() && stored_.staged.empty()) {
      context_.out << "nothing to change at revision " << stored_.revision << "\n";
      return absl::OkStatus();
    }
    KEEL_ASSIGN_OR_RETURN(const Txn txn, ReleaseTxn(stored_, changes));
    PrintDifference(changes);
    return Commit(txn, changes.empty()
                           ? "removed the staged release"
                           : absl::StrCat("released ", CountText(changes.size(), "change"), " to all instances"));
  }

  void PrintDifference(const ConfigChanges& changes) const {
    const ConfigValues released = ReleasedValues(stored_);
    const auto is_text = [](const std::string& value) {
      return IsUtf8(value) && value.find_first_of(std::string("\0\x1b", 2)) == std::string::npos;
    };
    for (const auto& [key, value] : changes) {
      const auto known = released.find(key);
      const std::string before = known == released.end() ? "" : known->second;
      const std::string after = value.value_or("");
      const DiffNames names = {.before = known == released.end() ? "/dev/null" : key,
                               .after = value.has_value() ? key : "/dev/null"};
      const std::string lines =
          is_text(before) && is_text(after) ? UnifiedDiff(before, after, names, isatty(STDOUT_FILENO) == 1) : "";
      context_.out.raw() << lines;
      if (!lines.empty()) continue;
      context_.out << "--- " << names.before << "\n+++ " << names.after << "\n"
                   << before.size() << " bytes before, " << after.size() << " bytes after\n";
    }
  }

  absl::Status Commit(const Txn& txn, const std::string& what) {
    if (flags_.dry_run) {
      context_.out << "dry run at revision " << stored_.revision << ": would have " << what << "\n";
      return absl::OkStatus();
    }
    const absl::StatusOr<TxnResponse> done = kv_->Commit(txn);
    if (absl::IsUnknown(done.status()) || absl::IsDeadlineExceeded(done.status())) {
      return absl::UnknownError(absl::StrCat(ErrorText(done.status()),
                                             "; the change was made in full or not at all, and "
                                             "'keelctl config status ",
                                             stored_.prefix, "' shows which"));
    }
    KEEL_RETURN_IF_ERROR(done.status());
    if (!done->succeeded)
      return absl::AbortedError(absl::StrCat("somebody else has just changed ", stored_.prefix, "; nothing was done"));
    context_.out << what << " at revision " << done->header.revision << "\n";
    return absl::OkStatus();
  }

  Context& context_;
  const ConfigFlags& flags_;
  Kv* kv_ = nullptr;
  StoredConfig stored_;
};

}  // namespace

void AddConfigCommands(CLI::App& app, Context& context, Outcome& outcome) {
  CLI::App* config = AddGroup(app, "config", "release a directory of configuration files, at once or in stages");
  const auto flags = std::make_shared<ConfigFlags>();
  const auto add = [&](const char* name, const char* help, absl::Status (ConfigCommand::*body)()) {
    CLI::App* command = AddCommand(*config, name, help, Formats::kIgnored, context, outcome, [&context, flags, body] {
      return Outcome::Of((ConfigCommand(context, *flags).*body)());
    });
    if (body == &ConfigCommand::Apply)
      command->add_option("dir", flags->dir, "directory of the files and their schemas")->required();
    command->add_option("prefix", flags->prefix, "prefix of the configuration's keys")->required();
    if (body != &ConfigCommand::Status)
      command->add_flag("--dry-run", flags->dry_run, "show the difference and change nothing");
    if (body == &ConfigCommand::Promote || body == &ConfigCommand::Rollback)
      command->add_flag("--force", flags->force, "overwrite keys that were edited after the stage or the release");
    return command;
  };
  CLI::App* apply =
      add("apply", "check the files and make the keys equal to them, in one transaction", &ConfigCommand::Apply);
  flags->percent_option =
      apply->add_option("--percent", flags->percent, "stage the release for this share of the instances");
  apply->add_option("--label", flags->labels, "stage it for the instances with this NAME=VALUE; may be repeated");
  flags->if_revision_option =
      apply->add_option("--if-revision", flags->if_revision, "refuse if the keys have changed since this revision");
  add("promote", "release what is staged to all instances", &ConfigCommand::Promote);
  add("abort", "take back what is staged", &ConfigCommand::Abort);
  flags->to_revision_option = add("rollback", "undo the last release", &ConfigCommand::Rollback)
                                  ->add_option("--to-revision", flags->to_revision, "go back to this revision instead");
  add("status", "show what is released and what is staged", &ConfigCommand::Status);
}

}  // namespace keel::ctl
